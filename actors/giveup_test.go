package actors_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestClusterWithBackupWaitsForNodeRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b1, b2, _, d2 := twoAgents(t)
		withBackup := spec(1)
		withBackup.Backup = true
		b1.start()
		b2.start()
		defer b2.stop()
		b1.create("alpha", withBackup)
		b1.owned("alpha", node)
		refused := func(reason string) {
			t.Helper()
			if err := b2.GiveUpNode(t.Context(), node, clearNothing); !errors.Is(err, wire.ErrConflict) || !strings.Contains(err.Error(), reason) {
				t.Errorf("got %v, want a conflict with %q", err, reason)
			}
		}
		refused("is alive")

		b1.stop()
		b1.gossip.elect(secondNode)
		b1.gossip.set(node, false)
		<-time.After(time.Hour)
		if s := b1.store.cluster("alpha").Status; s.Owner != node || !strings.Contains(s.Reason, "its data is on node node-1, which is gone") || d2.deployedNames() != "[]" {
			t.Fatalf("after an hour it is %+v, and the other node has %s", s, d2.deployedNames())
		}
		b1.gossip.setResponsive(node, true)
		refused("responds")
		b1.gossip.setResponsive(node, false)
		b1.store.must(t, state.DrainNode{Name: secondNode, Draining: true})
		refused("none can take over")
		b1.store.must(t, state.DrainNode{Name: secondNode})

		if err := b2.GiveUpNode(t.Context(), node, clearNothing); err != nil {
			t.Fatal(err)
		}
		b1.store.must(t, state.RemoveNode{Name: node})
		<-time.After(time.Minute)
		if d2.deployedNames() != "[alpha]" {
			t.Errorf("the other node has %s", d2.deployedNames())
		}
	})
}

func clearNothing(...wire.ClusterName) error { return nil }
