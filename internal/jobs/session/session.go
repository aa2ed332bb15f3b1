// Package session serves one worker of a job on the worker's own agent. It speaks the worker's protocol,
// follows the job's coordinator, and keeps each result until it is stored. It reaches buckets only
// through a Job. See ../DESIGN.md.
package session

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/queue"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

const (
	// helloTimeout is how long a worker may take for its first message.
	helloTimeout = 30 * time.Second
	// dialTimeout is how long the coordinator's agent may take to accept a connection.
	dialTimeout = 5 * time.Second
	// CrashGrace is how long the results of a dead worker may take to be stored. Its other objects wait
	// for that. byeGrace is the same for a worker that has said goodbye.
	CrashGrace = 3 * time.Second
	byeGrace   = 30 * time.Second
	// lingerTimeout is how long a worker has to read the last message.
	lingerTimeout = 10 * time.Second

	// maxInlineBytes bounds the objects that travel with a worker's items, and maxResultBytes the
	// results that wait to be stored.
	maxInlineBytes = 16 << 20
	maxResultBytes = 16 << 20
	// maxInlineBudget bounds Hello.InlineBytes.
	maxInlineBudget = 64 << 20
	// maxProcessName bounds Hello.Process.
	maxProcessName = 100

	maxTimeout = 365 * 24 * time.Hour
)

// session is a worker as its own agent sees it. It gets the worker's objects from the coordinator,
// and stores the results itself. See ../DESIGN.md for its goroutines.
type session struct {
	Config
	// hello and job are set before the worker gets an item.
	hello *jobwire.Hello
	job   Job

	// ctx ends with the session. storing ends earlier, when no more results are stored.
	ctx, storing        context.Context
	cancel, stopStoring context.CancelFunc
	goroutines, stores  sync.WaitGroup
	// reading ends earlier still, when no more large files are read for their checksums.
	reading     context.Context
	stopReading context.CancelFunc

	out *queue.Queue[outgoing]
	// prefetches has the items that are made ready as files, and distantReads the small, distant ones.
	prefetches, distantReads *queue.Queue[*lease]
	// advanced has an element if the worker has started or lost an item, or a prefetch has ended.
	advanced    chan struct{}
	resultBytes *semaphore.Weighted
	lateBytes   atomic.Int64     // see maxLateBytes
	stream      *resultStream    // the result of which more will come; only the reader uses it
	unsaved     []byte           // the same for saved answers
	lastStart   *jobwire.Message // only the reader uses it
	// ended gets the first reason to end the session.
	ended chan ending
	// detached is closed when the session follows no coordinator any more.
	detached chan struct{}

	mu sync.Mutex
	// The remaining fields are guarded by mu.
	coordinator *notes.Conn // nil while there is none
	isEnding    bool
	isJoined    bool // a coordinator has accepted the worker
	isAdmitted  bool // the present coordinator has
	isProven    bool // the worker has returned a result
	leases      map[uint64]*lease
	byRef       map[schedule.Ref]*lease
	lastID      uint64
	inline      int64 // bytes of the leases
	waiting     int   // the leases whose results wait for room
	stored      int64
	readFrom    uint64 // an outage keeps the leases before it from being read ahead
	paused      string
	progress    wire.JobProgress
	watch       watch
	pace        pace
	group       group

	isProgressQueued bool
}

// lease is an object that the worker holds.
type lease struct {
	id       uint64
	task     schedule.Task
	isInline bool
	isShared bool // see notes.Note.IsShared
	// hasParts is true if there may be saved answers or a partial result to discard.
	hasParts atomic.Bool
	// keepsSaved is true if its saved answers stay beside its result.
	keepsSaved atomic.Bool
	// unsaved counts the saves that are not stored yet, or have been dropped.
	unsaved atomic.Int64
	// lateSaves counts the goroutines of saveLater.
	lateSaves sync.WaitGroup
	// partial is set before a result is stored, unless that is whole.
	partial *partialResult
	// authors is set with it, and has the Functions of the result's first message.
	authors []string
	distantInput
	// The remaining fields are guarded by session.mu.
	isRunning bool
	// isAnswered is true from the first part of the result, and isComplete from the last.
	isAnswered, isComplete bool
	isWaiting              bool // its result waits for room
	hasProgressed          bool // parts of it have been saved
	basis                  basis
	count                  schedule.Parts
}

