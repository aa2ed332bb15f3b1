package membership

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// Forwarding is a frame that the program has handed on.
type Forwarding struct {
	groupstore.Forwarding
	Target *wire.Mapping
	Buffer *buffers.Buffer // it is reused only after a success, because a failed call may still read it
}

// BeginForward makes the loop hand a frame on. EndForward must follow.
func (m *Membership) BeginForward(step *Forwarding) {
	m.locked(func() { m.state.beginForward(step, time.Now()) })
}

// EndForward returns the result of a forward for which the request has waited with the result waited.
// After an error, the consumer still holds the frame. Otherwise the frame is handed on, now or later.
func (m *Membership) EndForward(step *Forwarding, id string, h *Held, waited error) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	return m.state.endForward(step, id, h, waited, time.Now())
}

func (s *machine) beginForward(step *Forwarding, now time.Time) {
	s.failure = nil
	s.forwards = append(s.forwards, step)
	s.flush(now)
}

func (s *machine) endForward(step *Forwarding, id string, h *Held, err error, now time.Time) error {
	isUnreachable := errors.Is(s.failure, wire.ErrUnavailable) || errors.Is(s.failure, wire.ErrOutcomeUnknown)
	if err == nil && (s.set.hasOne() || !isUnreachable) {
		err = s.failure
	}
	if err != nil && s.removeForward(step) {
		return err
	}

	s.forget(id)
	s.addTimes(h, now)

	return nil
}

// removeForward reports whether the step was still waiting.
func (s *machine) removeForward(step *Forwarding) bool {
	at := slices.Index(s.forwards, step)
	if at >= 0 {
		s.forwards = slices.Delete(s.forwards, at, at+1)
	}

	return at >= 0
}

// sendForwardsLocked hands on the waiting frames, in order. The caller holds m.calls too.
func (m *Membership) sendForwardsLocked(ctx context.Context) error {
	for len(m.state.forwards) > 0 {
		step := m.state.forwards[0]
		if err := m.unlocked(func() error { return m.sendForward(ctx, step) }); err != nil {
			return err
		}
		m.state.removeForward(step)
		m.set.cfg.Buffers.Put(step.Buffer)
	}

	return nil
}

// sendForward first subscribes the next groups if the cluster's owner has not done so yet. A frame on a
// cluster that its source has left is forwarded there.
func (m *Membership) sendForward(ctx context.Context, step *Forwarding) error {
	v, f := m.set.cfg.View(), step.Forwarding
	f.Former = true
	for _, target := range v.MappingsOf(f.To) { // it may have moved while the step waited
		if target.Cluster == m.cluster.Name() {
			f.Index, f.Former = target.ModifyIndex, false
		}
	}

	var readers groupstore.Plan
	if f.Former {
		readers, f.Index = plan.Readers(v, step.Target, m.cluster.Name())
	}

	err := m.store.Forward(ctx, m.set.cfg.Self, f)
	if errors.Is(err, groupstore.ErrUnplanned) {
		if !f.Former {
			readers = plan.Sources(v, f.To)[m.cluster.Name()]
		}
		if err = m.store.Subscribe(ctx, readers); err == nil {
			err = m.store.Forward(ctx, m.set.cfg.Self, f)
		}
	}
	if errors.Is(err, groupstore.ErrUnplanned) {
		return wire.Errorf(wire.CodeUnavailable, "cluster %s has lost its subscriptions", m.cluster.Name())
	}
	return err
}
