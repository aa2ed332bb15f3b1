package schedule

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// phase is where a task is:
//
//	offered ─► queued ─► held ─► running ─► answered ─► finished
//	             ▲        │         │          │           ▲
//	             ├────────┴─────────┴──────────┤           │
//	             ├────────── parked ◄──────────┤           │
//	             │             ▼               │           │
//	             └───────── recording ◄────────┘           │
//	                            └──────────────────────────┘
type phase int

const (
	queued    phase = iota // in its bucket's queue, or among those to try again
	held                   // a worker has fetched it ahead
	running                // the worker's function has it
	answered               // the worker's agent is storing its result
	parked                 // it has failed, and waits to learn whose fault that was
	recording              // its failure is being stored or deleted
)

type task struct {
	Task
	order uint64 // of its offer
	phase phase

	worker   *worker // while it is held, running or answered
	since    time.Time
	began    uint64 // by Scheduler.clock
	recalled bool
	// isWaiting is true while its result waits for room.
	isWaiting bool

	// attempts has those of this run's failures that count against the object. latest need not be among them.
	attempts []attempt
	latest   attempt
	cause    Cause // of latest
	// isWitness is true if its first failure has been part of a streak.
	isWitness bool
	record    State // while it is recording
}

type worker struct {
	id      WorkerID
	node    wire.NodeName
	process *process
	batch   int
	// ahead is how many tasks it holds because it is quick, or 0.
	ahead int
	tasks map[Ref]*task
	// started has the tasks of its latest start, which it may have lost since.
	started []*task
	// stuck is true from a timeout until the worker's function returns.
	stuck bool
	// barred has the buckets of which it gets no tasks for now.
	barred map[*bucket]bool
	// waiting counts its results that wait for room in each bucket.
	waiting    map[*bucket]int
	isDraining bool
}

// UsualAhead returns how many tasks a worker holds unless it is quick. One batch runs, one is fetched
// ahead, and the results of one are being stored.
func UsualAhead(batch int) int { return 3*batch + 1 }

// room returns how many more tasks the worker can take.
func (w *worker) room() int {
	if w.stuck || w.isDraining {
		return 0
	}
	return max(UsualAhead(w.batch), w.ahead) - w.load()
}

// isHungry lets a quick worker use up a part of its tasks, so that the next ones share statements and messages.
func (w *worker) isHungry() bool { return w.room() > w.ahead/4 }

// load counts the worker's tasks, without the results that wait for room.
func (w *worker) load() int {
	n := len(w.tasks)
	for _, waiting := range w.waiting {
		n -= waiting
	}
	return n
}

// avoids reports whether the worker gets no tasks of a bucket for now.
func (w *worker) avoids(b *bucket) bool { return w.barred[b] || w.waiting[b] >= MaxWaiting }

// tasksIn returns the worker's tasks of these phases, oldest first.
func (w *worker) tasksIn(phases ...phase) []*task {
	var found []*task
	for _, t := range w.tasks {
		if slices.Contains(phases, t.phase) {
			found = append(found, t)
		}
	}

	slices.SortFunc(found, func(a, b *task) int { return cmp.Compare(a.order, b.order) })
	return found
}

type bucket struct {
	node  wire.NodeName
	fresh []*task // the queue of those that no worker has had
	// supplying is true while more tasks may be offered soon.
	supplying bool

	tasks  map[objects.Key]*task
	queued int
	// recording counts the tasks of that phase.
	recording int
	tally     Tally
}

// Scheduler is not safe for concurrent use. Its methods ignore unknown workers, and reports about
// tasks that the worker does not hold. Call Plan after any of them.
type Scheduler struct {
	// Stretch, if above a worker's batch, is how many tasks in a row it gets whenever it has room for one.
	Stretch int

	buckets map[wire.FrameDBID]*bucket
	ordered []*bucket // as they were added
	workers []*worker // as they have joined
	byID    map[WorkerID]*worker
	again   []*task // queued tasks that a worker has had; most go first, see nextAgain
	parked  []*task
	offers  uint64
	plan    Plan

	now time.Time
	// clock orders the beginnings of calls and their failures.
	clock uint64
	// goodStart is the latest process.goodStart.
	goodStart uint64
	// streak is like that of a process, for all that may be doubted.
	streak []uint64
	// passing has the kinds of failures after which an object has succeeded.
	passing []string
}

