package groups

import (
	"context"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/internal/groupstore"
)

// unused returns frames that are not at fault.
var unused = groupstore.Return{Unused: true}

// End acknowledges the frames in ack and requeues those in nack, whose deliveries count. It
// ignores frames that the consumer does not hold. If the consumer uses several clusters and
// one is slow or down, that cluster receives its updates later.
func (c *Consumer) End(ctx context.Context, ack, nack []string) error {
	c.locked(func() {
		c.ackLocked(ack)
		c.returnLocked(nack, groupstore.Return{})
		for _, m := range c.memberships {
			m.failure = nil
		}
		c.flushAllLocked()
	})
	if err := c.awaitUpdates(ctx); err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.memberships {
		if c.hasOneClusterLocked() {
			return m.failure
		}
	}

	return nil
}

// Return is like End for frames that go back to the group as ret says.
func (c *Consumer) Return(ctx context.Context, ids []string, ret groupstore.Return) error {
	c.noteReturns(ids, ret)
	return c.End(ctx, nil, nil)
}

func (c *Consumer) noteReturns(ids []string, ret groupstore.Return) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.returnLocked(ids, ret)
}

// ackLocked forgets the frames and notes the acknowledgements in their memberships.
func (c *Consumer) ackLocked(ids []string) {
	for _, id := range ids {
		c.endLoan(id)
		if h, ok := c.forgetLocked(id); ok {
			h.membership.acks = append(h.membership.acks, h.Mark)
			c.timeLocked(&h)
		}
	}
}

// returnLocked forgets the frames and notes in their memberships that they go back.
func (c *Consumer) returnLocked(ids []string, ret groupstore.Return) {
	for _, id := range ids {
		c.endLoan(id)
	}
	if slices.Contains(ids, wire.AllFrames) { // the program may still read them, so their loans stay
		c.releaseUnsentLocked()
		ids = slices.Collect(maps.Keys(c.held))
	}
	for _, id := range ids {
		if h, ok := c.forgetLocked(id); ok {
			h.membership.returns[h.Mark] = ret
			c.releaseLateLocked(h.membership) // they would overtake this frame
		}
	}
}

func (c *Consumer) forgetLocked(id string) (heldFrame, bool) {
	h, ok := c.held[id]
	delete(c.held, id)
	delete(c.claimed, id)
	if h.unsent {
		c.pruneFetchedLocked()
	}
	return h, ok
}

// hasUpdatesLocked reports whether the program has finished frames of which the cluster does not know.
func (m *membership) hasUpdatesLocked() bool {
	return len(m.acks)+len(m.returns)+len(m.forwards) > 0
}

// reconcileLocked sends a membership's updates. The caller holds m.calls too. Updates that are noted
// during the calls stay for the next time.
func (c *Consumer) reconcileLocked(ctx context.Context, m *membership) error {
	if err := c.sendForwardsLocked(ctx, m); err != nil {
		return err
	}
	if m.uncertain {
		m.credit.revokeLocked()
	}

	sent := c.updatesLocked(m)
	m.uncertain = false
	if err := c.unlocked(func() error { return sent.send(ctx, m.cluster, c.self) }); err != nil {
		m.uncertain = true
		return err
	}

	m.acks = slices.Delete(m.acks, 0, len(sent.acks))
	for _, marks := range sent.returns {
		for _, mark := range marks {
			delete(m.returns, mark)
		}
	}
	if m.credit.revoked == sent.revoked {
		m.credit.revoked = 0
	}

	return nil
}

// updates is what a cluster has yet to learn about a consumer's frames. It may be sent
// repeatedly, as long as the consumer takes no frames in between.
type updates struct {
	acks    []groupstore.Mark
	returns map[groupstore.Return][]groupstore.Mark
	// With uncertain, Redis may assign frames to the consumer that it does not hold. All that are
	// not in held go back.
	uncertain bool
	held      []groupstore.Mark
	// With revoke, Redis may have a credit. A frame that it delivered against revoked goes back.
	revoke  bool
	revoked groupstore.Credit
}

func (c *Consumer) updatesLocked(m *membership) updates {
	// The frames of an expired membership were forgotten, but they are at fault.
	u := updates{acks: slices.Clone(m.acks), returns: map[groupstore.Return][]groupstore.Mark{}, uncertain: m.uncertain && !m.expired}
	u.revoked, u.revoke = m.credit.revoked, m.credit.revoked != 0 || m.uncertain && m.credit.last > 0
	for mark, ret := range m.returns {
		u.returns[ret] = append(u.returns[ret], mark)
	}
	if !u.uncertain {
		return u
	}
	for _, h := range c.held {
		if h.membership == m {
			u.held = append(u.held, h.Mark)
		}
	}
	return u
}

func (u updates) send(ctx context.Context, to *frames.Cluster, me groupstore.Consumer) error {
	if u.revoke { // first, so that no frame is pushed between the steps
		if err := clusterpool.Groups(to).RevokeCredit(ctx, me, u.revoked); err != nil {
			return err
		}
	}
	if len(u.acks) > 0 {
		if _, err := clusterpool.Groups(to).EndFrames(ctx, me, groupstore.Acknowledged, u.acks); err != nil {
			return err
		}
	}
	for ret, marks := range u.returns {
		if _, err := clusterpool.Groups(to).ReturnFrames(ctx, me, marks, ret); err != nil {
			return err
		}
	}
	if !u.uncertain {
		return nil
	}
	_, err := clusterpool.Groups(to).ReturnUnknown(ctx, me, u.held)
	return err
}
