package raftstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// arbiter grants the founding to the first data directory that claims it.
type arbiter struct {
	holder   atomic.Pointer[string]
	refusals atomic.Int32
}

func (a *arbiter) claim(_ context.Context, dataID string, _ []wire.NodeName) error {
	a.holder.CompareAndSwap(nil, &dataID)
	if holder := a.holder.Load(); holder == nil || *holder != dataID { // a test may just have cleared it
		a.refusals.Add(1)
		return errors.New("claimed")
	}
	return nil
}

func newFleetWithClaims(t *testing.T, expect int, claim func(context.Context, string, []wire.NodeName) error) *fleet {
	f := newFleet(t, expect)
	f.change = func(c *Config) { c.Expect, c.ClaimFounding = expect, claim }
	return f
}

func TestClaimGivesAgentsThatExpectOneASingleCluster(t *testing.T) {
	t.Parallel()
	f := newFleetWithClaims(t, 1, new(arbiter).claim)
	f.startAll("n2", "n3")
	f.ready("n2", "n3")
	f.start("n1")
	f.ready("n1")

	f.write("n1", "a")
	f.check("a")
	f.waitForVoters("n1", "n2", "n3")
}

func TestClaimKeepsWipedAgentsFromFoundingAgain(t *testing.T) {
	t.Parallel()
	for _, expect := range []int{1, 3} {
		t.Run(fmt.Sprint("expect ", expect), func(t *testing.T) {
			t.Parallel()
			var a arbiter
			a.holder.Store(new("a lost directory"))
			f := newFleetWithClaims(t, expect, a.claim)
			f.startAll(names(expect)...)

			f.waitFor("the founder is refused twice", func() bool { return a.refusals.Load() >= 2 })
			if f.store("n1").hasState() {
				t.Fatal("got a cluster, want none without the claim")
			}

			a.holder.Store(nil)
			f.ready(names(expect)...)
		})
	}
}

func TestClaimNamesTheAgentsWithoutData(t *testing.T) {
	t.Parallel()
	f := newFleetWithClaims(t, 1, func(_ context.Context, _ string, asked []wire.NodeName) error {
		if !slices.Equal(asked, []wire.NodeName{"n2", "n3"}) {
			return errors.New("an agent is missing")
		}
		return nil
	})

	f.startAll(names(3)...)
	f.ready(names(3)...)
}

func TestClaimOfALaterAgentMakesItTheFounder(t *testing.T) {
	t.Parallel()
	var a arbiter
	a.holder.Store(new("nobody yet"))
	f := newFleet(t, 3)
	f.change = func(c *Config) {
		c.Expect, c.ClaimFounding = 3, a.claim
		c.HasClaimed = func(_ context.Context, dataID string) bool { return *a.holder.Load() == dataID }
	}
	f.startAll(names(3)...)

	a.holder.Store(new(f.store("n2").DataID()))
	f.ready(names(3)...)
}
