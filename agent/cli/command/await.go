package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/naming"
)

// ErrNotYet is returned when --wait expires. The agent continues the work.
var ErrNotYet = wire.Errorf(wire.CodeTimeout, "not ready yet; the work continues")

// RowState is the part of a cluster or persistent instance that await needs.
type RowState struct {
	kind    string // "cluster", as in "framedb cluster info"
	key     string
	phase   wire.Phase
	index   uint64
	reached bool // the owner has applied the latest spec
}

func ClusterState(c *wire.Cluster) RowState {
	reached := c.Status.Phase == wire.PhaseReady && c.Status.ObservedGeneration >= c.Generation
	return RowState{"cluster", string(c.Name), c.Status.Phase, c.ModifyIndex, reached}
}

func StorageState(p *wire.PersistentInstance) RowState {
	reached := p.Status.Phase == wire.PhaseReady && p.Status.ObservedGeneration >= p.Generation
	return RowState{naming.Group(p), string(p.ID), p.Status.Phase, p.ModifyIndex, reached}
}

// Await watches a row until it matches its spec, it is removed, or wait expires. It calls
// seen with every state and returns the last one.
//
// Errors: ErrNotYet, ErrConflict (the row was removed meanwhile), or an error from Watch.
func Await[T any](ctx context.Context, c *client.Client, table wire.Table, now T, state func(*T) RowState, wait time.Duration, seen func(*T)) (T, error) {
	seen(&now)
	at := state(&now)
	if at.reached {
		return now, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, wait, ErrNotYet)
	defer cancel()
	for e, err := range c.Watch(ctx, max(at.index, 1)-1, table) {
		switch {
		case errors.Is(context.Cause(ctx), ErrNotYet):
			return now, fmt.Errorf("%s %s is %s: %w; see framedb %s info", at.kind, at.key, at.phase, ErrNotYet, at.kind)
		case err != nil:
			return now, err
		case e.Key != at.key:
			continue
		case e.Op == wire.OpDelete:
			return now, wire.Errorf(wire.CodeConflict, "%s %s was removed meanwhile", at.kind, at.key)
		}
		var next T
		if err := json.Unmarshal(e.After, &next); err != nil {
			return now, fmt.Errorf("reading %s %s: %w", at.kind, at.key, err)
		}
		now = next
		if at = state(&now); at.phase == wire.PhaseRemoving {
			return now, wire.Errorf(wire.CodeConflict, "%s %s is being removed", at.kind, at.key)
		}
		seen(&now)
		if at.reached {
			return now, nil
		}
	}
	return now, ctx.Err()
}

// Follow calls take for each event until ctx ends, which is the normal way to stop it.
func (s *Session) Follow(ctx context.Context, since uint64, tables []wire.Table, take func(wire.Event) error) error {
	for e, err := range s.Client.Watch(ctx, since, tables...) {
		if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := take(e); err != nil {
			return err
		}
	}
	return nil
}
