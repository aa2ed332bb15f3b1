// Package storetest has the real replicated state with a mutex in place of Raft.
package storetest

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/raftstore/state"
)

// Store stands in for the raftstore.Store of a leader. It applies each command at once, and is safe for
// concurrent use.
type Store struct {
	*state.State
	// Now returns the time of a command. It is constant, unless a test replaces it before the first command.
	Now func() time.Time

	mu       sync.Mutex
	refusal  error           // guarded by mu
	refused  []state.Command // guarded by mu: the types that get the refusal; empty for all
	replicas []*Replica      // guarded by mu
}

// New returns a store without rows. It has this version's feature level, as that of a ready agent has.
func New() *Store {
	s := &Store{State: state.New(), Now: func() time.Time { return time.Unix(1_700_000_000, 0) }}
	if _, err := s.applyLocked("", state.RecordFeatureLevel{Level: int(feature.Latest)}); err != nil {
		panic(err)
	}
	return s
}

// Propose applies a command. It returns the error of [Store.Refuse], or else that of the command.
func (s *Store) Propose(_ context.Context, id wire.RequestID, cmd state.Command) (state.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	hasSameType := func(other state.Command) bool { return other.Type() == cmd.Type() }
	if s.refusal != nil && (len(s.refused) == 0 || slices.ContainsFunc(s.refused, hasSameType)) {
		return state.Result{}, s.refusal
	}

	return s.applyLocked(id, cmd)
}

// Must applies commands that have to succeed, and returns the result of the last one. It ignores [Store.Refuse].
func (s *Store) Must(t testing.TB, commands ...state.Command) (last state.Result) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, cmd := range commands {
		result, err := s.applyLocked("", cmd)
		if err != nil {
			t.Fatalf("%s: %v", cmd.Type(), err)
		}
		last = result
	}

	return last
}

func (s *Store) applyLocked(id wire.RequestID, cmd state.Command) (state.Result, error) {
	envelope, err := state.Encode(cmd, id, s.Now())
	if err != nil {
		return state.Result{}, err
	}

	entry := state.Entry{Index: s.View().Index() + 1, Envelope: envelope}
	result := s.Apply(entry.Index, entry.Envelope)
	for _, r := range s.replicas {
		r.missing = append(r.missing, entry)
		r.followLocked()
	}

	if result.Err != nil { // a nil *wire.Error must not become an error
		return result, result.Err
	}
	return result, nil
}

// Refuse makes Propose fail with err, as without a leader. If commands are given, only those of the same
// types fail. A nil error ends the refusal.
func (s *Store) Refuse(err error, only ...state.Command) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refusal, s.refused = err, only
}

// CatchUp returns at once, because the view has every command.
func (*Store) CatchUp(context.Context) error { return nil }

// Staleness is always zero.
func (*Store) Staleness() time.Duration { return 0 }

// Deployment returns the same ID for every Store.
func (*Store) Deployment() string { return "ours" }
