package schedule

import (
	"cmp"
	"slices"
)

// Plan gives out what can be given, and returns all that is to be done since the last call.
func (s *Scheduler) Plan() Plan {
	s.reviewProcesses()
	s.reviewParked()
	s.reviewAllowances()

	hungry := slices.DeleteFunc(slices.Clone(s.workers), func(w *worker) bool { return !w.isHungry() })
	slices.SortStableFunc(hungry, func(a, b *worker) int { return cmp.Compare(a.load(), b.load()) })

	s.sendProbes(hungry)
	hungry = slices.DeleteFunc(hungry, func(w *worker) bool { return w.process.isHeldBack() })

	given := map[*worker][]Task{}
	s.share(hungry, given, s.nextAgain)
	s.share(hungry, given, s.nextOwn)
	s.share(hungry, given, s.nextAgain) // for those whose own queue has just run out
	s.share(hungry, given, s.nextForeign)

	for _, w := range hungry {
		if len(given[w]) > 0 {
			s.plan.Assign = append(s.plan.Assign, Assignment{Worker: w.id, Tasks: given[w]})
		}
	}
	s.recall(hungry)

	plan := s.plan
	s.plan = Plan{}
	return plan
}

// sendProbes gives each doubted process its probe, and recalls what that has fetched ahead.
func (s *Scheduler) sendProbes(hungry []*worker) {
	for _, w := range hungry {
		if t := s.probe(w); t != nil {
			s.lease(w, t)
			s.plan.Assign = append(s.plan.Assign, Assignment{Worker: w.id, Tasks: []Task{t.Task}})
		}
	}

	for _, w := range s.workers {
		if w.process.doubt == nil {
			continue
		}

		for _, t := range w.tasksIn(held) {
			if !t.recalled && t != w.process.doubt.probe {
				t.recalled = true
				s.plan.Recall = append(s.plan.Recall, Lease{Worker: w.id, Ref: t.Ref})
			}
		}
	}
}

// share gives the workers a batch each, in turn, until they are full or next has no more for them.
func (s *Scheduler) share(workers []*worker, given map[*worker][]Task, next func(*worker) *task) {
	for active := slices.Clone(workers); len(active) > 0; {
		active = slices.DeleteFunc(active, func(w *worker) (isServed bool) {
			if w.room() <= 0 {
				return true
			}

			for range max(min(w.batch, w.room()), s.Stretch) {
				if !w.process.mayStart() {
					return true
				}

				t := next(w)
				if t == nil {
					return true
				}

				if !t.hasFailedOn(w.process) {
					w.process.allowance--
				}
				s.buckets[t.Bucket].queued--
				s.lease(w, t)
				given[w] = append(given[w], t.Task)
			}
			return w.room() <= 0
		})
	}
}

func (s *Scheduler) nextAgain(w *worker) *task {
	// A process on trial may hold only a few tasks. If this worker skipped a recalled task, the worker
	// that gave it back would get it again, and this one would stay idle.
	hasOwn := w.process.proven && s.ownQueue(w) != nil
	i := slices.IndexFunc(s.again, func(t *task) bool {
		mayWait := hasOwn && s.isForeignSurplus(w, t)
		return !mayWait && s.mayTry(w, t)
	})
	if i < 0 {
		return nil
	}

	t := s.again[i]
	s.again = slices.Delete(s.again, i, i+1)
	return t
}

// isForeignSurplus reports whether a task lies on another node, and was only recalled. That happens each
// time that a quick worker slows down, and its tasks must not cross the network for that.
func (s *Scheduler) isForeignSurplus(w *worker, t *task) bool {
	node := s.buckets[t.Bucket].node
	return node != "" && node != w.node && t.recalled && t.latest.by == nil
}

// mayTry keeps a task from a process in which it has failed, while another one can try it.
func (s *Scheduler) mayTry(w *worker, t *task) bool {
	b := s.buckets[t.Bucket]
	canTry := func(other *worker) bool {
		isAvailable := !other.stuck && !other.isDraining && !other.process.isHeldBack()
		return isAvailable && !other.avoids(b) && !t.hasFailedOn(other.process)
	}

	return !w.avoids(b) && (!t.hasFailedOn(w.process) || !slices.ContainsFunc(s.workers, canTry))
}

func (s *Scheduler) nextOwn(w *worker) *task {
	if b := s.ownQueue(w); b != nil {
		return b.pop()
	}
	return nil
}

// ownQueue returns a bucket of the worker's node with tasks that no worker has had, or nil.
func (s *Scheduler) ownQueue(w *worker) *bucket {
	for _, b := range s.ordered {
		if b.node == w.node && len(b.fresh) > 0 && !w.avoids(b) {
			return b
		}
	}
	return nil
}

// nextForeign takes from the longest queue, once the worker's own node has nothing left.
func (s *Scheduler) nextForeign(w *worker) *task {
	if s.expectsOwn(w) {
		return nil
	}

	var longest *bucket
	for _, b := range s.ordered {
		if !w.avoids(b) && (longest == nil || len(b.fresh) > len(longest.fresh)) {
			longest = b
		}
	}

	if longest == nil || len(longest.fresh) == 0 {
		return nil
	}
	return longest.pop()
}

func (s *Scheduler) expectsOwn(w *worker) bool {
	return slices.ContainsFunc(s.ordered, func(b *bucket) bool { return b.node == w.node && b.supplying && !w.avoids(b) })
}

func (b *bucket) pop() *task {
	t := b.fresh[0]
	b.fresh[0] = nil
	b.fresh = b.fresh[1:]
	return t
}

// recall asks busy workers for what they have fetched ahead, a batch for each idle worker. Otherwise
// one worker would keep four long videos while three have none.
func (s *Scheduler) recall(hungry []*worker) {
	// A process that has used up its trial gets none of the objects that its node expects.
	idle := slices.DeleteFunc(hungry, func(w *worker) bool { return w.load() > 0 || (s.expectsOwn(w) && w.process.mayStart()) })
	if len(idle) == 0 {
		return
	}

	wanted := 0
	for _, w := range idle {
		wanted += w.batch
	}

	var spare []*task
	for _, w := range s.workers {
		if len(w.tasksIn(running)) == 0 {
			continue // it is about to start what it has
		}

		for _, t := range w.tasksIn(held) {
			mayTake := func(other *worker) bool {
				return s.mayTry(other, t) && (other.process == w.process || other.process.mayStart())
			}

			if t.recalled {
				wanted--
			} else if slices.ContainsFunc(idle, mayTake) {
				spare = append(spare, t)
			}
		}
	}

	// The newest would have started last.
	slices.SortFunc(spare, func(a, b *task) int { return cmp.Compare(b.order, a.order) })
	if wanted > 0 {
		wanted = max(wanted, min(s.Stretch, len(spare)/2))
	}
	spare = spare[:max(min(wanted, len(spare)), 0)]
	if s.Stretch > 0 {
		slices.Reverse(spare) // so that the next worker gets them in their order
	}

	for _, t := range spare {
		t.recalled = true
		s.plan.Recall = append(s.plan.Recall, Lease{Worker: t.worker.id, Ref: t.Ref})
	}
}
