package schedule

import (
	"slices"
	"strings"
	"time"
)

// attempt is a call that has failed.
type attempt struct {
	by   *process
	at   uint64 // by Scheduler.clock
	time time.Time
}

// isOpen reports whether the process may still turn out to be at fault.
func (a attempt) isOpen() bool { return a.by.workers > 0 && a.by.goodStart < a.at }

// isKnownBad reports whether the object's failure in an earlier run was its own.
func (t *task) isKnownBad() bool { return t.Retry && !t.Unproven }

// mayBeNews reports whether a failure of the object may say something about its worker.
func (t *task) mayBeNews() bool { return t.latest.by == nil && !t.isKnownBad() }

func (t *task) hasFailedOn(p *process) bool {
	return slices.ContainsFunc(t.attempts, func(a attempt) bool { return a.by == p })
}

// Fail reports that an attempt has failed.
func (s *Scheduler) Fail(id WorkerID, ref Ref, cause Cause) {
	w, t := s.release(id, ref)
	if t == nil {
		return
	}

	// An object that has failed before says nothing about this worker. If that was on a broken one,
	// a worker that has never succeeded must still be able to name it.
	p := w.process
	isNews := t.mayBeNews() && (p.proven || !t.Retry)

	s.clock++
	cause.Node = w.node
	t.latest, t.cause, t.isWitness = attempt{by: p, at: s.clock, time: s.now}, cause, t.isWitness || isNews

	if cause.IsFinal {
		s.write(t, Failed)
		if !p.proven && !cause.IsBadInput && !cause.IsLasting {
			s.noteFailure(p, t, isNews)
		}
		return
	}

	if p.doubt == nil {
		t.attempts = append(t.attempts, t.latest)
	}
	t.phase = parked
	s.parked = append(s.parked, t)
	s.noteFailure(p, t, isNews)
}

// kind returns what precedes the details of a message, such as the type of an exception.
func (c Cause) kind() string {
	kind, _, _ := strings.Cut(c.Message, ":")
	return kind
}

// notePassing follows a result. If the object has failed before, objects with that kind of failure get
// more attempts, which are spread over time.
func (s *Scheduler) notePassing(t *task) {
	const maxKinds = 32

	if kind := t.cause.kind(); t.latest.by != nil && !slices.Contains(s.passing, kind) {
		s.passing = append(s.passing[max(len(s.passing)-maxKinds, 0):], kind)
	}
}

// forgive takes back the attempts that have failed on a process since its last success.
func (s *Scheduler) forgive(p *process) {
	for _, b := range s.ordered {
		for _, t := range b.tasks {
			t.attempts = slices.DeleteFunc(t.attempts, func(a attempt) bool { return a.by == p && a.isOpen() })
		}
	}
}

// reviewParked queues the failed tasks that are due again, and stores the failures that are certain.
func (s *Scheduler) reviewParked() {
	if len(s.parked) == 0 {
		return
	}

	// Untried objects will show whether the function works. Without them, only time can.
	canLearn := s.hasUntried()
	s.parked = slices.DeleteFunc(s.parked, func(t *task) bool {
		mustWait := canLearn && t.isWitness

		mayPass, limit := slices.Contains(s.passing, t.cause.kind()), MaxAttempts
		if mayPass {
			limit = MaxPassingAttempts
		}

		if len(t.attempts) >= limit {
			if mustWait && slices.ContainsFunc(t.attempts, attempt.isOpen) {
				return false
			}
			s.write(t, Failed)
			return true
		}

		hasWorked := s.goodStart > t.latest.at
		isDue := (hasWorked && !mayPass) || ((hasWorked || !mustWait) && t.hasRested(s.now))
		if isDue {
			s.requeue(t)
		}
		return isDue
	})
}

// hasRested reports whether 1 s has passed after the first attempt, or 4 s after a later one.
func (t *task) hasRested(now time.Time) bool {
	if len(t.attempts) == 0 || !t.latest.by.proven {
		return true
	}

	rest := time.Second
	if len(t.attempts) > 1 {
		rest = 4 * time.Second
	}
	return now.Sub(t.latest.time) >= rest
}

// hasUntried reports whether an object that has not failed yet waits for a call, or may be offered soon.
func (s *Scheduler) hasUntried() bool {
	isUntried := func(t *task) bool { return t.latest.by == nil }

	return slices.ContainsFunc(s.ordered, func(b *bucket) bool { return b.supplying || len(b.fresh) > 0 }) ||
		slices.ContainsFunc(s.again, isUntried) ||
		slices.ContainsFunc(s.workers, func(w *worker) bool { return slices.ContainsFunc(w.tasksIn(held), isUntried) })
}