// New returns a Scheduler without buckets and workers.
func New() *Scheduler {
	return &Scheduler{buckets: map[wire.FrameDBID]*bucket{}, byID: map[WorkerID]*worker{}}
}

// SetTime gives the time for the calls that follow. Pauses end in a Plan after it.
func (s *Scheduler) SetTime(now time.Time) { s.now = now }

// SetDraining says whether a worker is about to leave, and gets no more tasks.
func (s *Scheduler) SetDraining(id WorkerID, isDraining bool) {
	if w := s.byID[id]; w != nil {
		w.isDraining = isDraining
	}
}

// AddBucket adds a bucket whose bytes are on a node, or in a store if node is empty. It counts as supplying.
func (s *Scheduler) AddBucket(id wire.FrameDBID, node wire.NodeName) {
	b := &bucket{node: node, supplying: true, tasks: map[objects.Key]*task{}}
	s.buckets[id] = b
	s.ordered = append(s.ordered, b)
}

// SetSupplying says whether more tasks of a bucket may be offered soon. The workers on its node wait
// for those, and take no others.
func (s *Scheduler) SetSupplying(id wire.FrameDBID, supplying bool) {
	s.buckets[id].supplying = supplying
}

// SetBarred says whether a worker cannot use a bucket. It gets only the tasks of other buckets then.
func (s *Scheduler) SetBarred(id WorkerID, bucket wire.FrameDBID, isBarred bool) {
	if w, b := s.byID[id], s.buckets[bucket]; w != nil && b != nil {
		w.barred[b] = isBarred
	}
}

// Offer queues a task, unless its object is already known.
func (s *Scheduler) Offer(offered Task) {
	if t := s.add(offered); t != nil {
		b := s.buckets[t.Bucket]
		b.fresh = append(b.fresh, t)
		b.queued++
	}
}

// Refuse fails a task that no worker could finish.
func (s *Scheduler) Refuse(offered Task, cause Cause) {
	if t := s.add(offered); t != nil {
		t.cause = cause
		s.write(t, Failed)
	}
}

// add returns nil if the bucket is unknown, or the object is known.
func (s *Scheduler) add(offered Task) *task {
	b := s.buckets[offered.Bucket]
	if b == nil || b.tasks[offered.Key] != nil {
		return nil
	}

	s.offers++
	t := &task{Task: offered, order: s.offers}
	b.tasks[t.Key] = t
	return t
}

// Withdraw forgets the queued tasks of a bucket that cannot be reached, so that they hold up no worker.
func (s *Scheduler) Withdraw(id wire.FrameDBID) {
	b := s.buckets[id]
	maps.DeleteFunc(b.tasks, func(_ objects.Key, t *task) bool { return t.phase == queued })
	s.again = slices.DeleteFunc(s.again, func(t *task) bool { return t.Bucket == id })
	b.fresh, b.queued = nil, 0
}

// Join adds a worker, with the tasks that another scheduler has given it. It returns those that the
// worker must give up, because they have got further here.
func (s *Scheduler) Join(id WorkerID, joining Worker, holding []Task) (lost []Ref) {
	p := s.processOf(joining.Process)
	p.workers++
	p.proven = p.proven || joining.Proven
	p.maxOutage = joining.MaxOutage
	p.trialSize = max(p.trialSize, s.trialSize(joining.Batch))

	w := &worker{
		id: id, node: joining.Node, process: p, batch: joining.Batch,
		tasks: map[Ref]*task{}, barred: map[*bucket]bool{}, waiting: map[*bucket]int{},
	}
	s.workers = append(s.workers, w)
	s.byID[id] = w

	for _, brought := range holding {
		t := s.add(brought)
		if t == nil {
			t = s.reclaim(brought)
		}

		if t != nil {
			s.lease(w, t)
		} else {
			lost = append(lost, brought.Ref)
		}
	}
	return lost
}

// reclaim frees a known task for the worker that brings it, or returns nil. A task that this worker
// has begun is also taken from another, which has got it later.
func (s *Scheduler) reclaim(brought Task) *task {
	b := s.buckets[brought.Bucket]
	if b == nil {
		return nil
	}

	t := b.tasks[brought.Key]
	switch {
	case t.Sum != brought.Sum || t.OldResult != brought.OldResult:
		return nil
	case t.phase == queued:
		s.unqueue(t)
	case brought.HasBegun && (t.phase == held || t.phase == running):
		s.plan.Revoke = append(s.plan.Revoke, Lease{Worker: t.worker.id, Ref: t.Ref})
		s.release(t.worker.id, t.Ref)
	default:
		return nil
	}
	return t
}

