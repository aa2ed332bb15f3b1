package runs

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// With a lower count, the writer would overlook that one cluster has lost frames.
func TestDescribeCountsTheClusterWithTheMostFrames(t *testing.T) {
	copies := runCopies{clusters: []wire.ClusterName{"a", "b", "c"}}
	run := copies.describe([]groupstore.RunReport{{Announced: 5}, {Announced: 8}, {Announced: 6}}, 4)
	if *run.Announced != 8 {
		t.Errorf("got %d announced frames, want 8", *run.Announced)
	}
}
