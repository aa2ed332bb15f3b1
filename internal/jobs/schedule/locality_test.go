package schedule_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

// withSurplus has worker 1 on n1, which has just given back most of 30 objects that lie on node.
func withSurplus(node wire.NodeName) *world {
	w := newWorld(node, "n2")
	w.offer(node, "a", 30, false)
	w.Join(1, schedule.Worker{Node: "n1", Batch: 1, Proven: true}, nil)
	w.Pace(1, 30)
	w.settle()

	w.start(1, 1)
	w.Pace(1, 0)
	w.settle()
	for _, lease := range w.recalled {
		w.Return(lease.Worker, lease.Ref)
	}
	w.settle()
	return w
}

func TestSurplusOfASlowedWorkerWaitsForItsNode(t *testing.T) {
	w := withSurplus("n1")
	w.offer("n2", "b", 10, false)
	w.Join(2, schedule.Worker{Node: "n2", Batch: 1, Proven: true}, nil)
	w.settle()

	for i := range 10 {
		if key := w.step(2, false); key[0] != 'b' {
			t.Fatalf("got %s after %d of the node's own ten objects, want those first", key, i)
		}
	}
	if key := w.step(2, false); key != w.recalled[0].Key {
		t.Errorf("got %q once the node has nothing left, want %s, which was given back", key, w.recalled[0].Key)
	}
}

func TestSurplusFillsWhatTheOwnQueueCannot(t *testing.T) {
	w := withSurplus("n1")
	w.offer("n2", "b", 1, false)
	w.Join(2, schedule.Worker{Node: "n2", Batch: 1, Proven: true}, nil)
	w.settle()

	if got, want := w.Holds(2), schedule.UsualAhead(1); got != want {
		t.Errorf("got %d tasks from one plan, want %d", got, want)
	}
}

func TestSurplusGoesFirstOnTrial(t *testing.T) {
	w := withSurplus("n1")
	w.offer("n2", "b", 10, false)
	w.join(2, "n2", 1)

	if key := w.step(2, false); key[0] != 'a' {
		t.Errorf("got %s, want an object that was given back", key)
	}
}

func TestObjectsOfAWorkerThatLeftGoFirst(t *testing.T) {
	w := newWorld("n1", "n2")
	w.offer("n1", "a", 10, false)
	w.offer("n2", "b", 10, false)
	w.join(1, "n1", 1)
	w.Leave(1)
	w.Join(2, schedule.Worker{Node: "n2", Batch: 1, Proven: true}, nil)
	w.settle()

	if key := w.step(2, false); key != "a0" {
		t.Errorf("got %s, want a0", key)
	}
}

func TestStretchOfAnotherNodeDoesNotFollowAnOwnOne(t *testing.T) {
	w := newWorld("n1", "n2")
	w.Stretch = 6
	w.offer("n1", "a", 30, false)
	w.offer("n2", "b", 30, false)
	w.Join(1, schedule.Worker{Node: "n1", Batch: 1, Proven: true}, nil)
	w.settle()

	if got := w.Holds(1); got != w.Stretch {
		t.Errorf("got %d tasks, want one stretch of %d", got, w.Stretch)
	}
}

func TestSurplusGoesFirstOnItsOwnNode(t *testing.T) {
	w := withSurplus("n1")
	w.offer("n1", "b", 10, false)
	w.Join(2, schedule.Worker{Node: "n1", Batch: 1, Proven: true}, nil)
	w.settle()

	if key := w.step(2, false); key != w.recalled[0].Key {
		t.Errorf("got %q, want %s, which was given back", key, w.recalled[0].Key)
	}
}

func TestSurplusWithoutANodeGoesFirst(t *testing.T) {
	w := withSurplus("")
	w.offer("n2", "b", 10, false)
	w.Join(2, schedule.Worker{Node: "n2", Batch: 1, Proven: true}, nil)
	w.settle()

	if key := w.step(2, false); key != w.recalled[0].Key {
		t.Errorf("got %q, want %s, which was given back", key, w.recalled[0].Key)
	}
}

func TestSurplusThatHasFailedGoesFirst(t *testing.T) {
	w := newWorld("n1", "n2")
	w.offer("n1", "a", 3, false)
	w.Join(1, schedule.Worker{Node: "n1", Batch: 1, Proven: true}, nil)
	w.settle()

	// After a success, the only worker gets the failed object again. It is recalled for an idle worker.
	failed := w.step(1, true)
	w.step(1, false)
	w.start(1, 1)
	w.Join(2, schedule.Worker{Node: "n2", Batch: 1, Proven: true}, nil)
	w.settle()

	w.offer("n2", "b", 10, false)
	for _, lease := range w.recalled {
		w.Return(lease.Worker, lease.Ref)
	}
	w.settle()

	if key := w.step(2, false); key != failed {
		t.Errorf("got %q, want %s, which awaits its second attempt", key, failed)
	}
}
