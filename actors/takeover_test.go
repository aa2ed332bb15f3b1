package actors_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/actors"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

const secondNode = wire.NodeName("node-2")

// twoAgents returns two agents with the same tag. The first gets the first new item.
func twoAgents(t *testing.T) (b1, b2 *fixture, d1, d2 *faultyDriver) {
	t.Helper()
	s, r := newStore(), newFakeGossip()
	d1, d2 = newFaultyDriver(), newFaultyDriver()
	return r.join(t, s, node, d1), r.join(t, s, secondNode, d2), d1, d2
}

// TestOwnerIsAssignedImmediately: no tick has to pass.
func TestOwnerIsAssignedImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, newFaultyDriver()).start()
		synctest.Wait()
		start := time.Now()
		fx.create("alpha", spec(1))
		synctest.Wait()
		if s := fx.store.cluster("alpha").Status; s.Owner != node || s.OwnerEpoch != 1 || s.Reason == "" {
			t.Errorf("a moment later it is %+v, want reported by %s", s, node)
		}
		if elapsed := time.Since(start); elapsed > 0 {
			t.Errorf("that took %v", elapsed)
		}
		fx.stop()
	})
}

// Synchronize waits for an owner, but only up to ownerWait.
func TestSynchronizeWaitsForAnOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, newFaultyDriver())
		fx.gossip.elect(secondNode)
		fx.start()
		fx.create("alpha", spec(1))
		time.AfterFunc(500*time.Millisecond, func() { fx.gossip.elect(node) })
		if err := fx.SynchronizeCluster(t.Context(), "alpha"); err != nil {
			t.Errorf("with a leader after half a second: %v", err)
		}
		fx.gossip.elect(secondNode)
		<-time.After(time.Minute)
		fx.create("beta", spec(1))
		start := time.Now()
		err := fx.SynchronizeCluster(t.Context(), "beta")
		if elapsed := time.Since(start); !errors.Is(err, wire.ErrUnavailable) || elapsed != 2*time.Second {
			t.Errorf("without a leader: %v after %v, want ErrUnavailable after 2 s", err, elapsed)
		}
		fx.stop()
	})
}

// A node-bound cluster is imported only if this node carries its tag.
func TestImportRequiresMatchingTag(t *testing.T) {
	t.Parallel()
	d := newFaultyDriver()
	fx := newFixture(t, d).start()
	other := spec(1)
	other.NodeTag = "elsewhere"
	for name, s := range map[wire.ClusterName]wire.ClusterSpec{"here": spec(1), "there": other} {
		if err := d.Apply(t.Context(), name, s); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := fx.Synchronize(t.Context(), true); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("synchronize: %v, want ErrConflict", err)
	}
	if here, remote := fx.store.cluster("here"), fx.store.cluster("there"); here.Status.Owner != node || remote.Name != "" {
		t.Errorf("imported %+v and %+v", here, remote)
	}
}

// TestOwnersNeverActConcurrently cuts the owner off from the leader: it does not
// know that another takes over, and goes on running.
func TestOwnersNeverActConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b1, b2, d1, d2 := twoAgents(t)
		b1.start()
		b2.start()
		b1.create("alpha", spec(1))
		b1.owned("alpha", node)
		d1.onApply("alpha", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		<-time.After(10 * time.Second) // in the middle of a round

		b1.replica.Cut(true)
		b1.gossip.elect(secondNode)
		b1.gossip.set(node, false)
		cut := time.Now()
		<-time.After(29 * time.Second)
		b1.owned("alpha", node)
		_, last := d1.span("alpha")
		if last.Sub(cut) > 5*time.Second {
			t.Errorf("the former owner acts %v after it was cut off", last.Sub(cut))
		}
		<-time.After(3 * time.Second)
		if s := b1.store.cluster("alpha").Status; s.Owner != secondNode || s.OwnerEpoch != 2 {
			t.Fatalf("after %v it is %+v", time.Since(cut), s)
		}
		if got := d2.observed("alpha"); got > 0 {
			t.Errorf("the new owner acts %v after the former was cut off", time.Since(cut))
		}
		<-time.After(20 * time.Second)
		first, _ := d2.span("alpha")
		if after := first.Sub(cut); after < 45*time.Second || after > 47*time.Second {
			t.Errorf("the new owner begins after %v, want 45 s", after)
		}
		if _, now := d1.span("alpha"); now != last || d1.deployedNames() != "[alpha]" {
			t.Errorf("the former owner acted on what it cannot be certain of: it has %s", d1.deployedNames())
		}

		b1.gossip.set(node, true)
		b1.replica.Cut(false)
		<-time.After(10 * time.Second)
		if d1.deployedNames() != "[]" || d2.deployedNames() != "[alpha]" {
			t.Errorf("the former owner has %s, the new one %s", d1.deployedNames(), d2.deployedNames())
		}
		if s := b1.store.cluster("alpha").Status; s.Owner != secondNode || s.OwnerEpoch != 2 {
			t.Errorf("it went back: %+v", s)
		}
		if left := b1.store.View().LeftoversOn(node); len(left) > 0 {
			t.Errorf("%d leftovers are stored", len(left))
		}
		b1.stop()
		b2.stop()
	})
}

