package clusters

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestUpgradeDeletesTheSnapshotOfAFormerBackup(t *testing.T) {
	t.Parallel()
	a := agenttest.New(t)
	_, a.Binary = agenttest.ReleaseOf(t, 12)
	a.StartReady()

	snapshots := func() []string {
		paths, err := filepath.Glob(filepath.Join(a.ClusterDir("orders"), "*", "dump.rdb"))
		agenttest.Must(t, err)
		return paths
	}

	a.Framedb("cluster create orders --node-tag node-1 --replicas 2 --backup", 0)
	a.Framedb("object put orders/deleted --replicas 1 "+agenttest.File(t, "text"), 0)

	// After a restart the replica has data, so it stores its next full copy in a file.
	a.MustStop()
	a.KillServers()
	a.StartReady()
	a.AwaitOutput("object put orders/other --replicas 1 "+agenttest.File(t, "text"), 0)

	a.Framedb("cluster update orders --backup=false", 0)
	a.Framedb("object rm orders/deleted", 0)
	a.MustStop()
	if len(snapshots()) == 0 {
		t.Fatal("got no snapshot, want the one that the release leaves")
	}

	a.Binary = agenttest.Binary()
	a.StartReady()
	testkit.Eventually(t, func() error {
		if left := snapshots(); len(left) > 0 {
			return fmt.Errorf("got %q, want no snapshot", left)
		}
		return nil
	})

	a.KillServers()
	a.StartReady()
	a.AwaitOutput("object put orders/new "+agenttest.File(t, "text"), 0)
	a.Framedb("object stat orders/deleted", 3)
}
