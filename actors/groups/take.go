package groups

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/framedb/framedb/actors/framecache"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/demand"
	"github.com/framedb/framedb/internal/groupstore"
)

// Frames is the result of Take.
type Frames struct {
	List []Frame
	// Ended and AllEnded are as in wire.ConsumeAnswer.
	Ended    []wire.RunEnd
	AllEnded bool

	releases []func()
}

// Frame is a delivered frame. Data is valid until Release, and nil if the frame is in
// shared memory.
type Frame struct {
	wire.ConsumedFrame
	Data []byte
	loan *framecache.Loan // nil unless the frame is in shared memory
}

func (f *Frames) bytes() (n int) {
	for _, frame := range f.List {
		n += int(frame.Length)
	}
	return n
}

func (f *Frames) ids() []string {
	ids := make([]string, len(f.List))
	for i, frame := range f.List {
		ids[i] = frame.ID
	}
	return ids
}

// Release frees the frames' data.
func (f *Frames) Release() {
	for _, release := range f.releases {
		release()
	}
	f.releases = nil
}

// Want holds the parameters of Take.
type Want struct {
	Frames int
	// Wait is how long to wait for the first frame, and Linger how long to wait for more.
	Wait, Linger time.Duration
	// Done lists frames to acknowledge first.
	Done []string
}

// Take returns waiting frames, or none if Wait expires, ctx ends or a run has ended.
// A frame that has failed before is always returned alone.
//
// Errors: ErrTooLarge (the consumer holds too many frames), ErrUnavailable (none of its
// clusters can be reached). Take returns no frames with an error.
func (c *Consumer) Take(ctx context.Context, w Want) (*Frames, error) {
	return c.takeOrInterrupt(ctx, w, &interruption{})
}

func (c *Consumer) takeOrInterrupt(ctx context.Context, w Want, interrupt *interruption) (*Frames, error) {
	c.wake()
	c.witness.passEnds()
	if w.Frames > 0 {
		c.pace.Asked(demand.Request{Frames: w.Frames, Sources: len(c.readSet.Load().targets), Wait: w.Wait}, time.Now())
	}
	all, err := c.take(ctx, w, interrupt)
	if err == nil && len(all.List) > 0 {
		c.pace.Served(time.Now())
		c.hub.metrics.countDeliveries(all.List)
	}
	if err == nil {
		c.witness.addEnds(c.ctx, all)
	}
	return all, err
}

// taking is the state of one Take.
type taking struct {
	Want
	all *Frames
	// until is when the wait ends: after Wait, or Linger after the first frame.
	until       time.Time
	interrupted bool // the program has sent another request or is gone
	full        bool // the answer takes no further frame
	swept       bool // all clusters have been made due
	flushed     bool // the updates are on their way
	err         error
}

// take lets the memberships' loops fetch frames until the answer is complete. It makes no call itself.
func (c *Consumer) take(ctx context.Context, w Want, interrupt *interruption) (*Frames, error) {
	t := &taking{Want: w, all: &Frames{}, until: time.Now().Add(w.Wait), full: w.Frames <= 0}
	c.locked(func() { c.beginLocked(t) })

	timer := time.NewTimer(maxWaiting)
	defer timer.Stop()
	requests, canceled := interrupt.requests, ctx.Done()
	for {
		var wakeAt time.Time
		c.locked(func() { wakeAt = c.advanceLocked(t, time.Now()) })
		if wakeAt.IsZero() {
			break
		}

		timer.Reset(time.Until(wakeAt))
		select {
		case <-c.ready:
		case <-timer.C:
		case <-c.ctx.Done():
		case <-canceled:
			t.interrupted, canceled = true, nil
		case r, more := <-requests:
			interrupt.note(r, more)
			t.interrupted, requests = true, nil
		}
	}

	c.locked(c.endTakeLocked)
	c.awaitUpdates(c.ctx)
	c.answered = time.Now()
	if t.err != nil && len(t.all.List) == 0 {
		return nil, t.err
	}

	return t.all, nil
}

func (c *Consumer) beginLocked(t *taking) {
	c.ackLocked(t.Done)
	c.rejoinLocked()
	if !c.answered.IsZero() {
		c.worked = time.Since(c.answered)
	}

	for _, m := range c.memberships {
		m.failure, m.exhausted = nil, false
		if m.fetch != nil {
			m.fetch.last = false // it belongs to an earlier Take
		}
		// The call to an only cluster also carries the acknowledgements, and leaves a credit.
		if c.hasOneClusterLocked() || !m.askAt.IsZero() || m.fetch != nil {
			m.due.Store(true)
		}
	}
}

// endTakeLocked gives up a credit that a slow cluster has not withdrawn in time.
func (c *Consumer) endTakeLocked() {
	if m := c.creditedLocked(); m != nil {
		m.credit.revokeLocked()
		m.uncertain = true
		c.flushLocked(m)
	}
}

