package clusters

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/eachnode"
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

func TestNewNodeInheritsTheSettingsOfItsSet(t *testing.T) {
	member := func(node wire.NodeName, spec wire.ClusterSpec) wire.Cluster {
		spec.NodeTag, spec.Node, spec.Replicas, spec.Quorum = "site", node, 3, 2
		return wire.Cluster{Name: eachnode.Name("cameras", node), ClusterSpec: spec}
	}
	status := wire.Status{Members: []wire.Member{{Name: "new", Alive: true, Tags: []wire.NodeTag{"site"}}}, Clusters: []wire.Cluster{
		member("a", wire.ClusterSpec{EnableMetrics: true, DownAfter: 7000, MaxMemory: 1 << 30, MaxMemoryDefault: true}),
		member("b", wire.ClusterSpec{EnableMetrics: true, DownAfter: 9000, MaxMemory: 1 << 30, MaxMemoryDefault: true, Backup: true}),
		{Name: "cameras-other", ClusterSpec: wire.ClusterSpec{NodeTag: "site", TLS: true}},
	}}

	for flags, want := range map[string]string{
		"":                             `"replicas":3,"quorum":2,"enable_metrics":true,"backup":true,"max_memory_policy":"","down_after_ms":0`,
		" --replicas 1 --backup=false": `"replicas":1,"quorum":1,"enable_metrics":true,"backup":false,"max_memory_policy":"","down_after_ms":0`,
	} {
		f := newFakeAPI(t)
		f.Answer("GET /v1/status", status)
		f.Answer("POST /v1/clusters", clitest.Cluster("cameras-new", wire.PhaseReady))

		o := clitest.Fixture{API: f}.Run(t, strings.Fields("cluster create cameras --each-node --node-tag site"+flags)...)
		if got := strings.Join(f.CallsWith("POST"), "\n"); o.Code != 0 || !strings.Contains(got, want) {
			t.Errorf("%q: got exit code %d, %s and\n%s\nwant %s", flags, o.Code, o.Stderr, got, want)
		}
	}
}
