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
	// Selection chooses the objects. The zero value selects all.
	Selection Selection
	// SkipDamaged omits damaged objects and counts them in the Summary. Otherwise a damaged
	// object fails the backup, unless the damage is in its metadata.
	SkipDamaged bool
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
	// Repeated is true if the backup already existed and nothing was done.
	Repeated bool
}

// Backup copies objects of an instance to S3. It stores one complete version of each
// object, but is not a snapshot of the whole instance. The backup appears in List only
// when it is complete. After an error or a crash, call Backup again: it reuses what was
// uploaded.
//
// Errors: ErrAlreadyExists (there is a backup of this name), ErrInvalidArgument
// with the field of Options, ErrNotFound (one of Selection.Keys), ErrCorrupt,
// those of the store, and those of Repository.
func (r *Repository) Backup(ctx context.Context, id wire.FrameDBID, store *objects.Store, opts Options) (report Report, err error) {
	defer func() { err = withTimeoutCode(err); r.metrics.done("backup", err) }()
	p, err := r.place(id)
	if err != nil {
		return Report{}, err
	}
	if err := opts.Name.Validate(); err != nil {
		return Report{}, err
	}
	if opts.Selection, err = opts.Selection.normal(); err != nil {
		return Report{}, err
	}
	if opts.Parallel, err = checkParallel(opts.Parallel); err != nil {
		return Report{}, err
	}
	if _, err := p.readHead(ctx, id, opts.Name); wire.CodeOf(err) != wire.CodeNotFound || wire.AsError(err).Field != "" {
		if err == nil {
			err = exists(id, opts.Name)
		}
		return Report{}, err
	}
	for range spoiledTries {
		m := &backupRun{repo: r, place: p, id: id, store: store, opts: opts, run: newRun()}
		if report, err = m.make(ctx); !errors.Is(err, errSpoiled) && !errors.Is(err, errMoved) {
			break
		}
		r.log.Warn("restarting backup", "framedb", id, "backup", opts.Name, "why", err)
	}
	if err == nil {
		r.metrics.complete(report.Summary)
		r.log.Info("backup complete", "framedb", id, "backup", opts.Name, "objects", report.Objects, "bytes", report.Bytes,
			"sent", report.Sent, "skipped", report.Skipped)
	}
	return report, err
}

func exists(id wire.FrameDBID, name Name) error {
	return wire.InField("name", wire.Errorf(wire.CodeAlreadyExists, "backup %q of %q already exists", name, id))
}

// spoiledTries limits the attempts at a backup that sweeps or failovers disrupt.
const spoiledTries = 3

// errSpoiled is returned when a sweep may delete pieces that the backup uses.
var errSpoiled = fmt.Errorf("backup: %w", wire.Errorf(wire.CodeConflict, "a sweep is deleting data that it uses; retry the backup"))

// errMoved is returned when the server process changed during the backup. The new one may
// lack objects that the old one had.
var errMoved = fmt.Errorf("backup: %w", wire.Errorf(wire.CodeUnavailable, "Redis failed over or restarted; retry the backup"))

// backupRun is one attempt at a backup.
type backupRun struct {
	repo  *Repository
	place place
	id    wire.FrameDBID
	store *objects.Store
	opts  Options
	run   runID
	// server is the objects.Page.Server of the listing. Only the listing goroutine uses it.
	server string

	index   *index
	body    bodyWriter
	tracker tracker
	skipped skips
	gone    atomic.Int64
}

func (m *backupRun) make(ctx context.Context) (Report, error) {
	begin := time.Now()
	if err := m.place.touch(ctx, m.run, m.opts.Name); err != nil {
		return Report{}, err
	}
	guard, err := m.prepare(ctx)
	if err != nil {
		return Report{}, err
	}
	m.tracker.report = m.opts.Progress
	m.body.store = func(ctx context.Context, gz []byte) (piece, error) {
		p, _, err := m.upload(ctx, gz)
		return p, err
	}
	if err := m.all(ctx, guard); err != nil {
		return Report{}, err
	}
	return m.finish(ctx, begin)
}

// all transfers all objects and the body of the manifest.
func (m *backupRun) all(ctx context.Context, g *guard) error {
	run, stop := g.start(ctx)
	err := each(run, m.opts.Parallel, func(send func(item) error) error { return m.feed(run, send) }, m.transfer)
	if err == nil {
		err = m.checkServer(run)
	}
	if err == nil {
		err = m.body.flush(run)
	}
	stop()
	if err != nil {
		return err
	}
	return g.check(ctx)
}

// prepare indexes the pieces that S3 already has.
func (m *backupRun) prepare(ctx context.Context) (*guard, error) {
	g := &guard{m: m, read: time.Now()}
	var err error
	if m.index, err = m.place.load(ctx); err != nil {
		return nil, err
	}
	heads, err := m.place.heads(ctx, m.id)
	if err != nil {
		return nil, err
	}
	if latest := latestOf(heads); latest != nil {
		// A failure only means that large objects are read again.
		if err := m.place.entries(ctx, *latest, m.index.learn); err != nil && ctx.Err() == nil {
			m.repo.log.Warn("cannot read the latest backup's manifest; large objects will be read again", "framedb", m.id, "backup", latest.Name, "error", err)
		}
	}
	if m.opts.Progress != nil {
		err = m.list(ctx, func(it item) error {
			m.tracker.p.TotalObjects++
			m.tracker.p.TotalBytes += it.info.Size
			return nil
		})
	}
	return g, err
}

// headWithin bounds the writing of the head; see guard.
const headWithin = 5 * time.Minute

// finish commits the backup by writing its head.
func (m *backupRun) finish(ctx context.Context, begin time.Time) (Report, error) {
	h := head{Run: m.run, Body: m.body.pieces, Summary: Summary{
		Format: Format, Name: m.opts.Name, FrameDB: m.id, Job: m.opts.job, Instant: m.opts.instant, Selection: m.opts.Selection,
		Created: begin.UTC().Round(time.Millisecond), Finished: time.Now().UTC().Round(time.Millisecond),
		Objects: m.body.objects, Bytes: m.body.bytes,
	}}
	h.Skipped, h.FirstSkipped, h.SkippedDamaged = m.skipped.count, m.skipped.first, m.skipped.damaged
	text, err := h.encode()
	if err != nil {
		return Report{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, headWithin)
	defer cancel()
	if _, err := m.place.s3.put(ctx, m.place.headKey(h.Name), text, true); err != nil {
		if wire.CodeOf(err) != wire.CodePrecondition {
			return Report{}, err
		}
		// The head already exists. Either another run wrote it, or this run wrote it and the
		// response was lost.
		present, err := m.place.readHead(ctx, m.id, h.Name)
		if err != nil {
			return Report{}, err
		}
		if present.Run != m.run {
			return Report{}, exists(m.id, h.Name)
		}
	}
	if err := m.place.s3.remove(ctx, m.place.runDir()+m.run.String()); err != nil {
		m.repo.log.Warn("cannot remove the heartbeat of a finished backup; a sweep will remove it", "error", err)
	}
	return Report{Summary: h.Summary, Sent: m.tracker.now().Moved, Gone: m.gone.Load()}, nil
}
