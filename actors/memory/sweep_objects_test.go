package memory

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

type countedSweeps struct{ atomic.Int32 }

func (c *countedSweeps) Sweep(context.Context, wire.FrameDBID) (objects.Swept, error) {
	c.Add(1)
	return objects.Swept{}, nil
}

func TestSweepWaitsForANewCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := storetest.New()
		store.Must(t, state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"t1"}}},
			state.CreateClusters{Names: []wire.ClusterName{"c"}, Spec: wire.ClusterSpec{NodeTag: "t1", Replicas: 1, Quorum: 1}})

		sweeps := new(countedSweeps)
		go startedObjects{objects: sweeps, view: store.View}.Sweep(t.Context(), "c")

		for want, phase := range []wire.Phase{wire.PhaseCreating, wire.PhaseReady} {
			row, _ := store.View().Cluster("c")
			status := row.Status
			status.Phase = phase
			store.Must(t, state.ReportCluster{Name: "c", Status: status})

			synctest.Wait()
			if got := int(sweeps.Load()); got != want {
				t.Errorf("%s: got %d sweeps, want %d", phase, got, want)
			}
		}
	})
}