// tasksOf returns the tasks of the wanted leases.
func tasksOf(leases []*lease, isWanted func(*lease) bool) (tasks []*schedule.Task) {
	for _, l := range leases {
		if isWanted(l) {
			tasks = append(tasks, &l.task)
		}
	}
	return tasks
}

// ending says why a session ends.
type ending struct {
	// hasCrashed is true if the worker is gone without a word. Otherwise nothing is blamed.
	hasCrashed bool
	// last is the message for the worker, or nil if it gets none and should connect again.
	last *jobwire.Message
}

// Run serves a worker until it has finished, has left, or ctx ends. It closes the connection, and
// waits for its goroutines.
func Run(ctx context.Context, cfg Config) {
	se := &session{
		Config: cfg, out: queue.New[outgoing](), prefetches: queue.New[*lease](), resultBytes: semaphore.NewWeighted(maxResultBytes),
		ended: make(chan ending, 1), detached: make(chan struct{}), advanced: make(chan struct{}, 1),
		leases: map[uint64]*lease{}, byRef: map[schedule.Ref]*lease{}, distantReads: queue.New[*lease](),
	}
	se.ctx, se.cancel = context.WithCancel(ctx)
	se.storing, se.stopStoring = context.WithCancel(se.ctx)
	se.reading, se.stopReading = context.WithCancel(se.storing)
	defer se.releaseHolds()
	defer se.goroutines.Wait()
	defer se.cancel()
	context.AfterFunc(se.ctx, func() { cfg.Conn.Close() })

	written := make(chan struct{})
	se.spawn(func() {
		defer close(written)
		se.write()
	})

	if err := se.greet(); err != nil {
		se.fail(err)
	} else {
		se.spawn(se.stayAttached)
		se.spawn(se.prefetch)
		se.spawn(se.readDistant)
	}

	read := make(chan struct{})
	se.spawn(func() {
		defer close(read)
		se.read()
	})

	var reason ending
	select {
	case reason = <-se.ended:
	case <-se.ctx.Done():
	}
	se.conclude(reason)

	// Closing a connection with unread bytes resets it, and the worker might lose the last message.
	if reason.last != nil {
		cfg.Conn.SetDeadline(time.Now().Add(lingerTimeout))
		<-written
		<-read
	}
}

func (se *session) spawn(f func()) {
	se.goroutines.Go(func() {
		defer se.contain()
		f()
	})
}

// contain is deferred by each goroutine, so that a panic ends only this session.
func (se *session) contain() {
	if reason := recover(); reason != nil {
		se.Crashed(reason)
		se.cancel()
	}
}

