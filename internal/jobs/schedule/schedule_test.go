package schedule_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

// world follows a Scheduler's plans, as a coordinator and its workers would.
type world struct {
	*schedule.Scheduler
	holds    map[schedule.WorkerID][]schedule.Task
	recalled []schedule.Lease
	stopped  map[schedule.WorkerID]string
	stored   map[objects.Key]schedule.Record
	now      time.Time
}

// newWorld has a bucket on each node, named as the node.
func newWorld(nodes ...wire.NodeName) *world {
	w := &world{
		Scheduler: schedule.New(), holds: map[schedule.WorkerID][]schedule.Task{},
		stopped: map[schedule.WorkerID]string{}, stored: map[objects.Key]schedule.Record{},
	}
	for _, node := range nodes {
		w.AddBucket(wire.FrameDBID(node), node)
		w.SetSupplying(wire.FrameDBID(node), false)
	}
	return w
}

func (w *world) offer(node wire.NodeName, prefix string, count int, isRetry bool) {
	for i := range count {
		ref := schedule.Ref{Bucket: wire.FrameDBID(node), Key: objects.Key(fmt.Sprint(prefix, i))}
		w.Offer(schedule.Task{Ref: ref, Node: node, Retry: isRetry})
	}
}

// settle carries out plans until there is nothing to do.
func (w *world) settle() {
	for {
		plan := w.Plan()
		for _, a := range plan.Assign {
			w.holds[a.Worker] = append(w.holds[a.Worker], a.Tasks...)
		}
		w.recalled = append(w.recalled, plan.Recall...)
		for _, stop := range plan.Stop {
			w.stopped[stop.Worker] = stop.Reason
			delete(w.holds, stop.Worker)
		}

		for _, record := range plan.Write {
			w.stored[record.Task.Key] = record
			if record.State == schedule.Cleared {
				delete(w.stored, record.Task.Key)
			}
			w.Written(record.Task.Ref)
		}
		if len(plan.Write) == 0 {
			return
		}
	}
}

func (w *world) sleep(d time.Duration) {
	w.now = w.now.Add(d)
	w.SetTime(w.now)
	w.settle()
}

func (w *world) join(id schedule.WorkerID, node wire.NodeName, batch int) {
	w.Join(id, schedule.Worker{Node: node, Batch: batch}, nil)
	w.settle()
}

// start begins a worker's next tasks.
func (w *world) start(id schedule.WorkerID, count int) (refs []schedule.Ref) {
	for _, task := range w.holds[id][:count] {
		refs = append(refs, task.Ref)
	}
	w.holds[id] = w.holds[id][count:]

	w.Start(id, refs, time.Time{})
	w.settle()
	return refs
}

// step processes a worker's next task, if it has one. A key with "bad" in it fails.
func (w *world) step(id schedule.WorkerID, isBroken bool) (key objects.Key) {
	if len(w.holds[id]) == 0 {
		return ""
	}

	ref := w.start(id, 1)[0]
	if isBroken || strings.Contains(string(ref.Key), "bad") {
		w.Fail(id, ref, schedule.Cause{Message: "no"})
	} else {
		w.Answer(id, ref)
		w.Stored(id, ref)
	}
	w.settle()
	return ref.Key
}

func (w *world) drain(id schedule.WorkerID) (keys []objects.Key) {
	for key := w.step(id, false); key != ""; key = w.step(id, false) {
		keys = append(keys, key)
	}
	return keys
}

func (w *world) count(state schedule.State) (n int) {
	for _, record := range w.stored {
		if record.State == state {
			n++
		}
	}
	return n
}

func TestBarredWorkerGetsOnlyOtherBuckets(t *testing.T) {
	w := newWorld("n1", "n2", "n3")
	w.offer("n1", "own", 2, false)
	w.offer("n2", "usable", 1, false)
	w.offer("n3", "foreign", 3, false)
	w.SetSupplying("n1", true)

	w.Join(1, schedule.Worker{Node: "n1", Batch: 1}, nil)
	w.SetBarred(1, "n1", true)
	w.SetBarred(1, "n3", true)
	w.settle()
	if got := w.drain(1); !slices.Equal(got, []objects.Key{"usable0"}) {
		t.Errorf("got %v, want only usable0", got)
	}

	w.SetBarred(1, "n1", false)
	w.settle()
	if got := w.drain(1); !slices.Equal(got, []objects.Key{"own0", "own1"}) {
		t.Errorf("got %v after the bar, want own0 and own1", got)
	}
}

