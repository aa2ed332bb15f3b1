package schedule_test

import (
	"testing"

	"github.com/framedb/framedb/internal/jobs/schedule"
)

func TestQuickWorkerGetsItsTasksInStretches(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "a", 500, false)
	w.Join(1, schedule.Worker{Node: "n1", Batch: 1, Proven: true}, nil)

	wantHeld := func(when string, want int) {
		t.Helper()
		if got := w.Holds(1); got != want {
			t.Errorf("%s: got %d tasks, want %d", when, got, want)
		}
	}

	w.Pace(1, 100)
	w.settle()
	wantHeld("once it is quick", 100)

	for range 25 {
		w.step(1, false)
	}
	wantHeld("after a quarter", 75)
	w.step(1, false)
	wantHeld("after one more", 100)

	w.start(1, 1)
	w.Pace(1, 0)
	w.settle()
	for _, lease := range w.recalled {
		w.Return(lease.Worker, lease.Ref)
	}
	w.settle()
	wantHeld("once it is slow", 4)
}
