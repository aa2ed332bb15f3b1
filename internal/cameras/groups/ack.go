package groups

import (
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// End acknowledges the frames in ack and requeues those in nack, whose deliveries count. It
// ignores frames that the consumer does not hold. If the consumer uses several clusters and
// one is slow or down, that cluster receives its updates later.
func (c *Consumer) End(ctx context.Context, ack, nack []string) error {
	c.locked(func(all membership.Locked) {
		c.ack(all, ack)
		c.nack(all, nack, groupstore.Return{})
		all.ClearFailures()
		all.Flush(time.Now())
	})
	if err := c.awaitUpdates(ctx); err != nil {
		return err
	}

	all := c.memberships.Lock()
	defer all.Unlock()

	return all.FlushError()
}

// Return is like End for frames that go back to the group as ret says.
func (c *Consumer) Return(ctx context.Context, ids []string, ret groupstore.Return) error {
	c.noteReturns(ids, ret)
	return c.End(ctx, nil, nil)
}

func (c *Consumer) noteReturns(ids []string, ret groupstore.Return) {
	c.locked(func(all membership.Locked) { c.nack(all, ids, ret) })
}

// ack forgets the frames and notes the acknowledgements in their memberships.
func (c *Consumer) ack(all membership.Locked, ids []string) {
	now := time.Now()
	for _, id := range ids {
		c.reader.EndLoan(id)
		if h, isHeld := all.Ack(id, now); isHeld {
			c.times.observe(&h, now)
		}
	}
}

// nack forgets the frames and notes in their memberships that they go back.
func (c *Consumer) nack(all membership.Locked, ids []string, ret groupstore.Return) {
	for _, id := range ids {
		c.reader.EndLoan(id)
	}
	if slices.Contains(ids, wire.AllFrames) { // the program may still read them, so their loans stay
		all.ReturnAll(ret)
		return
	}

	for _, id := range ids {
		all.Return(id, ret)
	}
}

// awaitUpdates waits until the clusters have the updates that were flushed. It stops waiting for a slow
// cluster as soon as that would hold up frames.
func (c *Consumer) awaitUpdates(ctx context.Context) error {
	for {
		var wakeAt time.Time
		c.locked(func(all membership.Locked) { wakeAt = all.FlushDeadline(time.Now(), c.worked) })
		if wakeAt.IsZero() {
			return nil
		}

		select {
		case <-c.ready:
		case <-time.After(time.Until(wakeAt)):
		case <-ctx.Done():
			return ctx.Err()
		case <-c.ctx.Done():
			return wire.Errorf(wire.CodeUnavailable, "the consumer is closed")
		}
	}
}
