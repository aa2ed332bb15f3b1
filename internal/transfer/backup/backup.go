package backup

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Options configures a backup.
type Options struct {
	// Name of the backup.
	Name Name
	// Identity tells persistent instances of one name apart. It is empty for a cluster.
	Identity string
	// Selection chooses the objects. The zero value selects all.
	Selection Selection
	// SkipDamaged omits damaged and unreadable objects, and counts them in the Summary. Otherwise such an
	// object fails the backup.
	SkipDamaged bool
	// Links are left out. The Summary lists each selected one as skipped.
	Links Links
	// Parallel is the number of concurrent transfers, 1 to MaxParallel; 0 means
	// DefaultParallel. Each uses up to 32 MiB of memory.
	Parallel int
	// Progress is called after every step, never concurrently, and must not block. Setting it
	// costs a second listing of the instance.
	Progress func(Progress)

	job     JobName // set by Run
	instant time.Time
}

// Report is the result of a backup.
type Report struct {
	Summary
	// Sent is the number of object bytes uploaded. S3 already had the rest.
	Sent int64
	// Gone is how many objects were deleted between listing and reading.
	Gone int64
	// Links counts the links that were left out.
	Links int
	// Repeated is true if the backup already existed and nothing was done.
	Repeated bool
}

// Backup copies objects of an instance to the target. It stores one complete version of each
// object, but is not a snapshot of the whole instance. The backup appears in List only
// when it is complete. After an error or a crash, call Backup again: it reuses what was
// uploaded.
//
// Errors: ErrAlreadyExists (there is a backup of this name), ErrInvalidArgument
// with the field of Options, ErrNotFound (a key or a prefix of Selection), ErrCorrupt,
// those of the store, and those of Repository.
func (r *Repository) Backup(ctx context.Context, id wire.FrameDBID, store *objects.Store, opts Options) (report Report, err error) {
	defer func() { err = withTimeoutCode(err); r.metrics.countRun("backup", err) }()
	loc, err := r.locationOf(id)
	if err != nil {
		return Report{}, err
	}
	if err := opts.Name.Validate(); err != nil {
		return Report{}, err
	}
	if opts.Selection, err = opts.Selection.normal(); err != nil {
		return Report{}, err
	}
	if err := opts.Links.refuseKeys(opts.Selection.Keys); err != nil {
		return Report{}, err
	}
	opts.Links = opts.Links.within(opts.Selection)
	if opts.Parallel, err = checkParallel(opts.Parallel); err != nil {
		return Report{}, err
	}
	if _, err := loc.readHead(ctx, id, opts.Name); wire.CodeOf(err) != wire.CodeNotFound || wire.AsError(err).Field != "" {
		if err == nil {
			err = exists(id, opts.Name)
		}
		return Report{}, err
	}
	for range maxAttempts {
		m := &backupRun{repo: r, location: loc, id: id, store: store, opts: opts, run: newRun()}
		if report, err = m.make(ctx); r.hasFreedSpace(ctx, id, err) {
			continue
		}
		if !errors.Is(err, errInvalidated) && !errors.Is(err, errServerChanged) {
			break
		}
		r.log.Warn("restarting backup", "framedb", id, "backup", opts.Name, "why", err)
	}
	if err == nil {
		r.completed.Add(1)
		r.metrics.recordSuccess(report.Summary)
		r.log.Info("backup complete", "framedb", id, "backup", opts.Name, "objects", report.Objects, "bytes", report.Bytes,
			"sent", report.Sent, "skipped", report.Skipped)
	}
	return report, err
}

// hasFreedSpace sweeps a directory that a backup has found full. Otherwise only a success would sweep it.
func (r *Repository) hasFreedSpace(ctx context.Context, id wire.FrameDBID, failure error) bool {
	if wire.CodeOf(failure) != wire.CodeDiskFull || wire.AsError(failure).Field != "directory" {
		return false
	}

	swept, _ := r.Sweep(ctx, id) // the backup's error says more
	return swept.Dropped > 0
}

func exists(id wire.FrameDBID, name Name) error {
	return wire.InField("name", wire.Errorf(wire.CodeAlreadyExists, "backup %q of %q already exists", name, id))
}

// maxAttempts limits the attempts at a backup that sweeps or failovers disrupt.
const maxAttempts = 3

// errInvalidated is returned when a sweep may delete pieces that the backup uses.
var errInvalidated = fmt.Errorf("backup: %w", wire.Errorf(wire.CodeConflict, "a sweep is deleting data that it uses; retry the backup"))

// errServerChanged is returned when the server process changed during the backup. The new one may
// lack objects that the old one had.
var errServerChanged = fmt.Errorf("backup: %w", wire.Errorf(wire.CodeUnavailable, "Redis failed over or restarted; retry the backup"))

