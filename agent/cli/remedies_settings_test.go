package cli

import (
	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/raftstore/state"
)

// refusal returns the output of a command line without quotes.
func (fx remedyFixture) refusal(line string) string {
	fx.Helper()
	out, code := fx.execute(fx.Context(), line)
	if code == command.ExitOK {
		fx.Fatalf("%s: got\n%s\nwant a refusal", line, out)
	}
	return out
}

func testRemediesOfJobs(fx remedyFixture) {
	fx.put("corpus/docs/a", "a")
	fx.put("corpus/texts/a", "a")
	fx.run("job run corpus/docs/ copy -- cat", command.ExitOK)
	fx.run("job run corpus/docs/ copy --version 2 -- cat", command.ExitOK)

	fx.follow(fx.refusal("job run corpus/docs/ copy -- cat"), "framedb job retry")
	fx.run("job run corpus/docs/ copy -- cat", command.ExitOK)

	fx.follow(fx.refusal("job run corpus/texts/ copy -- cat"), "framedb job remove")
	fx.run("job run corpus/texts/ copy -- cat", command.ExitOK)
}

func testRemedyOfADeadAddress(fx remedyFixture) {
	external := wire.ExternalStorage{Address: "127.0.0.1:1", Fallbacks: "127.0.0.1:2", User: "app", Database: "rows", TLS: true}
	fx.api.Propose(state.CreateStorage{ID: "rows", Spec: wire.StorageSpec{NodeTag: "site", External: new(external)}})
	fx.api.Propose(state.ReportStorage{ID: "rows", Status: wire.StorageStatus{Phase: wire.PhaseReady}})
	fx.api.Propose(state.ChooseAddress{ID: "rows", Generation: 1, Address: "127.0.0.1:1", Reason: "127.0.0.1:2: it does not answer"})

	fx.begin(fx.status(), "framedb storage update", "ADDRESSES", "127.0.0.1:1,127.0.0.1:3")
	external.Fallbacks = "127.0.0.1:3"
	fx.wantEqual(*fx.instance("rows").External, external)
}

func testRemediesOfBuckets(fx remedyFixture) {
	fx.begin(fx.refusal("recording start --stage detector --to archive"), "framedb bucket create")
	fx.run("recording start --stage detector --to archive", command.ExitOK)

	fx.follow(fx.refusal("bucket remove archive"), "framedb recording stop")
	fx.run("export", command.ExitOK, "!detector")

	fx.begin(fx.refusal("storage update archive --size 20Gi --wait 1ms"), "framedb bucket update")
	fx.wantEqual(fx.instance("archive").Bodies.Size, "20Gi")

	fx.api.Propose(state.CreateStorage{ID: "video-n1", Spec: wire.StorageSpec{
		NodeTag: "site", Exclusive: true, Backup: &wire.BackupPlan{Schedule: "0 3 * * *", Target: "s3", Keep: 7},
		External: &wire.ExternalStorage{Address: "127.0.0.1:1", User: "app", Database: "first", TLS: true},
		Bodies:   &wire.Bodies{Node: "n1", Set: "video", Size: "2Ti", Identity: "0123456789abcdef"},
	}})
	first := fx.instance("video-n1")
	password := clitest.Write(fx.T, fx.TempDir()+"/password", []byte("a-long-password"))
	fx.begin(findings.GrowSetCommand(&first), "framedb bucket create", "PASSWORD_FILE", password)

	second := fx.instance("video-n2")
	first.External.Database = second.External.Database
	fx.wantEqual([]any{second.Bodies.Size, second.Backup, second.External}, []any{"2Ti", first.Backup, first.External})
}

func testRemediesOfClusters(fx remedyFixture) {
	fx.api.Propose(state.CreateClusters{Names: []wire.ClusterName{"tuned"}, Spec: wire.ClusterSpec{
		NodeTag: "site", Replicas: 3, Quorum: 2, TLS: true, Backup: true, EnableMetrics: true, MaxMemoryPolicy: "allkeys-lru",
		DownAfter: 7500, FailoverTimeout: 90_000, ParallelSyncs: 2, Settings: wire.RedisSettings{"hz": "20"},
	}})
	fx.api.Propose(state.AssignOwner{Item: state.Item{Cluster: "tuned"}, Owner: "n1"})
	want := fx.clusterSpec("tuned")

	fx.begin(fx.status(), "framedb cluster update")
	want.MaxMemory = 4 << 30
	fx.wantEqual(fx.clusterSpec("tuned"), want)

	fx.begin(findings.EachNodeCommand("each", want), "framedb cluster create")
	want.Node = "n2"
	fx.wantEqual(fx.clusterSpec("each-n2"), want)

	fx.begin(fx.status(), "framedb cluster create", "NAME", "wide")
	want.Node, want.AcrossNodes = "", true
	fx.wantEqual(fx.clusterSpec("wide"), want)

	fx.begin(fx.refusal("source map gate --cluster tuned --groups"), "framedb cluster update")
	fx.run("source map gate --cluster tuned --groups", command.ExitOK)
	want.AcrossNodes, want.MaxMemoryPolicy = false, "noeviction"
	fx.wantEqual(fx.clusterSpec("tuned"), want)
}

func testRemediesOfSources(fx remedyFixture) {
	for name, tag := range map[wire.ClusterName]wire.NodeTag{"near": "node-1", "far": "site"} {
		fx.api.Propose(state.CreateClusters{Names: []wire.ClusterName{name}, Spec: wire.ClusterSpec{NodeTag: tag, Replicas: 1, Quorum: 1}})
		fx.run("source map door --sizes 8x8 --cluster "+string(name), command.ExitOK)
	}

	fx.follow(fx.refusal("ingestion set door --record corpus --ttl 1m"), "framedb source metadata")
	fx.run("ingestion set door --record corpus --ttl 1m", command.ExitOK)
	fx.run("source metadata door --node-tag node-1", command.ExitOK, `"groups":true`, "8x8")

	fx.run("recording stop door", command.ExitOK)
	fx.follow(fx.output(command.ExitOK, "ingestion", "update", "door", "--target", "corpus"), "framedb ingestion update")
	fx.run("ingestion show door -o json", command.ExitOK, "60000", "!corpus")

	fx.run("source map hall --groups --cluster near", command.ExitOK)
	fx.run("ingestion set hall --ack replicated:1 --ttl 1m", command.ExitOK)
	fx.follow(fx.refusal("source metadata hall --local"), "framedb ingestion update")
	fx.run("source metadata hall --local", command.ExitOK)
	fx.follow(fx.refusal("ingestion update hall --ack replicated:1"), "framedb source metadata")
	fx.run("ingestion update hall --ack replicated:1 -o json", command.ExitOK, "60000")
}

func testRemediesOfNodes(fx remedyFixture) {
	fx.api.Propose(state.LabelNode{Name: "n2", Label: "gpu"})
	fx.api.Propose(state.CreateClusters{Names: []wire.ClusterName{"models"}, Spec: wire.ClusterSpec{NodeTag: "gpu", Replicas: 1, Quorum: 1}})
	fx.api.Propose(state.LabelNode{Name: "n2"})

	fx.follow(fx.status(), "framedb node label", "NODE", "n3")
	fx.run("node list", command.ExitOK, `n3 .*gpu`)

	fx.api.BucketWith("lost", fx.database, wire.Bodies{Node: "n4"})
	fx.begin(fx.refusal("node remove n4"), "framedb bucket remove")

	fx.follow(fx.status(), "framedb node remove")
	fx.run("node remove n4", command.ExitNotFound)
}