// TestReachableOwnerKeepsItsClusters: gossip is split, as while agents have
// different keys, and the owner is well.
func TestReachableOwnerKeepsItsClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b1, b2, d1, d2 := twoAgents(t)
		b1.start()
		b2.start()
		b1.create("alpha", spec(1))
		b1.owned("alpha", node)
		b1.gossip.elect(secondNode)
		b1.gossip.set(node, false)
		b1.gossip.setResponsive(node, true)
		<-time.After(5 * time.Minute)
		if s := b1.store.cluster("alpha").Status; s.Owner != node || s.OwnerEpoch != 1 {
			t.Errorf("%s took over from an owner that answers: %+v", s.Owner, s)
		}
		if d1.deployedNames() != "[alpha]" || d2.deployedNames() != "[]" {
			t.Errorf("the owner has %s, the other node %s", d1.deployedNames(), d2.deployedNames())
		}
		b1.gossip.setResponsive(node, false)
		<-time.After(time.Minute)
		if s := b1.store.cluster("alpha").Status; s.Owner != secondNode {
			t.Errorf("a minute after the owner ended it is %+v", s)
		}
		b1.stop()
		b2.stop()
	})
}

func TestNewLeaderRestartsGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b1, b2, _, _ := twoAgents(t)
		b1.create("alpha", spec(1))
		b1.store.must(t, state.AssignOwner{Item: state.Item{Cluster: "alpha"}, Owner: node})
		b1.gossip.set(node, false)
		b1.gossip.elect(secondNode)
		b2.start()
		<-time.After(20 * time.Second)
		b1.gossip.elect(secondNode)
		<-time.After(25 * time.Second)
		b1.owned("alpha", node)
		<-time.After(10 * time.Second)
		if s := b1.store.cluster("alpha").Status; s.Owner != secondNode {
			t.Errorf("35 s after the new leader came %q owns it", s.Owner)
		}
		b2.stop()
	})
}

func TestUnassignableClusterReportsReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b1, b2, _, _ := twoAgents(t)
		b1.store.must(t, state.DrainNode{Name: secondNode, Draining: true})
		b1.create("alpha", spec(1))
		b1.start()
		b2.start()
		b1.owned("alpha", node)
		b1.stop()
		b1.gossip.elect(secondNode)
		b1.gossip.set(node, false)
		<-time.After(time.Minute)
		want := "its owner node-1 is gone, and every other live node that carries node-1 is draining"
		if s := b1.store.cluster("alpha").Status; s.Owner != node || s.Reason != want {
			t.Errorf("status %+v, want %q", s, want)
		}
		b1.store.must(t, state.DrainNode{Name: secondNode})
		<-time.After(time.Second)
		if s := b1.store.cluster("alpha").Status; s.Owner != secondNode {
			t.Errorf("a second after the drain ended %q owns it", s.Owner)
		}
		b2.stop()
	})
}

// Only recorded leftovers are removed. An unknown cluster may hold the only copy of some
// frames.
func TestCleanupRemovesOnlyRecordedLeftovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b1, b2, d1, _ := twoAgents(t)
		for _, name := range []wire.ClusterName{"alpha", "gone", "theirs", "unknown"} {
			if err := d1.Apply(t.Context(), name, spec(1)); err != nil {
				t.Fatal(err)
			}
		}
		b1.create("alpha", spec(1))
		b1.create("gone", spec(1))
		b1.store.must(t,
			state.AssignOwner{Item: state.Item{Cluster: "alpha"}, Owner: node}, state.AssignOwner{Item: state.Item{Cluster: "alpha"}, Owner: secondNode, Epoch: 1},
			state.AssignOwner{Item: state.Item{Cluster: "gone"}, Owner: node}, state.AssignOwner{Item: state.Item{Cluster: "gone"}, Owner: secondNode, Epoch: 1},
			state.RemoveCluster{Name: "gone"}, state.PurgeCluster{Name: "gone", Epoch: 2},
			state.ImportCluster{Name: "theirs", Spec: spec(1), Owner: secondNode})
		b1.replica.Cut(true)
		b1.start()
		b2.start()
		<-time.After(time.Minute)
		if got := d1.deployedNames(); got != "[alpha gone theirs unknown]" {
			t.Errorf("cut off from the leader it ended some: %s are left", got)
		}
		b1.replica.Cut(false)
		<-time.After(10 * time.Second)
		if got := d1.deployedNames(); got != "[theirs unknown]" {
			t.Errorf("%s are left, want what it never owned", got)
		}
		b1.stop()
		b2.stop()
	})
}

