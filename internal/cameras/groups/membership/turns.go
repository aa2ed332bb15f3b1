package membership

import (
	"errors"
	"math"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// This file decides which cluster a request asks, and what its failures mean.

// markDue notes that the cluster may have frames. It needs no lock.
func (s *machine) markDue() {
	s.due.Store(true)
	task.Signal(s.set.cfg.Ready)
}

// BeginTake forgets the results of earlier requests. An expired consumer rejoins its group.
func (all Locked) BeginTake() {
	if all.set.overdue.Swap(false) {
		all.Redescribe()
	}

	for _, m := range all.list {
		s := m.state
		s.failure, s.exhausted = nil, false
		if s.isFetching() {
			s.fetch.Last = false // it belongs to an earlier Take
		}
		// The call to an only cluster also carries the acknowledgements, and leaves a credit.
		if len(all.list) == 1 || !s.askAt.IsZero() || s.isFetching() {
			s.due.Store(true)
		}
	}
}

// NextDue returns the membership that may have frames and was asked longest ago, or nil.
func (all Locked) NextDue(now time.Time) (next *Membership) {
	for _, m := range all.list {
		s := m.state
		if s.isFetching() || s.exhausted || s.mustLeave() || !s.mayCall() {
			continue
		}
		if s.credit.isOut() && len(all.list) > 1 { // the credit must end, whatever the others have
			return m
		}

		isRetryDue := !s.askAt.IsZero() && !now.Before(s.askAt)
		isDue := s.due.Load() || isRetryDue || all.set.cfg.Host.HasPassed(m.cluster)
		if isDue && (next == nil || s.asked.Before(next.state.asked)) {
			next = m
		}
	}

	return next
}

// Ask makes the loop of a membership from NextDue fetch frames.
func (all Locked) Ask(m *Membership, f *Fetch, now time.Time) { m.state.startFetch(f, now) }

// Sweep makes all clusters due.
func (all Locked) Sweep() {
	for _, m := range all.list {
		m.state.due.Store(true)
	}
}

// Reconsider lets a Take ask again the clusters that had no frame and have signaled one since.
// It reports whether there are any.
func (all Locked) Reconsider() (found bool) {
	for _, m := range all.list {
		if s := m.state; s.exhausted && s.failure == nil && s.due.Load() {
			s.exhausted, found = false, true
		}
	}

	return found
}

// NextRetry returns when a cluster must be asked without a notification, or the zero time.
func (all Locked) NextRetry(now time.Time) (at time.Time) {
	for _, m := range all.list {
		if m.state.askAt.After(now) {
			at = timing.Earliest(at, m.state.askAt)
		}
	}

	return at
}

// credited returns the machine that has a credit out, or nil.
func (all Locked) credited() *machine {
	for _, m := range all.list {
		if m.state.credit.isOut() {
			return m.state
		}
	}

	return nil
}

// WithdrawCredit starts the fetch that ends a credit, and reports whether it did.
func (all Locked) WithdrawCredit(now time.Time) bool {
	s := all.credited()
	if s == nil || s.isFetching() || !s.mayCall() {
		return false
	}

	s.startFetch(&Fetch{Demand: groupstore.Demand{Most: math.MaxInt32}, Last: true}, now)
	return true
}

// EndTake gives up a credit that a slow cluster has not withdrawn in time.
func (all Locked) EndTake(now time.Time) {
	if s := all.credited(); s != nil {
		s.credit.revoke()
		s.uncertain = true
		s.flush(now)
	}
}

// TakeError returns the error that ends a Take: a refusal, or the failure of all clusters.
func (all Locked) TakeError() (last error) {
	failed := 0
	for _, m := range all.list {
		err := m.state.failure
		if err == nil && (len(all.list) > 1 || errors.Is(m.state.down, wire.ErrConflict)) {
			err = m.state.down
		}
		if errors.Is(err, wire.ErrTooLarge) || errors.Is(err, wire.ErrConflict) {
			return err
		}
		if err != nil {
			failed, last = failed+1, err
		}
	}
	if failed < len(all.list) {
		return nil
	}

	return last
}

// Flush has the updates of all memberships sent.
func (all Locked) Flush(now time.Time) {
	for _, m := range all.list {
		m.state.flush(now)
	}
}

// ClearFailures forgets the failures of earlier requests.
func (all Locked) ClearFailures() {
	for _, m := range all.list {
		m.state.failure = nil
	}
}

// FlushError returns the failure of an only cluster. One of several gets its updates later.
func (all Locked) FlushError() error {
	if len(all.list) != 1 {
		return nil
	}

	return all.list[0].state.failure
}

// Progress is what the loop of a membership has to do for the current request.
type Progress struct {
	Fetching  bool // a fetch is not complete yet
	Calling   bool // the loop has begun its work, or the consumer is leaving
	Exhausted bool // the Take has stopped waiting, and the cluster had no frame
}

// Progress lets a test wait for a membership's loop.
func (all Locked) Progress(m *Membership) Progress {
	isFree := m.calls.TryLock()
	if isFree {
		m.calls.Unlock()
	}

	return Progress{Fetching: m.state.isFetching(), Calling: !isFree, Exhausted: m.state.exhausted}
}
