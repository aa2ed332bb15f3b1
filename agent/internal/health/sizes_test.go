package health

import (
	"context"
	"maps"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// storeWithOwnedInstances has the cluster "mem" and the ready instance "disk", which n1 owns.
func storeWithOwnedInstances(t *testing.T) *storetest.Store {
	store := storetest.New()
	store.Must(t, state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"tag"}}})
	store.Must(t, state.CreateClusters{Names: []wire.ClusterName{"mem"}, Spec: wire.ClusterSpec{NodeTag: "tag", Replicas: 1, Quorum: 1, MaxMemory: 64 << 20}})
	store.Must(t, state.AssignOwner{Item: state.Item{Cluster: "mem"}, Owner: "n1"})
	store.Must(t, state.CreateStorage{ID: "disk", Spec: wire.StorageSpec{NodeTag: "tag", StorageSize: "2Gi"}})
	store.Must(t, state.AssignOwner{Item: state.Item{Storage: "disk"}, Owner: "n1"})

	row, _ := store.View().Persistent("disk")
	status := row.Status
	status.Phase = wire.PhaseReady
	store.Must(t, state.ReportStorage{ID: "disk", Status: status})
	return store
}

// scrapeSizes returns the gauges by their name and instance.
func scrapeSizes(t *testing.T, sizes *Sizes) map[string]float64 {
	registry := prometheus.NewRegistry()
	registry.MustRegister(sizes)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}

	values := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			values[family.GetName()+" "+m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
		}
	}
	return values
}

func TestSizesAreScrapedWithoutQueries(t *testing.T) {
	var queries int
	var failure error
	isIdle := true
	sizes := &Sizes{
		Node: "n1", View: storeWithOwnedInstances(t).View,
		IsIdle:     func(*wire.PersistentInstance) bool { return isIdle },
		UsedMemory: func() map[wire.ClusterName]int64 { return map[wire.ClusterName]int64{"mem": 7} },
		Usage: func(context.Context, wire.FrameDBID) (int64, error) {
			queries++
			return 4096, failure
		},
	}
	expect := func(when string, wantQueries int, want map[string]float64) {
		t.Helper()
		if got := scrapeSizes(t, sizes); !maps.Equal(got, want) || queries != wantQueries {
			t.Errorf("%s: got %v after %d queries, want %v after %d", when, got, queries, want, wantQueries)
		}
	}

	unmeasured := map[string]float64{
		"framedb_instance_used_bytes mem": 7, "framedb_instance_limit_bytes mem": 64 << 20, "framedb_instance_limit_bytes disk": 2 << 30,
	}
	measured := maps.Clone(unmeasured)
	measured["framedb_instance_used_bytes disk"] = 4096
	expect("at the start", 0, unmeasured)

	sizes.Measure(t.Context())
	sizes.Measure(t.Context())
	expect("while the instance is idle", 1, measured)

	isIdle, failure = false, wire.ErrUnavailable
	sizes.Measure(t.Context())
	expect("without an answer", 2, unmeasured)

	sizes.Node = "n2"
	sizes.Measure(t.Context())
	expect("on another node", 2, nil)
}
