package jobs

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/caller"
)

// A restorer assigns restorePage inputs at once, and its worker holds up to restoreWindow.
const restorePage, restoreWindow = 128, 512

// restorer takes the coordinator's place for a reader's worker, which answers only from checkpoints. It offers each
// input without a result once. It waits for no other worker, begins no run, stores no failure and changes no version.
type restorer struct {
	*workerControl
	conn *notes.Conn
	held *semaphore.Weighted
}

// dialRestorer returns the session's end of a connection to a new restorer.
func (w *workerControl) dialRestorer() (*notes.Conn, error) {
	if !w.service.enter() {
		return nil, errStopping()
	}

	ours, theirs := net.Pipe()
	go func() {
		defer w.service.work.Done()

		r := &restorer{workerControl: w, conn: notes.NewConn(theirs), held: semaphore.NewWeighted(restoreWindow)}
		r.serve()
	}()
	return notes.NewConn(ours), nil
}

// serve returns when all inputs are answered, or the worker has left.
func (r *restorer) serve() {
	ctx, stop := context.WithCancelCause(caller.With(r.service.ctx, r.Caller))
	defer stop(nil)

	var listener sync.WaitGroup
	defer listener.Wait()
	defer r.conn.Close()
	defer r.service.contain(r.Job, func() {})

	listener.Go(func() {
		defer r.service.contain(r.Job, func() { stop(nil) })
		stop(r.listen())
	})

	err := r.offerAll(ctx)
	if err == nil {
		err = r.held.Acquire(ctx, restoreWindow)
	}

	if err = cmp.Or(context.Cause(ctx), err); err == nil || err == errEnough {
		r.conn.Send(notes.Note{Kind: notes.End})
	} else {
		r.conn.Send(notes.Note{Kind: notes.Error, Error: wire.AsError(err)})
	}
}

// listen follows the session's notes, and returns why the restorer must end. An input whose file is away or has
// changed stays left, which its reader reports.
func (r *restorer) listen() error {
	for {
		n, err := r.conn.Receive()
		switch {
		case err != nil:
			return err
		case n.Kind == notes.Leave:
			return errEnough
		case n.Kind == notes.Pause && n.Reason != "":
			return wire.Errorf(wire.CodeUnavailable, "the checkpoints cannot be restored: %s", n.Reason)
		case n.Kind == notes.Stored, n.Kind == notes.Fail, n.Kind == notes.Return, n.Kind == notes.Drop:
			r.held.Release(1)
		}
	}
}

func (r *restorer) offerAll(ctx context.Context) error {
	members, err := r.service.Members(r.Job.Bucket)
	if err != nil {
		return err
	}

	// A bucket that has just joined a set would accept any definition.
	members = r.service.withLiveOwners(members)
	if job, err := r.service.loadFrom(ctx, r.Job, members); err == nil && !r.definition.hasSameResults(job.definition) {
		return nil
	}

	for _, member := range members {
		if err := r.offer(ctx, member); err != nil {
			return err
		}
	}
	return nil
}

func (r *restorer) offer(ctx context.Context, member *wire.PersistentInstance) error {
	b, d := r.service.bucket(member.ID), r.definition
	if isSameJob, err := b.claimForRestore(ctx, d); !isSameJob || err != nil {
		return err
	}
	r.scan(ctx, member)

	var page []schedule.Task
	sel := selection{bucket: b, definition: d, scope: r.Scope, comparison: b.compareIfPossible()}
	err := sel.walk(ctx, func(c candidate) error {
		if d.judge(c, noRun) != verdictDone && d.obstacle(c.input) == "" && r.Allows(schedule.Ref{Bucket: b.id, Key: c.input.Key}) {
			task := d.taskOf(member, c, verdictFresh)
			task.Alone = false
			page = append(page, task)
		}
		if len(page) < restorePage {
			return nil
		}

		full := page
		page = nil
		return r.assign(ctx, b, full)
	})
	if err != nil {
		return err
	}
	return r.assign(ctx, b, page)
}

// scan lists the linked files of a first step. A link that is unavailable keeps its listing.
func (r *restorer) scan(ctx context.Context, member *wire.PersistentInstance) {
	if d := r.definition; !d.isLaterStep() {
		r.service.cfg.Links.Scan(ctx, member.ID, d.scanRequest(d.Folder), nil) // it fails only with its context
	}
}

// assign confirms the version after the tasks were listed, so that none replaces the result of a newer one.
func (r *restorer) assign(ctx context.Context, b bucket, tasks []schedule.Task) error {
	if err := r.held.Acquire(ctx, int64(len(tasks))); err != nil {
		return err
	}
	if _, err := b.confirm(ctx, r.Job, *r.definition); err != nil {
		return err
	}

	r.conn.Send(notes.Note{Kind: notes.Assign, Tasks: tasks})
	return nil
}

func (d *definition) hasSameResults(other definition) bool {
	return d.isSameWork(other.selecting(d.JobSelection))
}

// claimForRestore creates a job that is unknown. An existing one gets only the marks of its checkpoints, and only
// if wanted would compute the same results.
func (b bucket) claimForRestore(ctx context.Context, wanted *definition) (isSameJob bool, err error) {
	for {
		stored, err := b.definition(ctx, wanted.Name)
		next := stored.definition

		switch {
		case isUnknownJob(err):
			next, err = *wanted, b.checkUnused(ctx, wanted.Name)
		case err != nil || !wanted.hasSameResults(next):
			return false, err
		case stored.hasCheckpoints(wanted.Version):
			return true, nil
		}
		if err != nil {
			return false, err
		}

		next.Parts = next.Parts || wanted.Parts
		next.addCheckpoints(wanted)
		if err := b.swapDefinition(ctx, next, stored.name); !errors.Is(err, wire.ErrPrecondition) {
			return true, err
		}
	}
}