// advanceLocked adds the frames that have arrived to the answer, and asks for further ones. It returns
// when to call it again at the latest, or the zero time if the answer is complete.
func (c *Consumer) advanceLocked(t *taking, now time.Time) time.Time {
	if c.ctx.Err() != nil {
		t.err = wire.Errorf(wire.CodeUnavailable, "the consumer is closed")
		return time.Time{}
	}

	pausedUntil := c.fillLocked(t, now)
	t.err = cmp.Or(t.err, c.takeErrorLocked())
	over := t.full || t.err != nil || t.interrupted || !now.Before(t.until) || c.witness.hasUnsent()
	wantsMore := !t.full && t.err == nil && len(c.fetched) == 0 && pausedUntil.IsZero()

	// Clusters are asked one at a time, so that no more frames are fetched than the answer takes. The
	// patience with one that still owes the answer to an update may be over at once.
	patientUntil, fetching := c.patienceLocked(now, isFetching)
	for patientUntil.IsZero() && c.askNextLocked(t, now, wantsMore, over) {
		patientUntil, fetching = c.patienceLocked(now, isFetching)
	}
	if !t.flushed {
		t.flushed = true
		c.flushAllLocked()
	}

	switch {
	case !patientUntil.IsZero() && !t.full:
		return patientUntil
	case !over && wantsMore:
		return earliest(t.until, c.nextRetryLocked(now))
	case !over:
		return earliest(t.until, pausedUntil)
	case fetching && wantsMore && len(t.all.List) == 0 && !t.interrupted:
		if now.Sub(t.until) < c.hub.clusterTimeout && c.reconsiderLocked() {
			return now
		}
		return now.Add(c.hub.patience.healthy) // no other cluster has a frame, so waiting for the slow one delays none
	}

	return time.Time{}
}

// reconsiderLocked lets a Take ask again the clusters that had no frame and have signaled one since.
// It reports whether there are any.
func (c *Consumer) reconsiderLocked() (found bool) {
	for _, m := range c.memberships {
		if m.exhausted && m.failure == nil && m.due.Load() {
			m.exhausted, found = false, true
		}
	}

	return found
}

// askNextLocked starts the next fetch, if there is a reason for one.
func (c *Consumer) askNextLocked(t *taking, now time.Time, wantsMore, over bool) bool {
	var next *membership
	if wantsMore {
		next = c.nextDueLocked(now)
	}

	// A program that does not wait may be ahead of the notification of a frame that it has just written.
	if next == nil && wantsMore && t.Wait == 0 && len(t.all.List) == 0 && !t.swept {
		t.swept = true
		for _, m := range c.memberships {
			m.due.Store(true)
		}
		next = c.nextDueLocked(now)
	}

	if next != nil {
		// A spread group has no owner to push to.
		push := len(t.all.List) == 0 && !over && !c.spec.Spread
		c.startFetchLocked(next, &fetch{Demand: c.demandOf(t), push: push, last: over})
		return true
	}
	if m := c.creditedLocked(); over && m != nil && m.fetch == nil && c.mayCallLocked(m) {
		c.startFetchLocked(m, &fetch{Demand: groupstore.Demand{Most: math.MaxInt32}, last: true}) // withdraws the credit
		return true
	}

	return false
}

// maxAnswer is the size in bytes at which no more frames are added to an answer.
const maxAnswer = 32 << 20

// demandOf asks for the frames that an answer still has room for.
func (c *Consumer) demandOf(t *taking) groupstore.Demand {
	n := 1 // the frame size is unknown until one has been read
	if c.largest > 0 {
		n = max(1, (maxAnswer-t.all.bytes())/c.largest)
	}

	demand := groupstore.Demand{Frames: min(n, t.Frames-len(t.all.List)), Most: max(wire.MinHeld, 4*t.Frames)}
	for _, f := range t.all.List {
		demand.Batch = append(demand.Batch, f.Source)
	}

	return demand
}

// nextDueLocked returns the membership that may have frames and was asked longest ago, or nil.
func (c *Consumer) nextDueLocked(now time.Time) (next *membership) {
	for _, m := range c.memberships {
		if m.fetch != nil || m.exhausted || m.expired || !c.mayCallLocked(m) {
			continue
		}
		if m.credit.out != 0 && !c.hasOneClusterLocked() { // the credit must end, whatever the others have
			return m
		}

		isRetryDue := !m.askAt.IsZero() && !now.Before(m.askAt)
		isDue := m.due.Load() || isRetryDue || c.witness.hasPassed(m.cluster)
		if isDue && (next == nil || m.asked.Before(next.asked)) {
			next = m
		}
	}

	return next
}

// nextRetryLocked returns when a cluster must be asked without a notification, or the zero time.
func (c *Consumer) nextRetryLocked(now time.Time) (at time.Time) {
	for _, m := range c.memberships {
		if m.askAt.After(now) {
			at = earliest(at, m.askAt)
		}
	}

	return at
}

// takeErrorLocked returns the error that ends a Take: a refusal, or the failure of all clusters.
func (c *Consumer) takeErrorLocked() (last error) {
	failed := 0
	for _, m := range c.memberships {
		err := m.failure
		if err == nil && (!c.hasOneClusterLocked() || errors.Is(m.down, wire.ErrConflict)) {
			err = m.down
		}
		if errors.Is(err, wire.ErrTooLarge) || errors.Is(err, wire.ErrConflict) {
			return err
		}
		if err != nil {
			failed, last = failed+1, err
		}
	}
	if failed < len(c.memberships) {
		return nil
	}

	return last
}

// earliest returns the earlier time. A zero time stands for never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}

	return a
}
