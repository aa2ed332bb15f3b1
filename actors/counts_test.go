package actors_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/actors/refcount"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// The owner processes queues, learns sizes, sweeps leaks and enforces retention for two
// clusters, with separate metrics. It stops when a cluster is being removed.
func TestOwnerMaintainsReferenceCounts(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, newMachine(t))
	const shortInterval = 20 * time.Millisecond
	fx.counts = &memory.Counts{
		Registerer: fx.registry, Sweep: frames.SweepConfig{Grace: time.Millisecond},
		Timing: refcount.Timing{Queues: shortInterval, Leases: shortInterval, Sizes: shortInterval, Sweep: shortInterval, MaxBackoff: 100 * time.Millisecond},
	}
	fx.start()
	for _, name := range []wire.ClusterName{"alpha", "beta"} {
		fx.create(name, spec(1))
		source := wire.SourceID("cam-" + name)
		fx.store.must(t, state.CreateMapping{Source: source, NodeTag: tag, Cluster: name, Metadata: json.RawMessage(`{"sizes":["8x8"]}`)})
		fx.store.must(t, state.PutIngestion{Source: source, Spec: wire.IngestionSpec{Retention: wire.Retention{Frames: 2}}})
	}
	for _, name := range []wire.ClusterName{"alpha", "beta"} {
		rdb := fx.redisOf(fx.member(fx.ready(name).Status.Master))
		frame := func(n uint64) wire.FrameKey { return wire.NewFrameKey(wire.SourceID("cam-"+name), 1, 1, n) }
		keys := func(n uint64) []string { return []string{frame(n).Data("8x8"), frame(n).Count()} }
		eventually(t, func() error {
			return wantNumber("sizes are known", rdb.SCard(t.Context(), "framedb:sizes:cam-"+string(name)).Val(), 1)
		})
		rdb.MSet(t.Context(), keys(5)[0], "x", keys(5)[1], 1)
		rdb.LPush(t.Context(), refcount.ListKey, fmt.Sprintf(`{"decrements":[{"key":%q,"by":1}]}`, keys(5)[1]))
		rdb.Set(t.Context(), frame(6).Data("8x8"), "leak", 0)
		eventually(t, func() error {
			return wantNumber("keys are left of a frame that a queue counted down, and of a leak", rdb.Exists(t.Context(), append(keys(5), keys(6)...)...).Val(), 0)
		})
		for n := range uint64(4) {
			rdb.MSet(t.Context(), keys(10 + n)[0], "x", keys(10 + n)[1], 1)
		}
		eventually(t, func() error {
			return wantNumber("keys are left beyond the retention", rdb.Exists(t.Context(), append(keys(10), keys(11)...)...).Val(), 0)
		})
		if err := wantNumber("keys are kept", rdb.Exists(t.Context(), append(keys(12), keys(13)...)...).Val(), 4); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{"alpha", "beta"} {
		if got := fx.countsMetrics(name); got == 0 {
			t.Errorf("there are no metrics of %s", name)
		}
	}
	fx.store.must(t, state.RemoveCluster{Name: "beta"})
	eventually(t, func() error { return wantNumber("metrics of what is removed", int64(fx.countsMetrics("beta")), 0) })
	if fx.countsMetrics("alpha") == 0 {
		t.Error("the metrics of the other cluster went with them")
	}
}

func wantNumber(desc string, got, want int64) error {
	if got != want {
		return fmt.Errorf("%s: %d, want %d", desc, got, want)
	}
	return nil
}

// countsMetrics returns the number of a cluster's reference count series.
func (fx *fixture) countsMetrics(cluster string) (n int) {
	fx.t.Helper()
	families, err := fx.registry.Gather()
	if err != nil {
		fx.t.Fatal(err)
	}
	for _, family := range families {
		if !strings.HasPrefix(family.GetName(), "framedb_refcount_") {
			continue
		}
		for _, m := range family.Metric {
			for _, l := range m.Label {
				if l.GetName() == "cluster" && l.GetValue() == cluster {
					n++
				}
			}
		}
	}
	return n
}
