package schedule_test

import (
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/jobs/schedule"
)

func patientSimulation(threads int, maxOutage time.Duration) *simulation {
	s := newSimulation()
	s.offer("n1", "good", 60, false)
	for s.threads < threads {
		s.threads++
		s.Join(schedule.WorkerID(s.threads), schedule.Worker{Node: "n1", Process: "a", Batch: 1, MaxOutage: maxOutage}, nil)
	}
	return s
}

func TestMaxOutageCoversALongOutageAlsoAtTheStart(t *testing.T) {
	for _, threads := range []int{1, 8} {
		for _, successes := range []int{0, 10} {
			s := patientSimulation(threads, time.Hour)
			s.failFrom(successes, 5*time.Minute)
			s.run(t)
			s.want(t, 60, 0, 0)
		}
	}
}

func TestMaxOutageStopsTheProcessWhenItIsOver(t *testing.T) {
	s := patientSimulation(2, 5*time.Minute)
	s.failFrom(0, forever)

	took := s.run(t)
	s.want(t, 0, 0, 2)
	if took < 5*time.Minute || took > 6*time.Minute || !strings.Contains(s.stopped[1], "for 5m0s") {
		t.Errorf("got %q after %v, want a stop after 5 minutes", s.stopped[1], took)
	}
}

func TestMaxOutageIncludesTheTimeOfRefusals(t *testing.T) {
	s := patientSimulation(1, time.Hour)
	for began := s.now; len(s.stopped) == 0; s.sleep(time.Second) {
		if len(s.holds[1]) > 0 {
			s.Fail(1, s.start(1, 1)[0], schedule.Cause{Message: "refused", OutageMS: time.Hour.Milliseconds()})
		}
		if s.now.Sub(began) > time.Minute {
			t.Fatal("got no stop within a minute, after an hour of refusals")
		}
	}
}

// No process sees MaxStreak failures, and some see too few for a doubt of their own.
func TestOutageNearTheEndFailsNoObjectOfSeveralProcesses(t *testing.T) {
	for _, processes := range []int{2, 3, 8} {
		for _, threads := range []int{1, 4} {
			for left := schedule.MaxStreak; left < 3*schedule.MaxStreak; left += 7 {
				s := newSimulation()
				s.offer("n1", "good", 100, false)
				for i := range processes {
					s.startProcess(string(rune('a'+i)), threads)
				}
				s.run(t)

				s.offer("n1", "later", left, false)
				s.failFrom(100, time.Minute)
				s.run(t)
				s.want(t, 100+left, 0, 0)
			}
		}
	}
}

func TestOutageIsNotSuspectedOfTheLastFewBadObjects(t *testing.T) {
	s := newSimulation()
	s.offer("n1", "good", 100, false)
	for _, name := range []string{"a", "b", "c"} {
		s.startProcess(name, 1)
	}
	s.run(t)

	s.offer("n1", "bad", schedule.MaxStreak-1, false)
	s.run(t)
	s.want(t, 100, schedule.MaxStreak-1, 0)
}
