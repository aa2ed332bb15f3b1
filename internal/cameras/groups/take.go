package groups

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/demand"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/internal/memory/groupstore"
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
	consumer *Consumer
	answer   *Frames
	// until is when the wait ends: after Wait, or Linger after the first frame.
	until       time.Time
	begun       bool // it has made its first step
	interrupted bool // the program has sent another request or is gone
	full        bool // the answer takes no further frame
	swept       bool // all clusters have been made due
	flushed     bool // the updates are on their way
	unconfirmed bool // the answer is complete, but must wait for those updates
	err         error
}

// take lets the memberships' loops fetch frames until the answer is complete. It makes no call itself.
func (c *Consumer) take(ctx context.Context, w Want, interrupt *interruption) (*Frames, error) {
	answer := &Frames{}
	t := &taking{Want: w, consumer: c, answer: answer, until: time.Now().Add(w.Wait), full: w.Frames <= 0}

	timer := time.NewTimer(maxWaiting)
	defer timer.Stop()
	requests, canceled := interrupt.requests, ctx.Done()
	for wakeAt := t.step(); !wakeAt.IsZero(); wakeAt = t.step() {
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

	if t.unconfirmed {
		c.awaitUpdates(c.ctx)
	}
	c.answered = time.Now()
	if t.err != nil && len(answer.List) == 0 {
		return nil, t.err
	}

	return answer, nil
}

// step does all that is possible without waiting, with one round of the memberships' locks. It returns
// when to call it again at the latest, or the zero time if the answer is complete.
func (t *taking) step() time.Time {
	all := t.consumer.memberships.Lock()
	defer all.Unlock()
	if !t.begun {
		t.begin(all)
	}

	now := time.Now()
	wakeAt := t.advance(all, now)
	if wakeAt.IsZero() {
		all.EndTake(now)
		t.unconfirmed = !all.FlushDeadline(now, t.consumer.worked).IsZero()
	}

	return wakeAt
}

func (t *taking) begin(all membership.Locked) {
	c := t.consumer
	t.begun = true
	c.ack(all, t.Done)
	all.BeginTake()
	if !c.answered.IsZero() {
		c.worked = time.Since(c.answered)
	}
}

// advance adds the frames that have arrived to the answer, and asks for further ones. Its result is that of step.
func (t *taking) advance(all membership.Locked, now time.Time) time.Time {
	c := t.consumer
	if c.ctx.Err() != nil {
		t.err = wire.Errorf(wire.CodeUnavailable, "the consumer is closed")
		return time.Time{}
	}

	pausedUntil := t.fill(all, now)
	t.err = cmp.Or(t.err, all.TakeError())
	over := t.full || t.err != nil || t.interrupted || !now.Before(t.until) || c.witness.hasUnsent()
	wantsMore := !t.full && t.err == nil && pausedUntil.IsZero()

	// Clusters are asked one at a time, so that no more frames are fetched than the answer takes. The
	// patience with one that still owes the answer to an update may be over at once.
	patientUntil, fetching := all.FetchDeadline(now, c.worked)
	for patientUntil.IsZero() && t.askNext(all, now, wantsMore, over) {
		patientUntil, fetching = all.FetchDeadline(now, c.worked)
	}
	if !t.flushed {
		t.flushed = true
		all.Flush(now)
	}

	switch {
	case !patientUntil.IsZero() && !t.full:
		return patientUntil
	case !over && wantsMore:
		return timing.Earliest(t.until, all.NextRetry(now))
	case !over:
		return timing.Earliest(t.until, pausedUntil)
	case fetching && wantsMore && len(t.answer.List) == 0 && !t.interrupted:
		if now.Sub(t.until) < c.hub.clusterTimeout && all.Reconsider() {
			return now
		}
		return now.Add(c.hub.patience.Healthy) // no other cluster has a frame, so waiting for the slow one delays none
	}

	return time.Time{}
}

// fill moves fetched frames into the answer, until it is full or none waits. If a pause prevents
// that, it returns its end.
func (t *taking) fill(all membership.Locked, now time.Time) (pausedUntil time.Time) {
	size, wasEmpty := t.answer.bytes(), len(t.answer.List) == 0
	for !t.full {
		pausedUntil = t.consumer.pause(all, now)
		h, m := all.Next()
		if !pausedUntil.IsZero() || m == nil {
			break
		}
		if len(t.answer.List) > 0 && (h.Failures > 0 || t.repeatsSource(m.Cluster().Name(), h.Frame.Source())) {
			t.full = true
			break
		}

		f := all.Send(m, now)
		t.add(&f, &h)
		size += int(f.Length)
		t.full = h.Failures > 0 || len(t.answer.List) >= t.Frames || size >= maxAnswer
	}
	if wasEmpty && len(t.answer.List) > 0 {
		t.until = now.Add(t.Linger)
	}

	return pausedUntil
}

// repeatsSource reports whether a frame would be the second of its source in the batch, with keep_last 1.
// Redis prevents that, but a slow cluster's frame was asked for before the batch began.
func (t *taking) repeatsSource(cluster wire.ClusterName, source wire.SourceID) bool {
	isSame := func(f Frame) bool { return f.Source == source }

	return t.consumer.groupPlan(cluster).KeepLast == 1 && slices.ContainsFunc(t.answer.List, isSame)
}

func (t *taking) add(f *membership.Fetched, h *membership.Held) {
	t.answer.List = append(t.answer.List, Frame{ConsumedFrame: f.ConsumedFrame, Data: f.Data, loan: f.Loan})
	t.answer.releases = append(t.answer.releases, f.Release)

	c := t.consumer
	c.reader.KeepLoan(&f.Frame)
	c.largest = max(c.largest, int(f.Length))
	if isLastDelivery(h) {
		c.exclusive = f.ID
	}
}

// askNext starts the next fetch, if there is a reason for one.
func (t *taking) askNext(all membership.Locked, now time.Time, wantsMore, over bool) bool {
	var next *membership.Membership
	if wantsMore {
		next = all.NextDue(now)
	}

	// A program that does not wait may be ahead of the notification of a frame that it has just written.
	isEmpty := len(t.answer.List) == 0
	if next == nil && wantsMore && t.Wait == 0 && isEmpty && !t.swept {
		t.swept = true
		all.Sweep()
		next = all.NextDue(now)
	}
	if next == nil {
		return over && all.WithdrawCredit(time.Now())
	}

	// A spread group has no owner to push to.
	push := isEmpty && !over && !t.consumer.spec.Spread
	all.Ask(next, &membership.Fetch{Demand: t.demand(), Push: push, Last: over}, time.Now())

	return true
}

// maxAnswer is the size in bytes at which no more frames are added to an answer.
const maxAnswer = 32 << 20

// demand asks for the frames that the answer still has room for.
func (t *taking) demand() groupstore.Demand {
	n := 1 // the frame size is unknown until one has been read
	if largest := t.consumer.largest; largest > 0 {
		n = max(1, (maxAnswer-t.answer.bytes())/largest)
	}

	demand := groupstore.Demand{Frames: min(n, t.Frames-len(t.answer.List)), Most: max(wire.MinHeld, 4*t.Frames)}
	for _, f := range t.answer.List {
		demand.Batch = append(demand.Batch, f.Source)
	}

	return demand
}
