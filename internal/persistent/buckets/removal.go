package buckets

import (
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

const (
	// removalSlice is how long one round deletes bodies from a store. The next one goes on.
	removalSlice = 20 * time.Second
	// removalTimeout ends an attempt while its round can still report why.
	removalTimeout = 90 * time.Second
	// checkTimeout limits one look at a marker or a stamp.
	checkTimeout = 10 * time.Second
)

// errUnfinished ends a round of a removal that makes progress.
var errUnfinished = wire.Errorf(wire.CodeUnavailable, "its bodies are being deleted from the store")

// IsUnfinished reports whether an error of RemoveBucket only says that more is left to delete.
func IsUnfinished(err error) bool {
	e, _ := errors.AsType[*wire.Error](err)
	return e == errUnfinished
}

// Database returns the login of a bucket's database once that runs.
//
// Errors: ErrNotFound if nothing is left of a server of FrameDB's own.
type Database = func(ctx context.Context) (sqlstore.Server, error)

// Abandoner is the driver of a database in a folder.
type Abandoner interface {
	// AbandonStorage ends what this agent has started in a folder that is another agent's now. It may be repeated.
	AbandonStorage(ctx context.Context, id wire.FrameDBID) error
}

// CheckRemoval returns an ErrUnavailable unless this agent can see that no other has adopted a folder.
// A bucket that was never ready has its own rules for what it cannot read.
func (s *Service) CheckRemoval(p *wire.PersistentInstance) error {
	dir := s.folders.Dir(p)
	if dir == nil {
		return nil
	}

	if err := dir.ProbeDescription(); err != nil && !folders.IsNew(p) {
		return stuckRemoval(p, err)
	}
	return dir.CheckOwner()
}

// RemoveBucket deletes the bodies of a bucket, and the tables of an external database. It returns
// an error until all is gone, and may be interrupted at any point. If the bucket's node is gone,
// another node removes the bucket, and the files stay on that disk.
func (s *Service) RemoveBucket(ctx context.Context, p *wire.PersistentInstance, database Database) error {
	return s.remove(ctx, p, database, removalSlice)
}

func (s *Service) remove(ctx context.Context, p *wire.PersistentInstance, database Database, slice time.Duration) error {
	if p.Status.KeepData {
		return nil
	}

	r := &removal{service: s, row: p, slice: slice}
	limited, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()

	err := r.run(limited, database)
	switch {
	case err == nil || err == errUnfinished:
		return err
	case folders.IsNew(p) && !r.hasBegun && ctx.Err() == nil:
		return nil // it has no data of its own, and a wrong address must not keep it for ever
	}
	return stuckRemoval(p, err)
}

func stuckRemoval(p *wire.PersistentInstance, err error) error {
	return wire.Errorf(wire.CodeUnavailable, "its data cannot be deleted: %s. The removal goes on when that is fixed. "+
		"To leave the data where it is, run framedb bucket remove %s --keep-data", wire.AsError(err).Message, p.ID)
}

// removal is one attempt. Its steps are: change the stamp, delete the bodies, delete the marker, and
// drop the tables with the stamp. So whatever is left can be found again.
type removal struct {
	service  *Service
	row      *wire.PersistentInstance
	slice    time.Duration
	hasBegun bool // the stamp says that the bucket is being removed
}

func (r *removal) run(ctx context.Context, database Database) error {
	if r.row.Layout().Kind != wire.FilesInStore && r.row.External == nil {
		return r.removeFiles()
	}

	at, err := database(ctx)
	if errors.Is(err, wire.ErrNotFound) {
		return r.withoutDatabase(ctx)
	} else if err != nil {
		return err
	}

	return withTables(ctx, r.row, at, func(tables bodies.Tables, found bodies.Contents) error {
		r.hasBegun = found.Claim == bodies.Removing
		switch {
		case found.Claim == bodies.Unclaimed, found.Claim == bodies.Foreign:
			return r.withoutDatabase(ctx)
		case folders.IsNew(r.row) && !r.hasBegun && (found.HasObjects || found.HasBodies):
			return nil // an attempt to create a bucket again has failed, and the data waits for the next
		}
		return r.withDatabase(ctx, tables, found)
	})
}

// withoutDatabase handles a database that was dropped by an earlier round, lost, or never the bucket's.
func (r *removal) withoutDatabase(ctx context.Context) error {
	if r.row.Layout().Kind != wire.FilesInStore {
		return r.removeFiles()
	}

	folder, err := r.service.stores.FolderOf(r.row)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	isMarked, err := folder.IsMarked(ctx)
	if err != nil || !isMarked {
		return err
	}
	return wire.Errorf(wire.CodeUnavailable, "its database is lost, and only that knows the bodies below %s", folder.Location())
}

func (r *removal) withDatabase(ctx context.Context, tables bodies.Tables, found bodies.Contents) error {
	var err error
	if r.row.Layout().Kind == wire.FilesInStore {
		err = r.emptyStore(ctx, tables, found)
	} else if err = r.begin(ctx, tables); err == nil {
		err = r.removeFiles()
	}

	if err != nil || r.row.External == nil { // a server of FrameDB's own is deleted as a whole
		return err
	}
	return tables.Drop(ctx)
}

func (r *removal) begin(ctx context.Context, tables bodies.Tables) error {
	err := tables.BeginRemoval(ctx)
	r.hasBegun = r.hasBegun || err == nil
	return err
}

// removeFiles keeps the bodies that a bucket which was never ready has found in its folder.
func (r *removal) removeFiles() error {
	dir := r.service.folders.Dir(r.row)
	if dir == nil || (folders.IsNew(r.row) && !r.hasBegun && dir.HasBodies()) {
		return nil
	}

	return r.service.folders.Discard(dir)
}

func (r *removal) emptyStore(ctx context.Context, tables bodies.Tables, found bodies.Contents) error {
	folder, err := r.service.stores.FolderOf(r.row)
	if err != nil {
		return err
	}

	// Nothing changes before the store has answered, so a bucket whose data is kept is still whole.
	limited, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	isMarked, err := folder.IsMarked(limited)
	if err == nil && !isMarked && found.HasBodies {
		err = folder.Probe(limited)
	}
	if err != nil {
		return err
	}

	if err := r.begin(ctx, tables); err != nil {
		return err
	}
	if err := r.removeBodies(ctx, tables, folder.Watched()); err != nil {
		return err
	}

	limited, cancel = context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	return folder.Unmark(limited)
}

func (r *removal) removeBodies(ctx context.Context, tables bodies.Tables, store bodies.Store) error {
	end := time.Now().Add(r.slice)
	for {
		removed, err := tables.RemoveBodies(ctx, store)
		if err != nil || removed == 0 {
			return err
		}
		if !time.Now().Before(end) {
			return errUnfinished
		}
	}
}
