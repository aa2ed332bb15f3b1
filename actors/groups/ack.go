package groups

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// unused returns frames that are not at fault.
var unused = frames.Return{Unused: true}

// End acknowledges the frames in ack and requeues those in nack, whose deliveries count. It
// ignores frames that the consumer does not hold. If the consumer uses several clusters and
// one is down, that cluster receives its updates when it recovers.
func (c *Consumer) End(ctx context.Context, ack, nack []string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ackLocked(ack)
	c.returnLocked(nack, frames.Return{})
	return c.flushLocked(ctx)
}

// Return is like End for frames that go back to the group as how says.
func (c *Consumer) Return(ctx context.Context, ids []string, how frames.Return) error {
	c.noteReturns(ids, how)
	return c.End(ctx, nil, nil)
}

func (c *Consumer) noteReturns(ids []string, how frames.Return) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.returnLocked(ids, how)
}

// ackLocked forgets the frames and notes the acknowledgements in their seats.
func (c *Consumer) ackLocked(ids []string) {
	for _, id := range ids {
		c.endLoan(id)
		if h, ok := c.forgetLocked(id); ok {
			h.membership.acks = append(h.membership.acks, h.mark)
		}
	}
}

// returnLocked forgets the frames and notes in their seats that they go back.
func (c *Consumer) returnLocked(ids []string, how frames.Return) {
	for _, id := range ids {
		c.endLoan(id)
	}
	if slices.Contains(ids, wire.AllFrames) { // the program may still read them, so their loans stay
		c.releaseLaterLocked()
		ids = slices.Collect(maps.Keys(c.held))
	}
	for _, id := range ids {
		if h, ok := c.forgetLocked(id); ok {
			h.membership.returns[h.mark] = how
		}
	}
}

func (c *Consumer) forgetLocked(id string) (holding, bool) {
	h, ok := c.held[id]
	delete(c.held, id)
	delete(c.claimed, id)
	c.later = slices.DeleteFunc(c.later, func(g delivery) bool { return g.id() == id })
	return h, ok
}

// flushLocked sends the pending updates to the clusters.
func (c *Consumer) flushLocked(ctx context.Context) error {
	var errs []error
	for _, s := range c.memberships {
		if !s.member || len(s.acks)+len(s.returns) == 0 && !s.doubt || s.down != nil && len(c.memberships) > 1 {
			continue
		}
		ctx, cancel := c.boundLocked(ctx)
		if err := c.reconcileLocked(ctx, s); err != nil {
			errs = append(errs, s.failLocked(err))
		}
		cancel()
	}
	if len(c.memberships) > 1 {
		return nil
	}
	return errors.Join(errs...)
}

// reconcileLocked sends a seat's updates.
func (c *Consumer) reconcileLocked(ctx context.Context, s *membership) error {
	if s.doubt {
		s.credit.revokeLocked()
	}
	if err := c.updatesLocked(s).send(ctx, s.to, c.me); err != nil {
		return err
	}
	s.acks, s.doubt, s.credit.revoked = nil, false, 0
	clear(s.returns)
	return nil
}

// updates is what a cluster has yet to learn about a consumer's frames. It may be sent
// repeatedly, as long as the consumer takes no frames in between.
type updates struct {
	acks    []frames.Mark
	returns map[frames.Return][]frames.Mark
	// With doubt, Redis may assign frames to the consumer that it does not hold. All that are
	// not in held go back.
	doubt bool
	held  []frames.Mark
	// With revoke, Redis may have a credit. A frame that it delivered against revoked goes back.
	revoke  bool
	revoked frames.Credit
}

func (c *Consumer) updatesLocked(s *membership) updates {
	// The frames of an expired seat were forgotten, but they are at fault.
	u := updates{acks: slices.Clone(s.acks), returns: map[frames.Return][]frames.Mark{}, doubt: s.doubt && !s.expired}
	u.revoked, u.revoke = s.credit.revoked, s.credit.revoked != 0 || s.doubt && s.credit.last > 0
	for mark, how := range s.returns {
		u.returns[how] = append(u.returns[how], mark)
	}
	if !u.doubt {
		return u
	}
	for _, h := range c.held {
		if h.membership == s {
			u.held = append(u.held, h.mark)
		}
	}
	return u
}

func (u updates) send(ctx context.Context, to *frames.Cluster, me frames.Consumer) error {
	if u.revoke { // first, so that no frame is pushed between the steps
		if err := to.RevokeCredit(ctx, me, u.revoked); err != nil {
			return err
		}
	}
	if len(u.acks) > 0 {
		if _, err := to.EndFrames(ctx, me, frames.Acknowledged, u.acks); err != nil {
			return err
		}
	}
	for how, marks := range u.returns {
		if _, err := to.ReturnFrames(ctx, me, marks, how); err != nil {
			return err
		}
	}
	if !u.doubt {
		return nil
	}
	_, err := to.ReturnUnknown(ctx, me, u.held)
	return err
}
