package schedule_test

import "testing"

func TestQuickWorkerGetsItsTasksInStretches(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "a", 500, false)
	w.join(1, "n1", 1)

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
