package schedule_test

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/jobs/schedule"
)

func TestTrialBoundsTheCallsOfABrokenProcess(t *testing.T) {
	for _, threads := range []int{1, 4, 50} {
		s := newSimulation()
		s.offer("n1", "good", 1000, false)
		s.startProcess("a", threads)
		s.failFrom(0, forever)

		s.run(t)
		s.want(t, 0, 0, threads)
		if want := schedule.MaxStreak + schedule.MaxDistant; s.failed != want || !strings.Contains(s.stopped[1], "first 20 objects") {
			t.Errorf("%d threads: got %q after %d calls, want a stop after %d", threads, s.stopped[1], s.failed, want)
		}
	}
}

func TestTrialGivesWholeBatches(t *testing.T) {
	for batch, want := range map[int]int{8: 16, 20: 20, 64: 64} {
		w := newWorld("n1")
		w.offer("n1", "good", 1000, false)
		w.join(1, "n1", batch)
		if got := len(w.holds[1]); got != want {
			t.Errorf("batches of %d: got %d objects before the first success, want %d", batch, got, want)
		}

		w.step(1, false)
		if got := len(w.holds[1]); got != schedule.UsualAhead(batch) {
			t.Errorf("batches of %d: got %d objects after it, want %d", batch, got, schedule.UsualAhead(batch))
		}
	}
}

// In Pascal VOC, the annotations sort before the images.
func TestTrialReachesTheObjectsBehindABadBeginning(t *testing.T) {
	for _, threads := range []int{1, 50} {
		s := newSimulation()
		s.offer("n1", "bad", 200, false)
		s.offer("n1", "good", 200, false)
		s.startProcess("a", threads)

		s.run(t)
		s.want(t, 200, 200, 0)
	}
}

// In YOLO's layout, the labels sort behind the images.
func TestBadInputGetsOneAttemptAndIsNoStreak(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "annotation", 200, false)
	w.offer("n1", "image", 200, false)
	w.offer("n1", "label", 200, false)
	w.join(1, "n1", 1)

	calls := 0
	for ; len(w.holds[1]) > 0; calls++ {
		if strings.HasPrefix(string(w.holds[1][0].Key), "image") {
			w.step(1, false)
			continue
		}

		w.Fail(1, w.start(1, 1)[0], schedule.Cause{Message: "not an image", IsFinal: true, IsBadInput: true})
		w.settle()
	}

	if done := w.Tally("n1").Done; calls != 600 || done != 200 || w.count(schedule.Failed) != 400 || len(w.stopped) != 0 {
		t.Errorf("got %d calls, %d done, %d failed and the stops %v, want 600, 200, 400 and none", calls, done, w.count(schedule.Failed), w.stopped)
	}
}

func TestTrialRecallsNothingThatItCannotGive(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "good", 1000, false)
	w.join(1, "n1", 1)
	w.start(1, 1)

	for id := range schedule.WorkerID(30) {
		w.Join(id+2, schedule.Worker{Node: "n1", Process: "many", Batch: 1}, nil)
	}
	w.settle()

	if len(w.recalled) != 0 {
		t.Errorf("got the recalls %v, want none for threads that may not start another object", w.recalled)
	}
}

func TestTrialSpreadsItsObjectsOverAllThreads(t *testing.T) {
	w := newWorld("n1")
	w.SetSupplying("n1", true)
	w.offer("n1", "good", 1000, false)

	const threads = schedule.MaxStreak
	for id := range schedule.WorkerID(threads) {
		w.Join(id+1, schedule.Worker{Node: "n1", Process: "many", Batch: 1}, nil)
		w.settle()
		if len(w.holds[id+1]) > 0 {
			w.start(id+1, 1)
		}
	}

	for _, lease := range w.recalled {
		w.Return(lease.Worker, lease.Ref)
		w.settle()
	}
	for id := range schedule.WorkerID(threads) {
		if got := w.Holds(id + 1); got != 1 {
			t.Errorf("thread %d: got %d objects, want 1", id+1, got)
		}
	}
}
