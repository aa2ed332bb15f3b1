package health

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// storeWithOwnedInstances has the cluster "mem" and the ready instance "disk", which n1 owns.
func storeWithOwnedInstances(t *testing.T) *storetest.Store {
	store := storetest.New()
	store.Must(t, state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"tag"}}})
	store.Must(t, state.CreateClusters{Names: []wire.ClusterName{"mem"}, Spec: wire.ClusterSpec{NodeTag: "tag", Replicas: 1, Quorum: 1, MaxMemory: 64 << 20}})
	store.Must(t, state.AssignOwner{Item: state.Item{Cluster: "mem"}, Owner: "n1"})
	addReadyInstance(t, store, "disk")
	return store
}

func addReadyInstance(t *testing.T, store *storetest.Store, id wire.FrameDBID) {
	store.Must(t, state.CreateStorage{ID: id, Spec: wire.StorageSpec{NodeTag: "tag", StorageSize: "2Gi"}})
	store.Must(t, state.AssignOwner{Item: state.Item{Storage: id}, Owner: "n1"})

	row, _ := store.View().Persistent(id)
	status := row.Status
	status.Phase = wire.PhaseReady
	store.Must(t, state.ReportStorage{ID: id, Status: status})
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

func TestSizesStartAfreshForARecreatedInstance(t *testing.T) {
	store := storeWithOwnedInstances(t)
	sizes := &Sizes{
		Node: "n1", View: store.View,
		IsIdle:     func(*wire.PersistentInstance) bool { return false },
		UsedMemory: func() map[wire.ClusterName]int64 { return nil },
		Usage:      func(context.Context, wire.FrameDBID) (int64, error) { return 4096, nil },
	}
	sizes.Measure(t.Context())

	// An external database has no limit. This one is not ready, so it is not asked.
	external := wire.StorageSpec{NodeTag: "tag", External: &wire.ExternalStorage{Address: "127.0.0.1:1"}}
	store.Must(t, state.RemoveStorage{ID: "disk"})
	store.Must(t, state.PurgeStorage{ID: "disk"})
	store.Must(t, state.CreateStorage{ID: "disk", Spec: external})
	store.Must(t, state.AssignOwner{Item: state.Item{Storage: "disk"}, Owner: "n1"})

	want := map[string]float64{"framedb_instance_limit_bytes mem": 64 << 20}
	for _, when := range []string{"before", "after"} {
		if got := scrapeSizes(t, sizes); !maps.Equal(got, want) {
			t.Errorf("%s the next measurement: got %v, want %v", when, got, want)
		}
		sizes.Measure(t.Context())
	}
}

func TestSizeLimitOfABucketIgnoresItsDatabase(t *testing.T) {
	for size, want := range map[string]int64{"": 0, "1Gi": 1 << 30} {
		bucket := &wire.PersistentInstance{StorageSpec: wire.StorageSpec{StorageSize: "10Gi", Bodies: &wire.Bodies{Size: size}}}
		if got := sizeLimit(bucket); got != want {
			t.Errorf("size %q: got a limit of %d, want %d", size, got, want)
		}
	}
}

func TestSizesAskFewInstancesAtOnce(t *testing.T) {
	store := storeWithOwnedInstances(t)
	for i := range 100 {
		addReadyInstance(t, store, wire.FrameDBID(fmt.Sprint("dead-", i)))
	}

	var asked atomic.Int64
	sizes := &Sizes{Node: "n1", View: store.View, Usage: func(ctx context.Context, id wire.FrameDBID) (int64, error) {
		asked.Add(1)
		if id != "disk" {
			<-ctx.Done()
		}
		return 7, ctx.Err()
	}}
	synctest.Test(t, func(t *testing.T) {
		var measuring sync.WaitGroup
		defer measuring.Wait()
		measuring.Go(func() { sizes.Measure(t.Context()) })

		synctest.Wait()
		if got := asked.Load(); got != parallelSizes {
			t.Errorf("got %d queries at once, want %d", got, parallelSizes)
		}
	})

	last, _ := store.View().Persistent("disk")
	if got, _ := sizes.lastSize(last); got != 7 {
		t.Errorf("got %d bytes for the instance behind the dead ones, want 7", got)
	}
}
