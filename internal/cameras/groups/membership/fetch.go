package membership

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/framedata"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// This file has the decisions about the loop's work, in the order in which loop.go asks for them.

// Fetch is one request to a cluster for frames and their data.
type Fetch struct {
	groupstore.Demand
	Push bool // it may leave a credit if it gets no frame
	Last bool // its Take has stopped waiting

	abandoned bool // its frames go back as unused
}

func (s *machine) startFetch(f *Fetch, now time.Time) {
	s.wakeLoop(now)
	s.fetch = f
	s.asked, s.askAt = now, time.Time{}
	s.due.Store(false)
}

func (s *machine) abandonFetch() {
	if s.fetch != nil {
		s.fetch.abandoned = true
	}
}

// flush has the updates sent.
func (s *machine) flush(now time.Time) {
	if s.mayCall() && s.needsFlush() {
		s.wakeLoop(now)
		s.flushing = true
	}
}

// needsFlush leaves a doubt to the next fetch while a credit is out, because reconciling would
// return a frame whose message is on its way.
func (s *machine) needsFlush() bool {
	return s.hasUpdates() || (s.uncertain && !s.credit.isOut())
}

func (s *machine) isFetching() bool { return s.fetch != nil }
func (s *machine) isFlushing() bool { return s.flushing }
func (s *machine) isBusy() bool     { return s.isFetching() || s.isFlushing() }

func (s *machine) wakeLoop(now time.Time) {
	if !s.isBusy() {
		s.busySince = now
	}
	task.Signal(s.work)
}

// answerLocally returns the result of a fetch that needs no call: Redis has pushed a frame, or the
// fetch is abandoned.
func (s *machine) answerLocally() (taken groupstore.Delivered, isAnswered bool) {
	if d, ok := s.credit.redeem(); ok {
		return groupstore.Delivered{List: []groupstore.Delivery{d}, More: true}, true
	}
	if s.fetch.abandoned {
		s.due.Store(true)
		return taken, true
	}

	return taken, false
}

// deliveryPlan says how a fetch asks Redis.
type deliveryPlan struct {
	demand    groupstore.Demand
	push      bool // the call may leave a credit
	reconcile bool // the updates must be sent first; the call itself carries only acknowledgements
}

func (s *machine) planDelivery() deliveryPlan {
	p := deliveryPlan{demand: s.fetch.Demand, push: s.fetch.Push}
	s.checkMaster()
	if s.uncertain && s.credit.isOut() {
		// Reconciling would return a frame whose message is on its way. That follows next time.
		p.demand.Frames, p.push = 0, false
		s.due.Store(true)
		return p
	}

	p.reconcile = s.uncertain || len(s.returns)+len(s.forwards) > 0
	return p
}

// beginDelivery returns the demand to send. endDelivery must follow.
func (s *machine) beginDelivery(p deliveryPlan, now time.Time) groupstore.Demand {
	p.demand.Done = slices.Clone(s.acks)
	s.credit.renew(&p.demand, p.push && s.set.hasOne(), now) // several clusters could each push a frame

	return p.demand
}

// endDelivery notes the answer to a demand, and returns the error for the consumer.
func (s *machine) endDelivery(sent groupstore.Demand, taken groupstore.Delivered, err error, began time.Time) error {
	if err != nil && sent.Withdraw != 0 {
		s.uncertain = true
	}

	switch {
	case errors.Is(err, wire.ErrNotFound):
		task.Signal(s.changed) // makes Sync rejoin the group
		err = nil
	case err != nil && !errors.Is(err, wire.ErrTooLarge):
		return s.fail(err, began)
	}

	s.acks = slices.Delete(s.acks, 0, len(sent.Done))
	if !taken.Credited {
		s.credit.out = 0
	}

	return err
}

// planNextFetch decides whether the cluster is asked again without a notification.
func (s *machine) planNextFetch(taken groupstore.Delivered, err error, now time.Time) {
	switch {
	case err != nil:
		s.exhausted = s.fetch.Last
		s.due.Store(true)
	case len(taken.List)+taken.Unreadable > 0:
		if taken.More || s.set.hasOne() {
			s.due.Store(true)
		}
	default:
		s.exhausted = s.fetch.Last
		if taken.More { // their sources are paused, or are in the batch already
			s.askAt = now.Add(min(cmp.Or(taken.RetryIn, timing.PollInterval), timing.PollInterval))
		}
	}
}

// endRead queues the frames of got that were read. After an error, all go back as unused.
// restarted lists the sources for which Redis has skipped a frame with the report of a restart.
func (s *machine) endRead(got []groupstore.Delivery, read *framedata.Batch, restarted []wire.SourceID, err error) {
	if err != nil {
		s.exhausted = s.fetch.Last
		for _, d := range got {
			s.giveBack(groupstore.ID(&d))
		}
	}

	// If the frame with the report of a restart is skipped, Redis moves the report to the source's next
	// delivery. So the source's later frames go back, and are fetched again.
	for _, d := range got {
		switch {
		case len(restarted) > 0 && slices.Contains(restarted, d.Frame.Source()):
			s.giveBack(groupstore.ID(&d))
			s.due.Store(true)
		case d.Restarted && !s.held[groupstore.ID(&d)].Unsent:
			restarted = append(restarted, d.Frame.Source())
		}
	}

	s.addFetched(read)
}

func (s *machine) endFetch(err error) { s.fetch, s.failure = nil, err }

func (s *machine) endFlush(err error, began time.Time) error {
	if err != nil {
		s.failure = s.fail(err, began)
		return s.failure
	}

	return nil
}

// endWork follows endFetch or endFlush. It returns the error if the cluster is at fault.
func (s *machine) endWork(err error, began, now time.Time) error {
	if errors.Is(err, wire.ErrTooLarge) { // the cluster is well
		err = nil
	}
	s.busySince = now
	s.noteLatency(now.Sub(began), err)

	// More updates may have been noted during the call.
	s.flushing = s.needsFlush() && (err == nil || s.down == nil)
	if s.flushing {
		task.Signal(s.work)
	}

	return err
}
