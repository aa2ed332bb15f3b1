package groups

import (
	"context"
	"errors"

	"github.com/framedb/framedb/client/frames"
)

// End acknowledges the frames in ack and requeues those in nack. It ignores frames that
// the consumer does not hold. If the consumer uses several clusters and one is down, that
// cluster receives its updates when it recovers.
func (c *Consumer) End(ctx context.Context, ack, nack []string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endLocked(ack, nack)
	return c.flushLocked(ctx)
}

// endLocked forgets the frames and records the pending Redis updates in their seats.
func (c *Consumer) endLocked(ack, nack []string) {
	for _, id := range ack {
		if h, ok := c.forgetLocked(id); ok {
			h.seat.acks = append(h.seat.acks, h.mark)
		}
	}
	for _, id := range nack {
		if h, ok := c.forgetLocked(id); ok {
			h.seat.doubt = true
		}
	}
}

func (c *Consumer) forgetLocked(id string) (holding, bool) {
	c.endLoan(id)
	h, ok := c.held[id]
	delete(c.held, id)
	delete(c.claimed, id)
	return h, ok
}

// flushLocked sends the pending updates to the clusters.
func (c *Consumer) flushLocked(ctx context.Context) error {
	var errs []error
	for _, s := range c.seats {
		if !s.member || len(s.acks) == 0 && !s.doubt || s.down != nil && len(c.seats) > 1 {
			continue
		}
		ctx, cancel := c.boundLocked(ctx)
		if err := c.reconcileLocked(ctx, s); err != nil {
			errs = append(errs, s.failLocked(err))
		}
		cancel()
	}
	if len(c.seats) > 1 {
		return nil
	}
	return errors.Join(errs...)
}

// reconcileLocked sends a seat's acknowledgements. If s.doubt is set, it also requeues the
// frames that Redis assigns to the consumer but the consumer does not hold.
func (c *Consumer) reconcileLocked(ctx context.Context, s *seat) error {
	if len(s.acks) > 0 {
		if _, err := s.to.EndFrames(ctx, c.me, frames.Acknowledged, s.acks); err != nil {
			return err
		}
		s.acks = nil
	}
	if !s.doubt {
		return nil
	}
	var known []frames.Mark
	for _, h := range c.held {
		if h.seat == s {
			known = append(known, h.mark)
		}
	}
	_, err := s.to.ReturnOthers(ctx, c.me, known)
	s.doubt = err != nil
	return err
}
