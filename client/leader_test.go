package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// longCutOff is the staleness of an agent in a split.
const longCutOff = 60_000

// splitDeployment returns a client of the agent own, which names itself in each answer, as other does.
func splitDeployment(t *testing.T) (c *client.Client, own, other *host) {
	n := newNetwork(t)
	hosts := n.addDeployment(addrA, addrB, addrC)
	own, other = hosts[0], hosts[1]
	own.script = []http.HandlerFunc{ok(wire.Cluster{Name: "own"})}
	other.script = []http.HandlerFunc{ok(wire.Cluster{Name: "other"})}
	hosts[2].staleness.Store(longCutOff)

	c = n.client(t, client.Config{}, addrA)
	t.Cleanup(c.Close)
	return c, own, other
}

func wantReadFrom(t *testing.T, c *client.Client, want wire.ClusterName) {
	t.Helper()
	if got, err := c.Cluster(t.Context(), "alpha"); err != nil || got.Name != want {
		t.Fatalf("got an answer from %q, %v; want one from %q", got.Name, err, want)
	}
}

func TestReadsLeaveAnAgentWithoutLeaderUntilItHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, own, other := splitDeployment(t)
		own.index.Store(5)
		other.index.Store(9)
		own.staleness.Store(3000) // an election
		wantReadFrom(t, c, "own")

		own.staleness.Store(longCutOff)
		wantReadFrom(t, c, "other")
		if _, err := c.ReadFrame(t.Context(), "cam", "", "key"); err != nil || len(other.got()) != 1 {
			t.Errorf("got %v, and the other agent %v; want the frame from the own agent", err, other.got())
		}

		own.staleness.Store(0)
		wantReadFrom(t, c, "other")
		own.index.Store(9)
		wantReadFrom(t, c, "own")
	})
}

func TestReadsTakeAbsenceFromTheAgentWithALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, own, other := splitDeployment(t)
		own.staleness.Store(longCutOff)
		own.script = append([]http.HandlerFunc{refuse(wire.CodeNotFound, 0)}, own.script...)
		other.script = append(other.script, refuse(wire.CodeNotFound, 0))

		wantReadFrom(t, c, "other")
		if _, err := c.Cluster(t.Context(), "alpha"); !errors.Is(err, wire.ErrNotFound) {
			t.Errorf("got %v, want ErrNotFound", err)
		}
	})
}

func TestReadsIgnoreAnAgentThatIsFurtherBehindOrRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, own, other := splitDeployment(t)
		other.script = append(other.script, refuse(wire.CodeForbidden, 0))
		own.staleness.Store(longCutOff)
		own.index.Store(9)

		for _, index := range []int64{8, 9} {
			other.index.Store(index)
			wantReadFrom(t, c, "own")
		}
	})
}

func TestReadsStayLocalWhileNoAgentHasALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, own, other := splitDeployment(t)
		own.staleness.Store(longCutOff)
		wantReadFrom(t, c, "other")
		other.staleness.Store(longCutOff)
		wantReadFrom(t, c, "own")

		other.setState(frozen)
		wantReadFrom(t, c, "own")
		for range 20 {
			time.Sleep(time.Second)
			start := time.Now()
			wantReadFrom(t, c, "own")
			expectWithin(t, "a read during a further search", start, 0)
		}

		other.staleness.Store(0)
		other.setState(up)
		time.Sleep(10 * time.Second)
		wantReadFrom(t, c, "other")
	})
}

func TestReadsProbeAnAgentThatRefusesTheTokenOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, own, other := splitDeployment(t)
		own.staleness.Store(longCutOff)
		var probes atomic.Int64
		other.session = func(w http.ResponseWriter, _ *http.Request) {
			probes.Add(1)
			w.WriteHeader(http.StatusUnauthorized)
		}

		for range 3 {
			wantReadFrom(t, c, "own")
			synctest.Wait()
		}
		if got := probes.Load(); got != 1 {
			t.Errorf("got %d probes, want 1", got)
		}
	})
}

func TestConsistentReadFindsTheLeaderAndKeepsTheAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, own, other := splitDeployment(t)
		own.script = []http.HandlerFunc{refuse(wire.CodeNoLeader, 1)}
		own.staleness.Store(longCutOff)

		_, err := c.Cluster(client.WithConsistentReads(t.Context()), "alpha")
		if got := other.got(); err != nil || len(got) != 1 || got[0].uri != "/v1/clusters/alpha?consistent=true" {
			t.Errorf("got %v and the calls %v, want one consistent read", err, got)
		}
		if addr, _ := c.Addr(t.Context()); addr != "http://"+addrA {
			t.Errorf("got the agent %s, want %s", addr, addrA)
		}
	})
}

// eventAt is the script of a stream with one event.
func eventAt(index int) []http.HandlerFunc {
	return []http.HandlerFunc{func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "event: put\ndata: {\"index\":%d}\n\nid: %[1]d\nevent: index\ndata: {}\n\n", index)
		w.(http.Flusher).Flush()
		hang(w, r)
	}}
}

func TestWatchLeavesAnAgentWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, own, other := splitDeployment(t)
		own.script, other.script = eventAt(5), eventAt(9)
		split := time.Now().Add(9 * time.Second)
		time.AfterFunc(time.Until(split), func() { own.staleness.Store(longCutOff) })

		ctx, cancel := context.WithDeadline(t.Context(), split.Add(5*time.Second))
		defer cancel()
		for event, err := range c.Watch(ctx, 1) {
			if err != nil {
				t.Fatalf("got %v, want the other agent's event", err)
			}
			if event.Index == 9 {
				break
			}
		}

		if got := other.got()[0].uri; got != "/v1/events?index=5" || time.Now().Before(split) {
			t.Errorf("got %s, %v after the split; want to resume at 5 after it", got, time.Since(split))
		}
	})
}

func TestWatchReturnsFromAnAgentThatRefusesItsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, own, other := splitDeployment(t)
		own.script, other.script = append(eventAt(5), eventAt(9)...), []http.HandlerFunc{refuse(wire.CodeForbidden, 0)}
		own.staleness.Store(longCutOff)

		for event, err := range c.Watch(t.Context(), 1) {
			if err != nil {
				t.Fatalf("got %v, want the own agent's next event", err)
			}
			if event.Index == 9 {
				break
			}
		}
	})
}

func TestWatchStaysConnectedWhenNoBetterAgentIsLeft(t *testing.T) {
	for name, fault := range map[string]http.HandlerFunc{"it streams on": eventAt(9)[0], "it fails": refuse(wire.CodeInternal, 0)} {
		synctest.Test(t, func(t *testing.T) {
			c, own, other := splitDeployment(t)
			own.script = eventAt(5)
			own.staleness.Store(longCutOff)
			other.script = []http.HandlerFunc{func(w http.ResponseWriter, r *http.Request) {
				other.staleness.Store(longCutOff)
				fault(w, r)
			}}

			ctx, cancel := context.WithTimeout(t.Context(), 12*time.Second)
			defer cancel()
			for range c.Watch(ctx, 1) {
			}
			if got := other.got(); len(got) != 1 {
				t.Errorf("%s: got the connections %v to an agent that has lost its leader too, want one", name, got)
			}
		})
	}
}
