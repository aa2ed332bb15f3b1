package memory

import (
	"fmt"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// A cached sweepRules returns the same rules as a new one.
func TestRuleCacheDropsChangedEntries(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		h, _ := newOwnerWorker(t)
		h.do(state.CreateClusters{Names: []wire.ClusterName{"y"}, Spec: wire.ClusterSpec{NodeTag: "tag", Replicas: 1, Quorum: 1}})
		book := sweepRules{cluster: "x"}
		for range rapid.IntRange(1, 30).Draw(rt, "steps") {
			if cmd := anyChange(rt, h.State.View()); cmd != nil {
				h.do(cmd)
			}
			if rapid.Bool().Draw(rt, "read") {
				fresh := sweepRules{cluster: "x"}
				if got, want := book.read(h.State.View()), fresh.read(h.State.View()); !reflect.DeepEqual(got, want) {
					rt.Fatalf("got %v, want %v", got, want)
				}
			}
		}
	})
}

// anyChange draws a change to the mapping or ingestion of one of a few sources.
func anyChange(rt *rapid.T, view *state.View) state.Command {
	source := wire.SourceID(fmt.Sprint("cam-", rapid.IntRange(1, 3).Draw(rt, "source")))
	cluster := rapid.SampledFrom([]wire.ClusterName{"x", "y"}).Draw(rt, "cluster")
	metadata := rapid.SampledFrom([]string{"{}", `{"sizes":["8x8"]}`, `{"sizes":["4x4","8x8"]}`}).Draw(rt, "metadata")
	_, mapped := view.Mapping(source, "tag")
	_, ingested := view.Ingestion(source)
	switch desc := rapid.SampledFrom([]string{"mapping", "unmap", "ingestion", "no ingestion"}).Draw(rt, "what"); {
	case desc == "mapping" && !mapped:
		return state.CreateMapping{Source: source, NodeTag: "tag", Cluster: cluster, Metadata: []byte(metadata)}
	case desc == "mapping" && rapid.Bool().Draw(rt, "move"):
		return state.ReassignSource{Source: source, NodeTag: "tag", Cluster: cluster}
	case desc == "mapping":
		return state.UpdateMetadata{Source: source, NodeTag: "tag", Metadata: []byte(metadata)}
	case desc == "unmap" && mapped:
		return state.RemoveMapping{Source: source, NodeTag: "tag"}
	case desc == "ingestion":
		spec := wire.IngestionSpec{Sizes: []string{"2x2"}, Retention: wire.Retention{Frames: rapid.Int64Range(0, 2).Draw(rt, "frames")}}
		return state.PutIngestion{Source: source, Spec: spec}
	case desc == "no ingestion" && ingested:
		return state.DeleteIngestion{Source: source}
	}
	return nil
}
