package clusters

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/fleet/eachnode"
)

func TestNodeClusterNamesNeverChange(t *testing.T) {
	for node, want := range map[wire.NodeName]wire.ClusterName{
		"server-1":                            "cameras-server-1",
		"server-1.example.org":                "cameras-server-1-hf6f680e0",
		"redis-node-1":                        "cameras-redis-node-1-hf8456786",
		"production-video-pool-3f2a9c1e-x7kq": "cameras-production-video-pool-h75339e23",
	} {
		if got := eachnode.Name("cameras", node); got != want {
			t.Errorf("%s: got %s, want %s", node, got, want)
		}
	}
}

func TestNodeClusterNamesAreValidAndDistinct(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		prefix := wire.ClusterName(rapid.StringMatching(`a([a-]{0,38}a)?`).Draw(t, "prefix"))
		nodes := rapid.SliceOfNDistinct(rapid.StringMatching(`(redis-node|n)([.-]?[01]){0,40}`), 2, 2, rapid.ID).Draw(t, "nodes")

		name := eachnode.Name(prefix, wire.NodeName(nodes[0]))
		if _, _, isMember := wire.FrameDBID(name).SplitMember(); isMember || name.Validate() != nil {
			t.Errorf("got %q, want a cluster's name", name)
		}
		if name == eachnode.Name(prefix, wire.NodeName(nodes[1])) {
			t.Errorf("got %q for both nodes", name)
		}
	})
}
