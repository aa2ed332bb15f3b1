package schedule_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

const (
	// A simulation advances by tick. A failure takes that long, and a success up to 20 times as long.
	tick    = 50 * time.Millisecond
	forever = time.Hour
)

// simulation runs threads in simulated time. They ignore recalls, as the quickest ones do.
type simulation struct {
	*world
	threads int
	// fails decides for a call that begins. Keys with "bad" in them always fail.
	fails func(id schedule.WorkerID) bool

	calls          map[schedule.WorkerID]call
	failed, passed int
	successes      map[objects.Key]int
}

type call struct {
	ref     schedule.Ref
	ends    time.Time
	isError bool
}

func newSimulation() *simulation {
	return &simulation{
		world: newWorld("n1"), fails: func(schedule.WorkerID) bool { return false },
		calls: map[schedule.WorkerID]call{}, successes: map[objects.Key]int{},
	}
}

func (s *simulation) startProcess(name string, threads int) {
	for range threads {
		s.threads++
		s.Join(schedule.WorkerID(s.threads), schedule.Worker{Node: "n1", Process: name, Batch: 1}, nil)
	}
}

// run returns how long it has taken until nothing was left, or all workers were stopped.
func (s *simulation) run(t *testing.T) time.Duration {
	began := s.now
	for s.Open("n1") > 0 && len(s.stopped) < s.threads {
		if s.now.Sub(began) > forever {
			t.Fatalf("got %d open objects after %v", s.Open("n1"), forever)
		}

		s.sleep(tick)
		for id := range schedule.WorkerID(s.threads) {
			s.advance(id + 1)
		}
	}
	return s.now.Sub(began)
}

func (s *simulation) advance(id schedule.WorkerID) {
	if c, isBusy := s.calls[id]; isBusy && s.now.Before(c.ends) {
		return
	} else if isBusy {
		s.finish(id, c)
	}
	if len(s.holds[id]) == 0 {
		return
	}

	c := call{ref: s.start(id, 1)[0]}
	c.isError = s.fails(id) || strings.Contains(string(c.ref.Key), "bad")
	if !c.isError {
		c.ends = s.now.Add(tick * time.Duration(1+(s.passed+int(id))*7%20))
	}
	s.calls[id] = c
}

func (s *simulation) finish(id schedule.WorkerID, c call) {
	delete(s.calls, id)
	if c.isError {
		s.failed++
		s.Fail(id, c.ref, schedule.Cause{Message: "no", Traceback: "line 1"})
	} else {
		s.passed++
		s.successes[c.ref.Key]++
		s.Answer(id, c.ref)
		s.Stored(id, c.ref)
	}
	s.settle()
}

// failFrom lets all calls fail for a while, once so many have succeeded.
func (s *simulation) failFrom(successes int, length time.Duration) {
	var until time.Time
	s.fails = func(schedule.WorkerID) bool {
		if s.passed >= successes && until.IsZero() {
			until = s.now.Add(length)
		}
		return s.now.Before(until)
	}
}

func (s *simulation) want(t *testing.T, done, failed, stopped int) {
	t.Helper()
	if len(s.successes) != done || s.passed != done || s.count(schedule.Failed) != failed || len(s.stopped) != stopped {
		t.Errorf("got %d done in %d calls, %d failed and %d workers stopped, want %d, %d and %d",
			len(s.successes), s.passed, s.count(schedule.Failed), len(s.stopped), done, failed, stopped)
	}
}

func TestOutageFailsNoObject(t *testing.T) {
	for _, c := range []struct{ processes, threads int }{{1, 1}, {4, 1}, {1, 4}, {1, 50}, {3, 8}} {
		for _, length := range []time.Duration{2 * time.Second, time.Minute} {
			s := newSimulation()
			s.offer("n1", "good", 300, false)
			for i := range c.processes {
				s.startProcess(string(rune('a'+i)), c.threads)
			}

			s.failFrom(150, length)
			s.run(t)
			s.want(t, 300, 0, 0)
			if s.failed == 0 || s.failed > 25*s.threads {
				t.Errorf("%+v, %v: got %d wasted calls, want some, and at most 25 for each thread", c, length, s.failed)
			}
		}
	}
}

func TestBrokenWorkerStopsAndFailsNoObject(t *testing.T) {
	for _, threads := range []int{1, 50} {
		s := newSimulation()
		s.offer("n1", "good", 1000, false)
		s.startProcess("a", threads)
		s.failFrom(10, forever)

		took := s.run(t)
		s.want(t, s.passed, 0, threads)
		if took > 3*time.Minute || s.failed > 25*threads || s.count(schedule.Provisional) == 0 {
			t.Errorf("%d threads: got a stop after %v and %d calls, want one within 3 minutes", threads, took, s.failed)
		}
	}
}

// The shorter job ends while the broken workers are still doubted.
func TestBrokenWorkersCostTheHealthyOneNoObject(t *testing.T) {
	for count, stopped := range map[int]int{1000: 3, 60: 0} {
		s := newSimulation()
		s.offer("n1", "good", count, false)
		for _, name := range []string{"a", "b", "c", "d"} {
			s.startProcess(name, 1)
		}

		s.fails = func(id schedule.WorkerID) bool { return id > 1 && s.passed > 20 }
		s.run(t)
		s.want(t, count-s.count(schedule.Provisional), 0, stopped) // a later pass offers those again
	}
}

