package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// progressInterval is how often workers learn of the progress.
	progressInterval = 250 * time.Millisecond
	// resumeGrace is how long a coordinator that replaces another waits before it gives out objects.
	// The other workers bring what they hold in that time.
	resumeGrace = 2 * time.Second
	// recordWriters is how many failures of a bucket are stored at the same time.
	recordWriters = 8
	// recordGrace is how long a coordinator without workers tries to store its last failures.
	recordGrace = time.Minute
)

// coordinator runs one job while that has workers. It lists the buckets, lets a scheduler decide,
// and stores the failures. It keeps nothing that a successor needs.
type coordinator struct {
	service    *Service
	key        activeKey
	definition definition
	scope      Scope
	ctx        context.Context
	cancel     context.CancelFunc
	goroutines sync.WaitGroup

	*family
	// The remaining fields are guarded by family.mu.
	isShared  bool // the coordinator has had a relative
	scheduler *schedule.Scheduler
	scanners  []*scanner
	workers   map[schedule.WorkerID]*worker
	// isFollowed is true if a worker follows the folder, and lastJoin is the latest join among the others.
	isFollowed bool
	lastJoin   uint64
	// lastStart is the latest join of a worker that does not follow, and has had no coordinator before.
	lastStart uint64
	// hasStopped is true once a worker has been stopped as broken.
	hasStopped bool
	// superseded is the error for the workers, once the job has another version.
	superseded error
	// clock orders the joins of workers and the beginnings of passes.
	clock      uint64
	unwritten  int       // failures that are not stored yet
	writeError string    // why that is so
	deserted   time.Time // when the last worker left
	speed      speed
}

// worker is a worker as its coordinator sees it.
type worker struct {
	id     schedule.WorkerID
	conn   *notes.Conn
	caller caller.ID
	follow bool
	joined uint64 // by coordinator.clock
	paused string // why its agent cannot store results
	told   *wire.JobProgress

	// troubledAt says when the worker has last failed to use each bucket, until it stores a result there.
	troubledAt map[wire.FrameDBID]time.Time
	// trouble is what the worker is told while other workers go on.
	trouble string
}

func (s *Service) startCoordinator(key activeKey, scope Scope, members []*wire.PersistentInstance, conn *notes.Conn, join *joinRequest) (*coordinator, *worker, error) {
	if !s.enter() {
		return nil, nil, errStopping()
	}

	c := &coordinator{
		service: s, key: key, definition: join.Definition, scope: scope,
		scheduler: schedule.New(), workers: map[schedule.WorkerID]*worker{},
	}
	c.ctx, c.cancel = context.WithCancel(caller.WithGroup(s.ctx, func() []caller.ID { return c.callers() }))
	if c.definition.isOnRecordings() {
		c.scheduler.Stretch = segmentsAtOnce
	}
	for _, member := range members {
		c.scheduler.AddBucket(member.ID, member.Bodies.Node)
		c.scanners = append(c.scanners, newScanner(c, member, len(members)))
	}
	c.enterFamily(familyID(key.Name, members))
	w := c.join(conn, join)

	s.mu.Lock()
	former := s.active[key]
	s.active[key] = c
	s.mu.Unlock()
	if former != nil {
		former.end(errReplaced())
	}

	go c.supervise(join.Resumed)
	if w == nil {
		return nil, nil, errStopping()
	}
	return c, w, nil
}

func errReplaced() error {
	return wire.Errorf(wire.CodeUnavailable, "the job's coordinator starts again")
}

// supervise runs the coordinator's goroutines until it ends.
func (c *coordinator) supervise(isResumed bool) {
	s := c.service
	defer s.work.Done()

	for _, sc := range c.scanners {
		c.spawn(func() {
			if !isResumed || retry.Sleep(c.ctx, resumeGrace) {
				sc.run()
			}
		})
	}
	c.spawn(func() {
		for retry.Sleep(c.ctx, progressInterval) {
			c.tick()
		}
	})

	<-c.ctx.Done()
	c.end(errStopping())
	c.goroutines.Wait()
	c.leaveFamily()

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.active[c.key] == c {
		delete(s.active, c.key)
	}
}

func (c *coordinator) spawn(f func()) {
	c.goroutines.Go(func() {
		defer c.service.contain(c.key.ID, func() { c.end(errReplaced()) })
		f()
	})
}

// end sends all workers away. After a passing error, their agents look for a coordinator again.
func (c *coordinator) end(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.cancel()
	for _, w := range c.workers {
		c.dismissLocked(w, notes.Note{Kind: notes.Error, Error: wire.AsError(cause)})
	}
}

// replace ends a coordinator whose buckets have changed. A superseded one goes on waiting for its workers.
func (c *coordinator) replace() {
	c.mu.Lock()
	isSuperseded := c.superseded != nil
	c.mu.Unlock()

	if !isSuperseded {
		c.end(errReplaced())
	}
}

