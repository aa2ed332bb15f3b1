package redismaster

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/reach"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// fakeAgent is a Prober with a fixed answer.
type fakeAgent struct {
	answer error
	probes atomic.Int32
}

func (*fakeAgent) TLS(context.Context, wire.ClusterName) (wire.TLSState, error) {
	return wire.TLSOff, nil
}

func (a *fakeAgent) Probe(context.Context, wire.ClusterName) error {
	a.probes.Add(1)
	return a.answer
}

// absentMembers returns members at an address of this test where nothing listens.
func absentMembers() []wire.Instance {
	return []wire.Instance{{Host: proctest.Loopback(), SentinelPort: 1}}
}

func newProbingClient(t *testing.T, agent *fakeAgent) *Client {
	c := New(Config{Password: redistest.Password, Directory: agent, RetryFor: -1}, "c", absentMembers())
	t.Cleanup(func() { c.Close() })
	return c
}

func wantUnavailable(t *testing.T, c *Client, isNoRoute bool) {
	t.Helper()
	_, _, err := c.Master(t.Context())
	if !errors.Is(err, wire.ErrUnavailable) || errors.Is(err, reach.ErrNoRoute) != isNoRoute {
		t.Fatalf("got %v, want it unavailable, and a missing route: %v", err, isNoRoute)
	}
}

func TestRouteIsNotBlamedIfTheAgentFailsToo(t *testing.T) {
	t.Parallel()
	wantUnavailable(t, newProbingClient(t, &fakeAgent{answer: wire.ErrUnavailable}), false)
}

func TestRouteIsMissingOnlyUntilAMasterWasReached(t *testing.T) {
	t.Parallel()
	agent := &fakeAgent{}
	c := newProbingClient(t, agent)
	wantUnavailable(t, c, true)
	wantUnavailable(t, c, true)

	// Other members are tried at once.
	c.SetMembers(redistest.StartCluster(t, 1).Members("c"))
	testkit.Eventually(t, func() error {
		_, _, err := c.Master(t.Context())
		if errors.Is(err, reach.ErrNoRoute) {
			t.Fatalf("got %v, want the new members tried", err)
		}
		return err
	})

	probes := agent.probes.Load()
	found, _ := c.currentLink()
	c.SetMembers(absentMembers())
	c.drop(found)
	wantUnavailable(t, c, false)

	if got := agent.probes.Load(); probes != 1 || got != 1 {
		t.Errorf("got %d and then %d probes, want 1", probes, got)
	}
}
