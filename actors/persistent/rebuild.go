package persistent

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// The rebuild of a bucket has two steps, and Status.Adoption says which one is next:
//
//	rebuild ──set the former database aside──► rebuilding ──create a database, and fill it──► ready
//
// No database is created before Raft has the second value. So after a crash, the first step finds the
// former database or none, and the second step finds the new one or none.

// rebuildWait is how long a round waits for a rebuild, before it reports the progress.
const rebuildWait = 3 * time.Second

// SetAside keeps the former database of a bucket that is to be rebuilt under another name.
type SetAside struct{}

func (SetAside) String() string { return "set its former database aside" }

// wantsSetAside is false for a database in the data directory that may be another bucket's.
func (p *planner) wantsSetAside() bool {
	isOwn := p.Folder.HasDatabase || (p.Seen.Err == nil && !isForeign(&p.Row, p.Seen.Data))
	return p.Row.Status.Adoption == wire.AdoptionRebuild && isOwn
}

func (w *worker) setAside(ctx context.Context, in *Input, report *wire.StorageStatus) error {
	dir := w.cfg.Buckets.Folders().Dir(&in.Row)
	if err := dir.CheckRebuild(); err != nil {
		return err
	}

	// The server of an older bucket may still run in the data directory, without its files.
	if folders, keepsFolders := w.cfg.Driver.(deploy.FolderDriver); keepsFolders && in.Folder.HasDatabase {
		if err := folders.StopStorage(ctx, w.cfg.ID); err != nil {
			return err
		}
	}

	var kept string
	if keeper, isKeeper := w.driver.(deploy.StorageKeeper); isKeeper && in.Row.External == nil {
		var err error
		if kept, err = keeper.SetAsideStorage(ctx, w.cfg.ID); err != nil {
			return err
		}
	}
	if kept != "" {
		w.cfg.Logger.Warn("the former database of a bucket is kept", "framedb_id", w.cfg.ID, "place", kept)
	}
	if err := dir.BeginRebuild(kept); err != nil {
		return err
	}

	w.cfg.Record.past = Past{}
	report.Adoption = wire.AdoptionRebuilding
	return nil
}

// rebuildJob fills the database of a bucket, which may take longer than a round.
type rebuildJob struct {
	created uint64 // the create index of the bucket, which each adoption changes
	records atomic.Int64
	done    chan struct{}
	err     error // set before done is closed
}

// rebuild returns nil once the database is filled. It starts the job, and starts it again after a failure.
func (w *worker) rebuild(ctx context.Context, row *wire.PersistentInstance, at sqlstore.Server) error {
	record := w.cfg.Record
	if record.rebuild == nil || record.rebuild.created != row.CreateIndex {
		record.rebuild = w.startRebuild(*row, at)
	}

	running := record.rebuild
	select {
	case <-running.done:
		record.rebuild = nil
		return running.err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(rebuildWait):
		return wire.Errorf(wire.CodeUnavailable, "its database is being rebuilt: %d records are read", running.records.Load())
	}
}

// startRebuild starts a job that is canceled when the actor stops.
func (w *worker) startRebuild(row wire.PersistentInstance, at sqlstore.Server) *rebuildJob {
	running := &rebuildJob{created: row.CreateIndex, done: make(chan struct{})}
	ctx, dir := w.ctx, w.cfg.Buckets.Folders().Dir(&row) // copied, because the next round overwrites w.ctx

	var opener buckets.FormerOpener
	if folders, keepsFolders := w.cfg.Driver.(deploy.FolderDriver); keepsFolders {
		opener, _ = folders.InFolder(row.Bodies.Identity).(buckets.FormerOpener)
	}

	w.cfg.Jobs.Go(func() {
		defer close(running.done)
		if p := task.Catch(func() { running.err = buckets.CompleteRebuild(ctx, &row, dir, at, opener, running.records.Store) }); p != nil {
			running.err = fmt.Errorf("its rebuild crashed: %w", p)
		}
	})
	return running
}