func TestStretchOfBadObjectsIsNamed(t *testing.T) {
	for _, c := range []struct{ threads, bad, after int }{{1, 500, 250}, {1, 500, 5}, {50, 500, 250}, {1, 8, 0}} {
		s := newSimulation()
		s.offer("n1", "good", 250, false)
		s.offer("n1", "bad", c.bad, false)
		s.offer("n1", "later", c.after, false)
		s.startProcess("a", c.threads)

		s.run(t)
		s.want(t, 250+c.after, c.bad, 0)
		if s.failed > 6*c.bad {
			t.Errorf("%+v: got %d failed calls, want at most 6 for each bad object", c, s.failed)
		}
	}
}

func TestFewBadObjectsCostTheOthersNothing(t *testing.T) {
	var took []time.Duration
	for _, bad := range []int{0, 6} {
		s := newSimulation()
		s.offer("n1", "good", 50, false)
		s.offer("n1", "bad", bad, false)
		s.offer("n1", "later", 50, false)
		s.startProcess("a", 1)

		took = append(took, s.run(t)-tick*time.Duration(s.failed))
		s.want(t, 100, bad, 0)
	}

	if took[1] > took[0] {
		t.Errorf("got %v without bad objects, and %v with them apart from their calls", took[0], took[1])
	}
}

func TestAttemptsRestIfNothingElseIsLeft(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "good", 1, false)
	w.offer("n1", "bad", 1, false)
	w.join(1, "n1", 1)

	var seconds []int
	for second := range 10 {
		if slices.Contains(w.drain(1), "bad0") {
			seconds = append(seconds, second)
		}
		w.sleep(time.Second)
	}
	if !slices.Equal(seconds, []int{0, 1, 5}) || w.count(schedule.Failed) != 1 {
		t.Errorf("got attempts after %v seconds and %d failures, want 0, 1 and 5, and one", seconds, w.count(schedule.Failed))
	}
}

// A broken worker has left these objects, and the next one breaks too.
func TestUnprovenFailuresStillRevealABrokenWorker(t *testing.T) {
	s := newSimulation()
	for i := range 100 {
		s.Offer(schedule.Task{Ref: schedule.Ref{Bucket: "n1", Key: objects.Key(rune('0' + i))}, Retry: true, Unproven: true})
	}
	s.startProcess("a", 1)
	s.failFrom(10, forever)

	s.run(t)
	s.want(t, 10, 0, 1)
}

func TestWaitingResultsLeaveRoomForOthers(t *testing.T) {
	w := newWorld("n1", "n2")
	w.offer("n1", "large", 100, false)
	w.offer("n2", "other", 1, false)
	w.join(1, "n1", 1)

	waiting := 0
	for ; w.holds[1][0].Bucket == "n1"; waiting++ {
		ref := w.start(1, 1)[0]
		w.Answer(1, ref)
		w.Wait(1, ref)
		w.settle()
	}
	if waiting < schedule.MaxWaiting || waiting > schedule.MaxWaiting+4 {
		t.Errorf("got the other bucket's object after %d waiting results, want about %d", waiting, schedule.MaxWaiting)
	}
}

// With 2 % of the calls refused, three attempts would fail one of 125,000 good objects.
func TestPassingCauseGetsFurtherAttempts(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "a", 3, false)
	w.join(1, "n1", 1)

	calls := map[objects.Key]int{}
	for w.Open("n1") > 0 {
		w.sleep(time.Second)
		if len(w.holds[1]) == 0 {
			continue
		}

		ref := w.start(1, 1)[0]
		calls[ref.Key]++
		switch {
		case ref.Key == "a2":
			w.Fail(1, ref, schedule.Cause{Message: "ValueError: bad"})
		case ref.Key == "a1" || calls[ref.Key] == 1:
			w.Fail(1, ref, schedule.Cause{Message: "RateLimitError: request for " + string(ref.Key)})
		default:
			w.Answer(1, ref)
			w.Stored(1, ref)
		}
	}

	if calls["a1"] != schedule.MaxPassingAttempts || calls["a2"] != schedule.MaxAttempts {
		t.Errorf("got the calls %v, want further ones only for the cause that has passed for a0", calls)
	}
}

func TestOutageUsesUpNoAttempt(t *testing.T) {
	w := newWorld("n1")
	w.offer("n1", "a", 30, false)
	w.join(1, "n1", 1)

	calls, afterwards := 0, 0
	for w.Open("n1") > 0 {
		w.sleep(time.Second)
		if len(w.holds[1]) == 0 {
			continue
		}

		ref := w.start(1, 1)[0]
		switch calls++; {
		case calls > 1 && calls <= 1+schedule.MinStreak:
			w.Fail(1, ref, schedule.Cause{Message: "RateLimitError"})
		case ref.Key == "a1":
			afterwards++
			w.Fail(1, ref, schedule.Cause{Message: "ValueError"})
		default:
			w.Answer(1, ref)
			w.Stored(1, ref)
		}
	}

	if afterwards != schedule.MaxAttempts {
		t.Errorf("got %d attempts for the first object of the outage after its end, want %d", afterwards, schedule.MaxAttempts)
	}
}