func TestFailureIsTriedThreeTimesOnOtherWorkersFirst(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "bad", 1, false)
	w.join(1, "n1", 1)
	w.join(2, "n1", 1)

	if first, again := w.step(1, false), w.step(1, false); first != "bad0" || again != "" {
		t.Fatalf("got %q and %q on worker 1, want one attempt before worker 2 has had one", first, again)
	}
	if attempts := len(w.drain(2)) + len(w.drain(1)); attempts != 2 {
		t.Errorf("got %d further attempts, want 2", attempts)
	}
	if got := w.stored["bad0"]; got.State != schedule.Failed || got.Cause.Node != "n1" || w.Tally("n1").Failed != 1 || w.Open("n1") != 0 {
		t.Errorf("got %+v and %+v, want one stored failure", got, w.Tally("n1"))
	}
}

func TestWorkerWhoseFirstObjectsFailIsStoppedAndBlamesNone(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "bad", 30, false)
	w.join(1, "n1", 1)

	const tried = schedule.MaxStreak + schedule.MaxDistant
	if attempts := len(w.drain(1)); attempts != tried || w.stopped[1] == "" {
		t.Errorf("got %d attempts and the stop %q, want a stop after %d", attempts, w.stopped[1], tried)
	}
	if w.count(schedule.Provisional) != tried || len(w.stored) != tried || w.Tally("n1").Failed != 0 {
		t.Errorf("got %v, want only provisional failures", w.stored)
	}
}

func TestWorkerIsNotStoppedByObjectsThatHaveFailedBefore(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "bad", 30, true)
	w.join(1, "n1", 1)
	w.drain(1)

	if len(w.stopped) > 0 || w.count(schedule.Failed) != 30 {
		t.Errorf("got the stops %v and %d failures, want none and 30", w.stopped, w.count(schedule.Failed))
	}
}

func TestCrashBlamesOnlyWhatRanAlone(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "a", 6, false)
	w.join(1, "n1", 2)
	w.start(1, 2)
	w.Crash(1)
	w.settle()

	if got := w.stored["a0"]; len(w.stored) != 2 || got.State != schedule.Crashed || got.Task.Crashes != 0 || !got.Task.Alone {
		t.Fatalf("got %v after the death of a batch, want its two objects marked to run alone", w.stored)
	}

	for id := schedule.WorkerID(2); id < 2+schedule.MaxCrashes; id++ {
		w.join(id, "n1", 2)
		slices.SortFunc(w.holds[id], func(a, b schedule.Task) int { return strings.Compare(string(a.Key), string(b.Key)) })
		if first := w.holds[id][0]; first.Key != "a0" || !first.Alone {
			t.Fatalf("got %+v, want a0 alone", first)
		}
		w.start(id, 1)
		w.Crash(id)
		w.settle()
	}

	w.join(9, "n1", 2)
	if done := w.drain(9); len(done) != 5 || len(w.stored) != 1 || w.stored["a0"].State != schedule.Killer {
		t.Errorf("got %v done and the failures %v, want all but a0 done", done, w.stored)
	}
}

func TestLeaveBlamesNothing(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "a", 3, false)
	w.join(1, "n1", 1)
	w.start(1, 1)
	w.Leave(1)
	w.join(2, "n1", 1)

	if len(w.stored) > 0 || len(w.drain(2)) != 3 {
		t.Errorf("got the failures %v and %d open objects, want none", w.stored, w.Open("n1"))
	}
}

func TestTimeOutTakesAllFromAWorkerUntilItResumes(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "a", 3, false)
	w.join(1, "n1", 1)

	for attempt := range schedule.MaxAttempts {
		w.Start(1, []schedule.Ref{{Bucket: "n1", Key: "a0"}}, time.Time{})
		w.TimeOut(1, schedule.Cause{Message: "too long"})
		delete(w.holds, 1)
		w.settle()
		if w.Holds(1) != 0 {
			t.Fatalf("attempt %d: got %d objects on a hanging worker", attempt, w.Holds(1))
		}

		w.Resume(1)
		w.settle()
		for len(w.holds[1]) > 0 && w.holds[1][0].Key != "a0" {
			w.step(1, false)
		}
		w.sleep(4 * time.Second)
	}

	if got := w.stored["a0"]; got.State != schedule.Failed || got.Cause.Message != "too long" || w.Tally("n1").Done != 2 {
		t.Errorf("got %+v and %+v, want a0 failed and the others done", got, w.Tally("n1"))
	}
}

