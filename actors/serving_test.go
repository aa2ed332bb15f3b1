package actors_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/actors"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func (m *machine) signalAll(signal syscall.Signal) {
	for _, pid := range m.processes() {
		syscall.Kill(pid, signal)
	}
}

// awaitMissingAgent waits until the grace period is over, and the cluster has stayed with the first node.
func (fx *fixture) awaitMissingAgent(name wire.ClusterName) {
	fx.t.Helper()
	eventually(fx.t, func() error {
		status := fx.store.cluster(name).Status
		if status.Owner != node {
			fx.t.Fatalf("got the owner %s for %s, want %s", status.Owner, name, node)
		}
		if status.Phase != wire.PhaseDegraded || !strings.Contains(status.Reason, "the agent of node node-1 is missing") {
			return fmt.Errorf("got %+v, want the missing agent as the reason", status)
		}
		return nil
	})
}

func TestClusterWhoseRedisAnswersWaitsForItsAgent(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s, r := newStore(), newFakeGossip()
	b1 := r.join(t, s, node, newMachine(t))
	b1.start()
	names := []wire.ClusterName{"alpha", "other-password", "removed"}
	for _, name := range names {
		b1.create(name, spec(1))
		b1.ready(name)
	}
	b1.stop()
	if err := b1.redisOf(b1.member(names[1].Member(0))).ConfigSet(t.Context(), "requirepass", "former").Err(); err != nil {
		t.Fatal(err)
	}

	b2 := r.join(t, s, secondNode, newMachineOf(t, secondNode))
	b2.owning = actors.Ownership{Lease: 2 * time.Second, Step: 300 * time.Millisecond, Grace: 5 * time.Second}
	b2.start()
	r.elect(secondNode)
	r.set(node, false)
	for _, name := range names {
		b2.awaitMissingAgent(name)
	}

	s.must(t, state.RemoveCluster{Name: "removed"})
	eventually(t, func() error {
		if row, exists := s.View().Cluster("removed"); exists {
			return fmt.Errorf("got %+v, want the cluster to be gone", row.Status)
		}
		return nil
	})

	b2.awaitMissingAgent("alpha")
	if err := b2.GiveUpNode(t.Context(), node, clearNothing); err != nil {
		t.Fatal(err)
	}
	s.must(t, state.RemoveNode{Name: node})
	b2.owned("alpha", secondNode)
}