func (c *coordinator) dismissLocked(w *worker, last notes.Note) {
	w.conn.Send(last)
	w.conn.Finish()
	c.removeLocked(w)
}

func (c *coordinator) removeLocked(w *worker) {
	if c.workers[w.id] == w {
		delete(c.workers, w.id)
		c.scheduler.Leave(w.id)
		c.deserted = time.Now()
		c.surveyWorkersLocked()
	}
}

// surveyWorkersLocked spares each scanner a look at all workers after each change.
func (c *coordinator) surveyWorkersLocked() {
	c.isFollowed, c.lastJoin = false, 0
	for _, w := range c.workers {
		if w.follow {
			c.isFollowed = true
		} else {
			c.lastJoin = max(c.lastJoin, w.joined)
		}
	}
}

// join returns nil if the coordinator has ended.
func (c *coordinator) join(conn *notes.Conn, join *joinRequest) *worker {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil || c.superseded != nil {
		return nil
	}

	// A worker that comes after the others have left or finished begins a later run.
	isIdle := !slices.ContainsFunc(c.scanners, func(sc *scanner) bool { return !sc.isIdleLocked() })
	if len(c.workers) == 0 || (isIdle && !join.Resumed && !c.scheduler.HasProcess(join.Process)) {
		c.beginRunLocked()
	}

	c.clock++
	if !join.Follow && !join.Resumed {
		c.lastStart = c.clock
	}

	w := &worker{id: schedule.WorkerID(c.clock), conn: conn, caller: join.Caller, follow: join.Follow, joined: c.clock}
	w.troubledAt = map[wire.FrameDBID]time.Time{}
	c.workers[w.id] = w
	c.surveyWorkersLocked()
	c.retryRefusedLocked()

	joining := schedule.Worker{Node: join.Node, Process: join.Process, Batch: join.Batch, Proven: join.Proven}
	joining.MaxOutage = time.Duration(join.MaxOutageMS) * time.Millisecond
	for _, ref := range c.scheduler.Join(w.id, joining, join.Holding) {
		conn.Send(notes.Note{Kind: notes.Revoke, Ref: ref})
	}

	c.tellLocked(w, c.summaryLocked().JobProgress)
	c.settleLocked()
	return w
}

func (c *coordinator) leave(w *worker) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.removeLocked(w)
	c.settleLocked()
}

// report applies a note of a worker's agent.
func (c *coordinator) report(w *worker, n notes.Note) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.scheduler.SetTime(time.Now())
	switch n.Kind {
	case notes.Start:
		if n.More {
			c.scheduler.StartMore(w.id, n.Refs, time.Now())
		} else {
			c.scheduler.Start(w.id, n.Refs, time.Now())
		}
	case notes.Answer:
		c.scheduler.Answer(w.id, n.Ref)
	case notes.Stored:
		c.scheduler.Stored(w.id, n.Ref)
		c.endTroubleLocked(w, n.Ref.Bucket)
		if sc := c.scannerOf(n.Ref.Bucket); sc != nil {
			delete(sc.linked.changes, n.Ref.Key)
		}
	case notes.Saved:
		c.scheduler.Saved(w.id, n.Ref)
	case notes.Count:
		c.scheduler.Count(w.id, n.Ref, n.Parts)
		c.speed.add(time.Now(), n.Computed)
	case notes.Wait:
		c.scheduler.Wait(w.id, n.Ref)
	case notes.Fail:
		c.scheduler.Fail(w.id, n.Ref, n.Cause)
	case notes.Return:
		c.scheduler.Return(w.id, n.Ref)
	case notes.Drop:
		if sc := c.scannerOf(n.Ref.Bucket); sc != nil && n.HasChanged {
			sc.linked.noteChange(n.Ref.Key, n.IsRewritten)
		}
		if n.Reason == "" {
			c.scheduler.Drop(w.id, n.Ref)
		} else {
			c.noteTroubleLocked(w, n.Ref, n.Reason)
		}
	case notes.TimeOut:
		c.scheduler.TimeOut(w.id, n.Cause)
	case notes.Resume:
		c.scheduler.Resume(w.id)
	case notes.Crash:
		c.scheduler.Crash(w.id)
		c.removeLocked(w)
	case notes.Leave:
		c.dismissLocked(w, notes.Note{Kind: notes.End, Progress: c.summaryLocked().JobProgress})
	case notes.Pause:
		w.paused = n.Reason
	case notes.Pace:
		c.scheduler.Pace(w.id, min(n.Ahead, notes.MaxAhead))
	}
	c.settleLocked()
}

// scannerOf returns nil for an unknown bucket.
func (c *coordinator) scannerOf(bucket wire.FrameDBID) *scanner {
	for _, sc := range c.scanners {
		if sc.member.ID == bucket {
			return sc
		}
	}
	return nil
}

