package jobs_test

import (
	"testing"

	"github.com/framedb/framedb/internal/lib/jobwire"
)

func TestJobWithShardsAndRestores(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"refuses a shard that does not exist":  unknownShardIsRefused,
		"restores nothing for another version": restoreKeepsTheVersion,
	})
}

func unknownShardIsRefused(fx *fixture) {
	fx.putDocs("a")
	for _, shard := range []jobwire.Shard{{Index: 2, Count: 2}, {Index: -1, Count: 2}, {Index: 1}, {Count: -1}} {
		fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Shard: shard}).refused("shard", "there is no shard")
	}
}

func restoreKeepsTheVersion(fx *fixture) {
	fx.putDocs("a")
	restoring := jobwire.Hello{Folder: "docs/", CheckpointDir: true, Restore: true}
	fx.connect("corpus/upper", restoring).finish(0, 0, "docs/a")

	restoring.Version = "2"
	fx.connect("corpus/upper", restoring).finish(0, 0)
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A"})
}
