package membership

import (
	"iter"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// This file has what a request does with the frames of all memberships.

// Find returns a held frame and its membership, which is nil if the consumer does not hold the frame.
func (all Locked) Find(id string) (Held, *Membership) {
	for _, m := range all.list {
		if h, isHeld := m.state.held[id]; isHeld {
			return h, m
		}
	}

	return Held{}, nil
}

// Frames returns all held frames with their IDs.
func (all Locked) Frames() iter.Seq2[string, Held] {
	return func(yield func(string, Held) bool) {
		for _, m := range all.list {
			for id, h := range m.state.held {
				if !yield(id, h) {
					return
				}
			}
		}
	}
}

// Amend changes what is known about a frame, if the consumer holds it.
func (all Locked) Amend(id string, change func(Held) Held) {
	if h, m := all.Find(id); m != nil {
		m.state.held[id] = change(h)
	}
}

// Next returns the frame that has waited longest for the program, and its membership, which is nil if none waits.
func (all Locked) Next() (h Held, next *Membership) {
	for _, m := range all.list {
		if len(m.state.fetched) > 0 && (next == nil || m.state.fetched[0].arrival < next.state.fetched[0].arrival) {
			next = m
		}
	}
	if next == nil {
		return Held{}, nil
	}

	return next.state.held[next.state.fetched[0].ID], next
}

// Send passes the frame that Next has returned to the program.
func (all Locked) Send(next *Membership, now time.Time) Fetched { return next.state.send(now) }

// Ack forgets a frame and notes its acknowledgement. It reports whether the consumer held the frame.
func (all Locked) Ack(id string, now time.Time) (Held, bool) {
	all.DropClaim(id)
	for _, m := range all.list {
		if h, isHeld := m.state.ack(id, now); isHeld {
			return h, true
		}
	}

	return Held{}, false
}

// Return forgets a frame and notes that it goes back to the group.
func (all Locked) Return(id string, ret groupstore.Return) {
	all.DropClaim(id)
	for _, m := range all.list {
		if m.state.nack(id, ret) {
			return
		}
	}
}

// ReturnAll is Return for all frames that the program has. The others go back as unused.
func (all Locked) ReturnAll(ret groupstore.Return) {
	all.ReleaseUnsent()
	for id := range all.Frames() {
		all.Return(id, ret)
	}
}

// ReleaseUnsent returns all frames that were taken for the program but not sent.
func (all Locked) ReleaseUnsent() {
	for _, m := range all.list {
		m.state.releaseUnsent()
	}
}

// CheckClaim returns ErrUnavailable while a frame may be on a cluster that the consumer has not reached
// since it reconnected.
func (all Locked) CheckClaim(id string, now time.Time) error {
	s := all.set
	if !s.claims.has(id) || s.overdue.Load() || now.Sub(s.began) >= s.cfg.Timeout {
		return nil
	}

	for _, m := range all.list {
		if !m.state.isMember() {
			return wire.Errorf(wire.CodeUnavailable, "cluster %s does not answer", m.cluster.Name())
		}
	}

	return nil
}

// DropClaim notes that the program has finished a frame which it may have from another agent.
func (all Locked) DropClaim(id string) { all.set.claims.drop(id) }
