package checks

import (
	"context"
	"errors"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
)

// CheckQuickly is like Check, but only looks whether each body is there with its size. It reads no
// bytes and marks nothing, so a body that is copied into the folder afterwards is served at once.
//
// Errors: ErrInvalidArgument (the bodies are not on this node), and those of bodies.Catalogs.
func (s *Service) CheckQuickly(ctx context.Context, p *wire.PersistentInstance, progress func(wire.BackupProgress)) (wire.BucketCheck, error) {
	c := &check{report: wire.BucketCheck{Bucket: p.ID, Quick: true}, show: progress}

	dir := s.cfg.Folders.Dir(p)
	if dir == nil {
		return c.report, wire.InField("quick", wire.Errorf(wire.CodeInvalidArgument, "it cannot look into a store: leave it out"))
	}
	if err := dir.Probe(); err != nil {
		return c.report, err
	}

	err := s.cfg.Catalogs(ctx, p.ID, func(catalog bodies.Catalog) error {
		for after := objects.Key(""); ; {
			entries, err := catalog.Entries(ctx, after, bodies.EntryPage)
			if err != nil || len(entries) == 0 {
				return err
			}

			for _, entry := range entries {
				err := lookAt(ctx, catalog, dir, entry)
				if dir.IsMember() && !entry.Damaged && errors.Is(err, wire.ErrCorrupt) {
					c.report.Replaced++
					err = catalog.Roster(s.cfg.Node).Owe(ctx, entry)
				}

				entry.Damaged = false // a mark stays, so nothing counts as whole again
				c.count(entry, err)
				c.progress.Objects++
				after = entry.Key
			}
			c.show(c.progress)
		}
	})
	return c.report, err
}

// lookAt returns what bodies.Checker.Verify would, as far as that is known without reading.
func lookAt(ctx context.Context, catalog bodies.Catalog, dir *folders.Dir, entry bodies.Entry) error {
	if entry.Damaged {
		return wire.Errorf(wire.CodeCorrupt, "it is marked as damaged; a check without --quick reads it again")
	}
	if !entry.HasBody {
		return nil
	}

	file, err := dir.File(entry.Name, entry.Size)
	if err == nil {
		return file.Close()
	}

	// The body of an object that was deleted or replaced since the listing is rightly gone.
	now, findErr := catalog.Find(ctx, entry.Key)
	switch {
	case errors.Is(findErr, wire.ErrNotFound):
		return wire.ErrNotFound
	case findErr == nil && now.Name != entry.Name:
		return lookAt(ctx, catalog, dir, now)
	}
	return err
}