// greet reads and checks the worker's first message.
func (se *session) greet() error {
	se.Conn.SetDeadline(time.Now().Add(helloTimeout))
	defer se.Conn.SetDeadline(time.Time{})

	m, err := jobwire.Read(se.In)
	switch {
	case err != nil:
		return wire.Errorf(wire.CodeMalformed, "the first message could not be read: %s", wire.AsError(err).Message)
	case m.Op != jobwire.OpHello || m.Hello == nil:
		return wire.InField("op", wire.Errorf(wire.CodeInvalidArgument, "the first message must be hello, with the field hello"))
	case m.Hello.Batch < 0 || m.Hello.Batch > jobwire.MaxBatch:
		return wire.InField("batch", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to %d", m.Hello.Batch, jobwire.MaxBatch))
	case m.Hello.TimeoutMS < 0 || m.Hello.TimeoutMS > maxTimeout.Milliseconds():
		return wire.InField("timeout_ms", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give up to a year, or 0 for no limit", m.Hello.TimeoutMS))
	case m.Hello.MaxOutageMS < 0 || m.Hello.MaxOutageMS > maxTimeout.Milliseconds():
		return wire.InField("max_outage_ms", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give up to a year, or 0 for the default", m.Hello.MaxOutageMS))
	case len(m.Hello.Process) > maxProcessName:
		return wire.InField("process", wire.Errorf(wire.CodeInvalidArgument, "it is too long: give up to %d bytes", maxProcessName))
	}

	se.hello = m.Hello
	se.hello.Batch = max(se.hello.Batch, 1)
	se.hello.InlineBytes = min(se.hello.InlineBytes, maxInlineBudget)
	se.pace.inlineBytes = se.hello.InlineBytes
	se.pace.usual = schedule.UsualAhead(se.hello.Batch)
	se.job, err = se.Open(se.hello)
	return err
}

// end keeps the first reason. From then on, the worker gets no items and its messages are ignored.
func (se *session) end(reason ending) {
	se.mu.Lock()
	defer se.mu.Unlock()

	if !se.isEnding {
		se.isEnding = true
		se.watch.stop()
		se.ended <- reason
	}
}

func (se *session) fail(err error) {
	se.end(ending{last: &jobwire.Message{Op: jobwire.OpError, Error: wire.AsError(err)}})
}

// conclude stores the results that have arrived, leaves the job, and queues the last message.
func (se *session) conclude(reason ending) {
	se.end(reason) // so that no further store begins
	se.flush()
	defer time.AfterFunc(checksumGrace, se.stopReading).Stop()

	grace := byeGrace
	if reason.hasCrashed {
		grace = CrashGrace
	}
	patience := time.AfterFunc(grace, se.stopStoring)
	se.stores.Wait()
	patience.Stop()
	se.stopStoring()

	needsCounts := reason.last != nil && reason.last.Op == jobwire.OpEnd
	if needsCounts {
		se.awaitLastCounts()
	}

	stored, progress := se.leave(reason.hasCrashed && se.ctx.Err() == nil)
	if needsCounts {
		se.completeEnd(reason.last, stored, progress)
	}
	if reason.last != nil {
		se.out.Push(outgoing{message: reason.last})
	}
	se.out.Close()
}

// awaitLastCounts waits for the progress that includes this worker's last results.
func (se *session) awaitLastCounts() {
	se.mu.Lock()
	isAttached := se.coordinator != nil && se.isJoined
	se.reportLocked(notes.Note{Kind: notes.Leave})
	se.mu.Unlock()
	if !isAttached {
		return
	}

	// A coordinator that does not answer loses its connection after notes.Silence.
	select {
	case <-se.detached:
	case <-se.ctx.Done():
	}
}

// leave returns when the coordinator has got the session's last notes, or cannot get them.
func (se *session) leave(hasCrashed bool) (stored int64, progress wire.JobProgress) {
	se.mu.Lock()
	conn := se.coordinator
	if hasCrashed {
		se.reportLocked(notes.Note{Kind: notes.Crash})
	}
	se.coordinator, se.isAdmitted = nil, false
	stored, progress = se.stored, se.progress
	se.mu.Unlock()

	if conn != nil {
		conn.Close()
	}
	return stored, progress
}

// firstFailures is how many causes a worker gets at its end.
const firstFailures = 10

func (se *session) completeEnd(end *jobwire.Message, stored int64, progress wire.JobProgress) {
	end.Stored, end.Progress = stored, &progress
	if end.Message != "" && len(end.Failures) > 0 {
		se.job.NoteStop(se.ctx, end.Message, end.Failures[0])
	}
	if progress.Failed == 0 || len(end.Failures) > 0 {
		return
	}

	// Without the causes, the count still says that the job has failed.
	end.Failures = se.job.FirstFailures(se.ctx, firstFailures)
}

// reportLocked sends a note to the coordinator. If there is none, the next one learns from the leases.
func (se *session) reportLocked(n notes.Note) {
	isRoutine := n.Kind == notes.Start || n.Kind == notes.Answer

	switch {
	case se.coordinator == nil:
	case isRoutine && se.isQuickLocked():
		se.coordinator.SendSoon(n)
	default:
		se.coordinator.Send(n)
	}
}

// releaseLocked ends a lease. It returns false if that has ended before.
func (se *session) releaseLocked(l *lease) bool {
	if se.leases[l.id] != l {
		return false
	}

	delete(se.leases, l.id)
	delete(se.byRef, l.task.Ref)
	l.releaseHoldLocked()
	if l.isInline {
		se.inline -= l.task.Size
	}
	if l.isWaiting {
		se.waiting--
		if se.waiting == 0 {
			se.setPausedLocked("")
		}
	}

	queue.Signal(se.advanced)
	return true
}

// settle ends a lease with a report about it.
func (se *session) settle(l *lease, n notes.Note) {
	se.mu.Lock()
	defer se.mu.Unlock()

	se.settleLocked(l, n)
}

func (se *session) settleLocked(l *lease, n notes.Note) {
	if se.releaseLocked(l) {
		n.Ref = l.task.Ref
		se.reportLocked(n)
	}
}

func (se *session) holds(l *lease) bool {
	se.mu.Lock()
	defer se.mu.Unlock()

	return se.leases[l.id] == l
}
