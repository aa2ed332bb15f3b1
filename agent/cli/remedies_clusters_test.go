package cli

import (
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func testRemediesOfUnsafeSettings(fx remedyFixture) {
	fx.api.Propose(state.CreateClusters{Names: []wire.ClusterName{"unsafe"}, Spec: wire.ClusterSpec{
		NodeTag: "site", Replicas: 1, Quorum: 1, MaxMemory: 1 << 30, MaxMemoryPolicy: "volatile-lru",
		Settings: wire.RedisSettings{"client-query-buffer-limit": "256mb", "hz": "20"},
	}})
	want := fx.clusterSpec("unsafe")

	for range 2 {
		fx.begin(fx.status(), "framedb cluster update unsafe")
	}
	want.MaxMemoryPolicy, want.Settings = "noeviction", wire.RedisSettings{"hz": "20"}
	fx.wantEqual(fx.clusterSpec("unsafe"), want)
	fx.run("status --all", command.ExitOK, "!cluster update unsafe")
}