// unqueue takes a task that is queued or parked out of its list.
func (s *Scheduler) unqueue(t *task) {
	isIt := func(other *task) bool { return other == t }
	if t.phase == parked {
		s.parked = slices.DeleteFunc(s.parked, isIt)
		return
	}

	b := s.buckets[t.Bucket]
	b.fresh, s.again = slices.DeleteFunc(b.fresh, isIt), slices.DeleteFunc(s.again, isIt)
	b.queued--
}

// queuedTasks returns the queued tasks in the order in which a worker might get them.
func (s *Scheduler) queuedTasks() []*task {
	all := slices.Clone(s.again)
	for _, b := range s.ordered {
		all = append(all, b.fresh...)
	}
	return all
}

func (s *Scheduler) lease(w *worker, t *task) {
	s.clock++
	t.began = s.clock // for a worker that sends no start
	t.phase, t.worker, t.recalled = held, w, false
	w.tasks[t.Ref] = t
}

// release takes a task from its worker. It returns nil if the worker does not hold it.
func (s *Scheduler) release(id WorkerID, ref Ref) (*worker, *task) {
	w := s.byID[id]
	if w == nil || w.tasks[ref] == nil {
		return nil, nil
	}

	t := w.tasks[ref]
	delete(w.tasks, ref)
	if t.isWaiting {
		w.waiting[s.buckets[t.Bucket]]--
	}
	t.worker, t.isWaiting = nil, false
	return w, t
}

func (s *Scheduler) requeue(t *task) {
	t.phase = queued
	s.buckets[t.Bucket].queued++
	s.again = append(s.again, t)
}

func (s *Scheduler) forget(t *task) { delete(s.buckets[t.Bucket].tasks, t.Key) }

func (s *Scheduler) write(t *task, state State) {
	t.phase, t.record = recording, state
	s.buckets[t.Bucket].recording++
	s.plan.Write = append(s.plan.Write, Record{Task: t.Task, State: state, Cause: t.cause})
}

// Queued returns how many tasks of a bucket wait for a worker.
func (s *Scheduler) Queued(id wire.FrameDBID) int { return s.buckets[id].queued }

// Waiting returns how many tasks of a bucket no worker holds. The caller bounds that number. Parked tasks
// do not count, because they wait for the outcome of further ones. The length of a streak bounds them.
func (s *Scheduler) Waiting(id wire.FrameDBID) int {
	return s.buckets[id].queued + s.buckets[id].recording
}

// Open returns how many tasks of a bucket are not finished.
func (s *Scheduler) Open(id wire.FrameDBID) int { return len(s.buckets[id].tasks) }

// Keys returns the keys of a bucket's unfinished tasks.
func (s *Scheduler) Keys(id wire.FrameDBID) map[objects.Key]bool {
	keys := map[objects.Key]bool{}
	for key := range s.buckets[id].tasks {
		keys[key] = true
	}
	return keys
}

// Tally returns what has become of a bucket's tasks so far.
func (s *Scheduler) Tally(id wire.FrameDBID) Tally { return s.buckets[id].tally }

// HasBegun reports whether an unfinished task is with a worker, or has failed on one.
func (s *Scheduler) HasBegun(ref Ref) bool {
	b := s.buckets[ref.Bucket]
	if b == nil {
		return false
	}

	t := b.tasks[ref.Key]
	return t != nil && (t.phase != queued || t.latest.by != nil)
}

// Holds returns how many tasks a worker holds.
func (s *Scheduler) Holds(id WorkerID) int {
	if w := s.byID[id]; w != nil {
		return len(w.tasks)
	}
	return 0
}

// InWork returns the running tasks, the longest running first.
func (s *Scheduler) InWork() (all []Work) {
	for _, w := range s.workers {
		for _, t := range w.tasksIn(running) {
			all = append(all, Work{Ref: t.Ref, Node: w.node, Since: t.since})
		}
	}

	slices.SortStableFunc(all, func(a, b Work) int { return a.Since.Compare(b.Since) })
	return all
}