// settleLocked does all that follows from a change. It never blocks.
func (c *coordinator) settleLocked() {
	if c.superseded != nil && len(c.workers) == 0 {
		c.cancel()
	}
	if c.ctx.Err() != nil || c.superseded != nil {
		return
	}

	c.scheduler.SetTime(time.Now())
	finished := c.drainFinishedLocked()
	for c.carryOutLocked(c.scheduler.Plan()) {
	}

	for _, w := range finished {
		if c.workers[w.id] == w && c.scheduler.Holds(w.id) == 0 {
			c.dismissLocked(w, c.lastNoteLocked())
		}
	}
	for _, sc := range c.scanners {
		sc.nudgeLocked()
	}
	if len(c.workers) == 0 && c.unwritten == 0 {
		c.cancel()
	}
}

// lastNoteLocked is for a worker that has nothing left to do.
func (c *coordinator) lastNoteLocked() notes.Note {
	if err := c.errUnlinkedLocked(); err != nil {
		return notes.Note{Kind: notes.Error, Error: err}
	}
	if err := c.errLeftOutLocked(); err != nil {
		return notes.Note{Kind: notes.Error, Error: err, Progress: c.summaryLocked().JobProgress}
	}
	return notes.Note{Kind: notes.End, Progress: c.summaryLocked().JobProgress}
}

// carryOutLocked reports whether it has dropped tasks, so that workers have room for others.
func (c *coordinator) carryOutLocked(plan schedule.Plan) (hasDropped bool) {
	for _, lease := range plan.Revoke {
		c.workers[lease.Worker].conn.Send(notes.Note{Kind: notes.Revoke, Ref: lease.Ref})
	}
	for _, a := range plan.Assign {
		hasDropped = c.assignLocked(a) || hasDropped
	}
	for _, lease := range plan.Recall {
		c.workers[lease.Worker].conn.Send(notes.Note{Kind: notes.Recall, Ref: lease.Ref})
	}
	for _, stop := range plan.Stop {
		c.hasStopped = true
		c.dismissLocked(c.workers[stop.Worker], notes.Note{Kind: notes.End, Progress: c.summaryLocked().JobProgress, Reason: stop.Reason, Ref: stop.Last, Cause: stop.Cause})
	}
	for _, record := range plan.Write {
		c.unwritten++
		run := c.run
		c.spawn(func() { c.writeRecord(record, run) })
	}
	return hasDropped
}

// drainFinishedLocked returns the workers since whose join all buckets were found without work for them.
// They get no more objects, which may go on arriving for a worker that follows.
func (c *coordinator) drainFinishedLocked() (finished []*worker) {
	cleanSince := c.clock
	for _, sc := range c.scanners {
		cleanSince = min(cleanSince, sc.cleanSince)
	}

	for _, w := range c.workers {
		isFinished := !w.follow && w.joined < cleanSince
		c.scheduler.SetDraining(w.id, isFinished)
		if isFinished {
			finished = append(finished, w)
		}
	}
	return finished
}

// writeRecord stores a failure, and keeps trying while the coordinator lasts.
func (c *coordinator) writeRecord(record schedule.Record, run string) {
	turns := c.scannerOf(record.Task.Bucket).writeTurns
	turns <- struct{}{}
	defer func() { <-turns }()

	for pause := retry.NewBackoff(100*time.Millisecond, 2*time.Second); c.ctx.Err() == nil; pause.Sleep(c.ctx) {
		err := c.service.bucket(record.Task.Bucket).writeRecord(c.ctx, &c.definition, run, record)
		c.noteWritten(record, err)
		if err == nil {
			return
		}
	}
}

func (c *coordinator) noteWritten(record schedule.Record, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if err != nil {
		c.writeError = fmt.Sprintf("failures cannot be stored in bucket %s: %s", record.Task.Bucket, wire.AsError(err).Message)
		return
	}

	c.unwritten--
	c.writeError = ""
	c.scheduler.Written(record.Task.Ref)
	c.settleLocked()
}

// tick tells the workers of the progress, and does what is due by the time.
func (c *coordinator) tick() {
	members, err := c.service.Members(c.key.Bucket)
	isSame := func(p *wire.PersistentInstance, sc *scanner) bool {
		return p.Bodies.Identity == sc.member.Bodies.Identity
	}
	if err != nil || !slices.EqualFunc(members, c.scanners, isSame) {
		c.replace()
		return
	}
	if c.endIfUnlinked() {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	progress := c.summaryLocked().JobProgress
	for _, w := range c.workers {
		c.tellLocked(w, progress)
		c.liftBarsLocked(w)
	}

	if len(c.workers) == 0 && time.Since(c.deserted) > recordGrace {
		c.cancel()
	}
	c.settleLocked()
}

func (c *coordinator) tellLocked(w *worker, progress wire.JobProgress) {
	progress.Paused = cmp.Or(progress.Paused, w.trouble, c.scheduler.Pause(w.id))
	if w.told == nil || *w.told != progress {
		w.told = &progress
		w.conn.Send(notes.Note{Kind: notes.Progress, Progress: progress})
	}
}
