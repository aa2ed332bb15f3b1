package checks

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/buckets/reports"
)

// maxSilent is how many bodies in a row a check waits for in vain, before it skips the others.
const maxSilent = 2

// Check reads the objects that a bucket has at its start, and looks for strays. It is meant for the node
// that has the bodies. progress is called often, and must not block.
//
// Errors: those of bodies.Catalogs, ErrCorrupt for a damaged database. What else the check finds is in the report.
func (s *Service) Check(ctx context.Context, p *wire.PersistentInstance, progress func(wire.BackupProgress)) (report wire.BucketCheck, err error) {
	start := time.Now()

	member, err := s.CheckPages(ctx, p)
	if err != nil {
		return report, err
	}

	replaced := member.Replaced
	err = s.cfg.Catalogs(ctx, p.ID, func(catalog bodies.Catalog) (err error) {
		report, err = Check(ctx, s.checkerOf(p, catalog, func(bodies.Entry) { replaced++ }), s.cfg.Folders.Dir(p), progress)
		report.Replaced = replaced
		return err
	})
	if dir := s.cfg.Folders.Dir(p); err == nil && dir != nil && dir.IsMember() {
		dir.NoteStrays(&report)
	}
	if err == nil {
		s.forgetDamagedDatabase(p, start)
	}

	report.Bucket, report.Links = p.ID, s.cfg.View().LinkFolders(p.ID)
	report.Incomplete = cmp.Or(report.Incomplete, member.Incomplete)
	return report, err
}

// checkerOf returns what checks this node's files. See bodies.Roster.Checker.
func (s *Service) checkerOf(p *wire.PersistentInstance, catalog bodies.Catalog, replacing func(bodies.Entry)) bodies.Checker {
	if dir := s.cfg.Folders.Dir(p); dir != nil && dir.IsMember() {
		return catalog.Roster(s.cfg.Node).Checker(replacing)
	}
	return catalog
}

// Check is like Service.Check, for an open database. dir is nil if the bodies are not on this node.
func Check(ctx context.Context, catalog bodies.Checker, dir *folders.Dir, progress func(wire.BackupProgress)) (wire.BucketCheck, error) {
	if err := catalog.CheckDatabase(ctx); err != nil {
		return wire.BucketCheck{}, err
	}

	totals, err := catalog.Recount(ctx)
	if err != nil {
		return wire.BucketCheck{}, err
	}

	c := &check{show: progress, report: wire.BucketCheck{Correction: totals.Correction}}
	c.catalog = folders.Recording(catalog, dir, c.countRecord)
	c.progress.TotalObjects, c.progress.TotalBytes = totals.Objects, totals.Bytes

	err = bodies.EachEntry(ctx, catalog, func(entry bodies.Entry) error {
		// Writers can add keys faster than a check reads them.
		if entry.Created.After(totals.LastCreated) {
			return nil
		}
		return c.read(ctx, entry)
	})
	if err != nil {
		return c.report, err
	}

	if dir == nil {
		c.report.StraysUnchecked = "FrameDB does not list a store"
		return c.report, nil
	}

	// This comes last, because a body whose checksums are lost looks like a stray until it is marked.
	err = dir.FindStrays(ctx, c.catalog, &c.report)
	return c.report, err
}

// check is the state of one call of Check.
type check struct {
	catalog  bodies.Checker
	report   wire.BucketCheck
	progress wire.BackupProgress
	show     func(wire.BackupProgress)

	silent  int   // the bodies in a row whose store did not answer
	silence error // the last of those errors
}

// read adds one object to the report. It fails only if the check cannot go on.
func (c *check) read(ctx context.Context, entry bodies.Entry) error {
	before := c.progress.Bytes
	defer func() {
		c.progress.Objects++
		c.progress.Bytes = before + entry.Size
		c.show(c.progress)
	}()

	if entry.HasBody && c.silent == maxSilent {
		c.count(entry, c.silence)
		return nil
	}

	err := c.catalog.Verify(ctx, entry, func(bytes int64) {
		c.progress.Bytes += bytes
		c.show(c.progress)
	})
	if !isVerdict(err) {
		// Without the database, each further object would wait as long.
		if _, err := c.catalog.Position(ctx); err != nil {
			return err
		}
	}

	if entry.HasBody && errors.Is(err, wire.ErrUnavailable) && wire.AsError(err).RetryAfter > 0 {
		c.silent++
		c.silence = err
	} else if entry.HasBody {
		c.silent = 0
	}

	c.count(entry, err)
	return nil
}

// isVerdict reports whether a result of bodies.Checker.Verify says anything about the object.
func isVerdict(err error) bool {
	return err == nil || errors.Is(err, wire.ErrCorrupt) || errors.Is(err, wire.ErrNotFound)
}

func (c *check) count(entry bodies.Entry, err error) {
	r := &c.report
	switch {
	case err == nil:
		r.Objects++
		r.Bytes += entry.Size
		if entry.Damaged {
			r.Mended++
		}
	case errors.Is(err, wire.ErrCorrupt):
		r.Damaged++
		r.FirstDamaged = reports.AppendFirst(r.FirstDamaged, wire.SkippedObject{Key: string(entry.Key), Why: wire.AsError(err).Message})
	case !isVerdict(err):
		r.Unchecked++
		r.FirstUnchecked = reports.AppendFirst(r.FirstUnchecked, wire.SkippedObject{Key: string(entry.Key), Why: wire.AsError(err).Message})
	}
}

func (c *check) countRecord(_ bodies.Entry, err error) {
	if err == nil {
		c.report.Records++
	} else {
		c.report.RecordsUnwritten = err.Error()
	}
}