func TestIdleWorkerGetsWhatAnotherHasFetchedAhead(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "video", 3, false)
	w.join(1, "n1", 1)
	w.start(1, 1)
	w.join(2, "n2", 1)
	w.settle()

	if len(w.recalled) != 1 || w.recalled[0].Key != "video2" {
		t.Fatalf("got the recalls %v, want one of the last video", w.recalled)
	}

	w.Return(1, w.recalled[0].Ref)
	w.settle()
	if w.Holds(1) != 2 || w.Holds(2) != 1 {
		t.Errorf("got %d and %d objects, want 2 and 1", w.Holds(1), w.Holds(2))
	}
}

func TestWorkerTakesItsOwnNodeFirst(t *testing.T) {
	w := newWorld("n1", "n2")
	w.offer("n2", "far", 2, false)
	w.SetSupplying("n1", true)
	w.join(1, "n1", 1)
	if w.Holds(1) > 0 {
		t.Fatalf("got %v while the worker's own bucket is being listed", w.holds[1])
	}

	w.offer("n1", "near", 5, false)
	w.SetSupplying("n1", false)
	w.settle()

	want := []objects.Key{"near0", "near1", "near2", "near3", "near4", "far0", "far1"}
	if got := w.drain(1); !slices.Equal(got, want) || w.Tally("n1").ReadLocally != 5 || w.Tally("n2").ReadRemotely != 2 {
		t.Errorf("got %v, %+v and %+v, want %v", got, w.Tally("n1"), w.Tally("n2"), want)
	}
}

func TestWorkerKeepsWhatItBringsUnlessThatHasGotFurther(t *testing.T) {
	// The other worker has a0 answered, a1 running, and a2 and a3 fetched ahead. a4 is queued.
	for _, c := range []struct {
		name              string
		key               objects.Key
		brought           schedule.Task
		isKept, isRevoked bool
	}{
		{"unknown", "b", schedule.Task{}, true, false},
		{"queued", "a4", schedule.Task{}, true, false},
		{"queued with other content", "a4", schedule.Task{HasBegun: true, Sum: objects.SumOf(nil)}, false, false},
		{"queued with another result", "a4", schedule.Task{HasBegun: true, OldResult: "old"}, false, false},
		{"fetched ahead by both", "a2", schedule.Task{}, false, false},
		{"fetched ahead by the other", "a2", schedule.Task{HasBegun: true}, true, true},
		{"begun by the other", "a1", schedule.Task{}, false, false},
		{"begun by both", "a1", schedule.Task{HasBegun: true}, true, true},
		{"answered by the other", "a0", schedule.Task{HasBegun: true}, false, false},
	} {
		w := newWorld("n1")
		w.offer("n1", "a", 5, false)
		w.join(1, "n1", 1)
		w.Answer(1, w.start(1, 1)[0])
		w.start(1, 1)

		c.brought.Ref = schedule.Ref{Bucket: "n1", Key: c.key}
		lost := w.Join(2, schedule.Worker{Node: "n1", Batch: 1}, []schedule.Task{c.brought})
		if isKept := len(lost) == 0; isKept != c.isKept || isKept != (w.Holds(2) == 1) {
			t.Errorf("%s: got %v lost and %d held, want kept %v", c.name, lost, w.Holds(2), c.isKept)
		}

		revoked := w.Plan().Revoke
		if slices.Contains(revoked, schedule.Lease{Worker: 1, Ref: c.brought.Ref}) != c.isRevoked {
			t.Errorf("%s: got %v revoked, want %v", c.name, revoked, c.isRevoked)
		}
		if held := w.Holds(1) + w.Holds(2); held != w.Open("n1") || w.Queued("n1") != 0 {
			t.Errorf("%s: got %d held and %d queued, want each of %d held once", c.name, held, w.Queued("n1"), w.Open("n1"))
		}
	}
}