// backupRun is one attempt at a backup.
type backupRun struct {
	repo     *Repository
	location location
	id       wire.FrameDBID
	store    *objects.Store
	opts     Options
	run      runID
	// server is the objects.Page.Server of the listing. Only the listing goroutine uses it.
	server string

	// latest is the head of the backup before, or nil.
	latest  *head
	damaged damagedList
	index   *index
	body    bodyWriter
	tracker tracker
	skipped skipList
	gone    atomic.Int64
	// unreadable counts the objects that fail alone.
	unreadable atomic.Int64
}

func (br *backupRun) make(ctx context.Context) (Report, error) {
	start := time.Now()
	if err := br.location.touch(ctx, br.run, br.opts.Name); err != nil {
		return Report{}, err
	}
	guard, err := br.prepare(ctx)
	if err != nil {
		return Report{}, err
	}
	br.tracker.report = br.opts.Progress
	br.body.store = func(ctx context.Context, gz []byte) (piece, error) {
		p, _, err := br.upload(ctx, gz)
		return p, err
	}
	if err := br.all(ctx, guard); err != nil {
		return Report{}, err
	}
	return br.finish(ctx, start)
}

// all transfers all objects and the body of the manifest.
func (br *backupRun) all(ctx context.Context, g *guard) error {
	run, stop := g.start(ctx)
	err := each(run, br.opts.Parallel, func(send func([]item) error) error { return br.feed(run, send) }, br.transferGroup)
	if err == nil {
		err = br.carryOver(run)
	}
	if err == nil {
		err = br.checkServer(run)
	}
	if err == nil {
		err = br.body.flush(run)
	}
	stop()
	if err != nil {
		return err
	}
	return g.check(ctx)
}

// prepare indexes the pieces that S3 already has.
func (br *backupRun) prepare(ctx context.Context) (*guard, error) {
	g := &guard{run: br, read: time.Now()}
	var err error
	if br.index, err = br.location.load(ctx); err != nil {
		return nil, err
	}
	heads, err := br.location.heads(ctx, br.id)
	if err != nil {
		return nil, err
	}
	if latest := latestOf(heads); latest != nil {
		br.latest = latest

		// A failure only means that large objects are read again.
		if err := br.location.entries(ctx, *latest, br.index.learn); err != nil && ctx.Err() == nil {
			br.repo.log.Warn("cannot read the latest backup's manifest; large objects will be read again", "framedb", br.id, "backup", latest.Name, "error", err)
		}
	}

	// The manifest of an unchanged instance has the pieces of the one before.
	rotten := br.location.rot.take()
	br.index.drop(rotten)
	if err := br.location.markRotten(ctx, rotten); err != nil {
		br.location.log.Warn("damaged pieces of a manifest could not be marked, so later backups may use them", "error", err)
	}

	if br.opts.Progress != nil {
		err = br.list(ctx, false, func(it item) error {
			br.tracker.progress.TotalObjects++
			br.tracker.progress.TotalBytes += it.info.Size
			return nil
		})
	}
	return g, err
}

// headTimeout bounds the writing of the head; see guard.
const headTimeout = 5 * time.Minute

// finish commits the backup by writing its head.
func (br *backupRun) finish(ctx context.Context, start time.Time) (Report, error) {
	h := head{Run: br.run, Body: br.body.pieces, Summary: Summary{
		Format: br.body.format(), Name: br.opts.Name, FrameDB: br.id, Identity: br.opts.Identity,
		Job: br.opts.job, Instant: br.opts.instant, Selection: br.opts.Selection,
		Created: start.UTC().Round(time.Millisecond), Finished: time.Now().UTC().Round(time.Millisecond),
		Objects: br.body.objects, Bytes: br.body.bytes,
	}}
	for _, folder := range br.opts.Links {
		br.skipped.add(objects.Key(folder), errors.New(linkedReason))
	}
	h.Skipped, h.FirstSkipped, h.SkippedDamaged = br.skipped.count, br.skipped.first, br.skipped.damaged
	text, err := h.encode()
	if err != nil {
		return Report{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, headTimeout)
	defer cancel()
	if _, err := br.location.medium.put(ctx, br.location.headKey(h.Name), text, true); err != nil {
		if wire.CodeOf(err) != wire.CodePrecondition {
			return Report{}, err
		}
		// The head already exists. Either another run wrote it, or this run wrote it and the
		// response was lost.
		existing, err := br.location.readHead(ctx, br.id, h.Name)
		if err != nil {
			return Report{}, err
		}
		if existing.Run != br.run {
			return Report{}, exists(br.id, h.Name)
		}
	}

	// The heartbeat protects the pieces until a sweep can read the head.
	br.location.medium.awaitStored(ctx, br.location.headKey(h.Name))
	if err := br.location.medium.Delete(ctx, br.location.runDir()+br.run.String()); err != nil {
		br.repo.log.Warn("cannot remove the heartbeat of a finished backup; a sweep will remove it", "error", err)
	}
	return Report{Summary: h.Summary, Sent: br.tracker.snapshot().Transferred, Gone: br.gone.Load(), Links: len(br.opts.Links)}, nil
}
