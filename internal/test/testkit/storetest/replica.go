package storetest

import (
	"bytes"
	"context"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Replica is one agent's copy of a Store. It gets each command at once, unless it is cut off.
type Replica struct {
	*state.State
	leader  *Store
	cutOff  bool          // guarded by leader.mu
	missing []state.Entry // guarded by leader.mu: the entries that it has not applied yet
}

// Replicate returns a new Replica with the current state.
func (s *Store) Replicate(t testing.TB) *Replica {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()

	var snapshot bytes.Buffer
	if _, err := s.Snapshot().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}

	r := &Replica{State: state.New(), leader: s}
	if err := r.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	s.replicas = append(s.replicas, r)

	return r
}

func (r *Replica) followLocked() {
	if r.cutOff {
		return
	}

	for _, entry := range r.missing {
		r.Apply(entry.Index, entry.Envelope)
	}
	r.missing = nil
}

// Cut disconnects the replica, or reconnects it and applies what it has missed.
func (r *Replica) Cut(off bool) {
	r.leader.mu.Lock()
	defer r.leader.mu.Unlock()
	r.cutOff = off
	r.followLocked()
}

// Propose forwards a command to the Store. It fails if the replica is cut off, or ctx has ended.
func (r *Replica) Propose(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error) {
	if err := r.CatchUp(ctx); err != nil {
		return state.Result{}, err
	}
	if err := ctx.Err(); err != nil {
		return state.Result{}, err
	}

	return r.leader.Propose(ctx, id, cmd)
}

// CatchUp returns ErrNoLeader while the replica is cut off.
func (r *Replica) CatchUp(context.Context) error {
	r.leader.mu.Lock()
	defer r.leader.mu.Unlock()
	if r.cutOff {
		return wire.Errorf(wire.CodeNoLeader, "this agent is cut off")
	}

	return nil
}