// A returning owner first removes its stale copy of the cluster.
func TestReturningOwnerCleansUpFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b1, _, d1, _ := twoAgents(t)
		b1.create("alpha", spec(1))
		b1.store.must(t,
			state.AssignOwner{Item: state.Item{Cluster: "alpha"}, Owner: node}, state.AssignOwner{Item: state.Item{Cluster: "alpha"}, Owner: secondNode, Epoch: 1},
			state.AssignOwner{Item: state.Item{Cluster: "alpha"}, Owner: node, Epoch: 2})
		if err := d1.Apply(t.Context(), "alpha", spec(3)); err != nil {
			t.Fatal(err)
		}
		d1.removesWith(errors.New("no access"))
		b1.start()
		<-time.After(time.Minute)
		if n := d1.observed("alpha"); n > 0 {
			t.Errorf("it was looked at %d times before what is old was gone", n)
		}
		d1.removesWith(nil)
		<-time.After(time.Minute)
		if d1.observed("alpha") == 0 || len(b1.store.View().LeftoversOn(node)) > 0 {
			t.Errorf("it was looked at %d times after that", d1.observed("alpha"))
		}
		b1.stop()
	})
}

// Two nodes run real Redis servers. The owner's agent stops, and its Redis answers no longer, as in a split.
func TestClusterIsTakenOverByAnotherNode(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s, r := newStore(), newFakeGossip()
	m1, m2 := newMachine(t), newMachineOf(t, secondNode)
	b1, b2 := r.join(t, s, node, m1), r.join(t, s, secondNode, m2)
	short := actors.Ownership{Lease: 2 * time.Second, Step: 300 * time.Millisecond, Grace: 2300 * time.Millisecond}
	b1.owning, b2.owning = short, short
	b1.start()
	b2.start()
	b1.create("alpha", spec(2))
	if row := b1.ready("alpha"); row.Status.Owner != node {
		t.Fatalf("alpha is owned by %q", row.Status.Owner)
	}
	b1.expectTag(m1, "alpha")
	b2.expectNoTag(m2)
	const key = "cam-1?0?0__1__1x1"
	if err := b1.redisOf(b1.member(b1.store.cluster("alpha").Status.Master)).Set(t.Context(), key, "frame", 0).Err(); err != nil {
		t.Fatal(err)
	}

	b1.stop()
	r.elect(secondNode)
	r.set(node, false)
	b2.awaitMissingAgent("alpha")
	m1.signalAll(syscall.SIGSTOP)
	b2.owned("alpha", secondNode)
	m1.signalAll(syscall.SIGCONT)
	row := b2.ready("alpha")
	if row.Status.OwnerEpoch != 2 || b2.member(row.Status.Master).Node != secondNode {
		t.Errorf("after the take-over: %+v", row.Status)
	}
	b2.expectTag(m2, "alpha")
	if len(m1.processes()) != 4 {
		t.Errorf("%d processes run on the node without an agent, want 4", len(m1.processes()))
	}

	b1.start()
	r.set(node, true)
	eventually(t, func() error {
		if left := m1.processes(); len(left) > 0 {
			return fmt.Errorf("processes %v still run on the former owner", left)
		}
		if len(s.View().LeftoversOn(node)) > 0 {
			return errors.New("the former owner is still cleaning up")
		}
		return nil
	})
	if saved, err := filepath.Glob(m1.cfg.Dir + "/.set-aside-alpha-*/*/dump.rdb"); err != nil || len(saved) != 1 {
		t.Errorf("the former owner keeps its frames in %v, %v", saved, err)
	} else if text, err := os.ReadFile(saved[0]); err != nil || !strings.Contains(string(text), key) {
		t.Errorf("the frame is not in %s (%v)", saved[0], err)
	}
	b1.expectNoTag(m1)
	b2.expectTag(m2, "alpha")
	if now := b2.ready("alpha"); now.Status.Owner != secondNode || len(m2.processes()) != 4 {
		t.Errorf("%d processes, %+v", len(m2.processes()), now.Status)
	}
}

func (fx *fixture) expectNoTag(m *machine) {
	fx.t.Helper()
	eventually(fx.t, func() error {
		if to, err := os.Readlink(fx.tagSocket(m)); !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("the tag leads to %q (%v)", to, err)
		}
		return nil
	})
}
