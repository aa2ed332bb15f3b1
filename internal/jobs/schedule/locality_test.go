package schedule_test

import (
	"testing"

	"github.com/framedb/framedb/internal/jobs/schedule"
)

func TestSurplusOfASlowedWorkerWaitsForItsNode(t *testing.T) {
	w := newWorld("n1", "n2")
	w.offer("n1", "a", 30, false)
	w.offer("n2", "b", 10, false)
	w.Join(1, schedule.Worker{Node: "n1", Batch: 1, Proven: true}, nil)
	w.Join(2, schedule.Worker{Node: "n2", Batch: 1, Proven: true}, nil)
	w.Pace(1, 30)
	w.settle()

	w.start(1, 1)
	w.Pace(1, 0)
	w.settle()
	for _, lease := range w.recalled {
		w.Return(lease.Worker, lease.Ref)
	}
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
