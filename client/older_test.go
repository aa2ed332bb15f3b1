package client_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestOlderAgentIsRefusedUntilItsUpgrade(t *testing.T) {
	t.Parallel()
	for name, unready := range map[string]http.HandlerFunc{"ready": nil, "starting": refuse(wire.CodeUnavailable, 1)} {
		t.Run(name, func(t *testing.T) {
			agent := newFakeAgent(t, ok([]wire.Cluster{}))
			agent.unready = unready
			agent.isOlder.Store(true)
			c := newClient(t, client.Config{}, agent)

			_, listErr := c.Clusters(t.Context())
			request, _ := http.NewRequestWithContext(t.Context(), http.MethodDelete, "http://agent/v1/framedbs/a/objects/k", nil)
			_, streamErr := c.Transport().RoundTrip(request)
			for _, err := range []error{listErr, streamErr} {
				if !errors.Is(err, wire.ErrConflict) || !strings.Contains(err.Error(), "upgrade the agents before the programs") {
					t.Errorf("got %v, want a conflict with the remedy", err)
				}
			}
			if calls := agent.got(); len(calls) > 0 {
				t.Errorf("the older agent got %v, want no call", calls)
			}

			if _, err := c.Status(t.Context()); err != nil {
				t.Errorf("the status of the older agent: %v", err)
			}

			agent.isOlder.Store(false)
			if _, err := c.Clusters(t.Context()); err != nil {
				t.Errorf("after the upgrade: %v", err)
			}
		})
	}
}

func TestOlderAgentIsPassedOverForACurrentOne(t *testing.T) {
	t.Parallel()
	older, current := newFakeAgent(t, ok([]wire.Cluster{})), newFakeAgent(t, ok([]wire.Cluster{}))
	older.isOlder.Store(true)
	current.status.Node = "node2"

	_, err := newClient(t, client.Config{}, older, current).Clusters(t.Context())
	if err != nil || len(older.got()) > 0 {
		t.Errorf("got %v, and the calls %v at the older agent; want neither", err, older.got())
	}
}

func TestOlderAgentIsRefusedWithoutRetries(t *testing.T) {
	t.Parallel()
	agent := newFakeAgent(t, ok([]wire.Cluster{}))
	agent.isOlder.Store(true)
	c := newClient(t, client.Config{RetryFor: time.Hour}, agent)

	ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
	defer cancel()

	_, listErr := c.Clusters(ctx)
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://agent/v1/framedbs/a/objects/k", nil)
	_, streamErr := c.Transport().RoundTrip(request)
	var watchErr error
	for _, watchErr = range c.Watch(ctx, 0) {
		break
	}

	for _, err := range []error{listErr, streamErr, watchErr} {
		if !errors.Is(err, wire.ErrConflict) || ctx.Err() != nil {
			t.Errorf("got %v, and %v from the context; want a conflict before that ends", err, ctx.Err())
		}
	}
}

func TestOlderAgentStillGivesItsFindings(t *testing.T) {
	t.Parallel()
	agent := newFakeAgent(t, ok([]wire.Finding{{What: "a disk is full"}}))
	agent.isOlder.Store(true)

	if got, err := newClient(t, client.Config{}, agent).Findings(t.Context()); err != nil || len(got) != 1 {
		t.Errorf("got %v and %v, want the agent's finding", got, err)
	}
}
