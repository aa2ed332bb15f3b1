package schedule

import (
	"fmt"
	"math"
	"slices"
)

// A process is on trial until its first success. A bug may follow a call that costs money, so the process
// starts few objects. If those all fail, they may be of a sort that sorts first, such as annotations beside
// images. So it gets MaxDistant more, from far away and one at a time, before it is stopped.

// trialSize returns how many objects a worker's process may start on trial. Its batches stay whole.
func (s *Scheduler) trialSize(batch int) int {
	round := max(batch, s.Stretch, 1)
	return max(MaxStreak-MaxStreak%round, round)
}

// hasFailedTrial reports whether the process has failed all of its first objects.
func (p *process) hasFailedTrial() bool {
	return !p.proven && p.doubt == nil && len(p.streak) >= p.trialSize
}

// mayStart reports whether the process may get another object in this Plan.
func (p *process) mayStart() bool { return p.proven || p.allowance > 0 }

// reviewAllowances counts what each process on trial has failed or holds. A further attempt is no further object.
func (s *Scheduler) reviewAllowances() {
	for _, w := range s.workers {
		w.process.allowance = w.process.trialSize - len(w.process.streak)
	}

	for _, w := range s.workers {
		if w.process.proven {
			continue
		}

		for _, t := range w.tasks {
			if !t.hasFailedOn(w.process) {
				w.process.allowance--
			}
		}
	}
}

// reviewTrial stops a process that has failed its trial, unless a further call may still succeed.
func (s *Scheduler) reviewTrial(p *process) {
	mayTryDistant := func(w *worker) bool { return w.process == p && w.room() > 0 && s.nextDistant(w) != nil }
	if s.holdsAny(p) || slices.ContainsFunc(s.workers, mayTryDistant) {
		return
	}

	reason := fmt.Sprintf("the first %d objects have all failed on this worker", len(p.streak)-p.distantFailures())
	if distant := p.distantFailures(); distant > 0 {
		reason += fmt.Sprintf(", and so have %d from elsewhere in the folder", distant)
	}
	s.stop(p, reason)
}

func (p *process) distantFailures() int { return len(p.streak) - p.trialSize }

func (s *Scheduler) holdsAny(p *process) bool {
	return slices.ContainsFunc(s.workers, func(w *worker) bool { return w.process == p && len(w.tasks) > 0 })
}

// nextDistant returns the next object for a worker whose process has failed its trial, or nil if it gets none.
func (s *Scheduler) nextDistant(w *worker) *task {
	p := w.process
	if p.distantFailures() >= MaxDistant {
		return nil
	}

	untried := slices.DeleteFunc(s.queuedTasks(), func(t *task) bool {
		return w.avoids(s.buckets[t.Bucket]) || t.latest.by != nil || t.Retry
	})
	if len(untried) == 0 {
		return nil
	}
	return spread(untried, p.distant)
}

// takeDistant is like nextDistant, if the process has no other object. It takes the task out of its queue.
func (s *Scheduler) takeDistant(w *worker) *task {
	if s.holdsAny(w.process) {
		return nil
	}

	t := s.nextDistant(w)
	if t != nil {
		w.process.distant++
		s.unqueue(t)
	}
	return t
}

// spread returns the task for a probe, which are counted from 0. Bad objects lie together. The golden
// ratio spreads any number of probes evenly, from the far end on.
func spread(tasks []*task, probe int) *task {
	_, distance := math.Modf(float64(probe) * (math.Phi - 1))
	return tasks[len(tasks)-1-int(distance*float64(len(tasks)))]
}
