package storage

import (
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestRestoreOfLatestConsidersTheDisksOfAllNodes(t *testing.T) {
	t.Parallel()
	nas, first, second := t.TempDir(), t.TempDir(), t.TempDir()
	targets := func(disk string) string {
		return "FRAMEDB_CONFIG=" + agenttest.File(t, "backup_targets: [{name: nas, directory: "+nas+"}, {name: disk, directory: "+disk+"}]")
	}

	d := agenttest.NewDeployment(t, 1)
	home := d.Agents[0]
	home.Env = append(home.Env, targets(first))
	d.StartReady()
	other := d.Add("other", targets(second))
	other.StartReady()
	for _, dir := range []string{nas, first, second} {
		home.Framedb("backup init "+dir, 0)
	}

	home.Framedb("bucket create corpus", 0)
	home.Framedb("backup create corpus --target disk --name older", 0)
	other.AwaitOutput("backup create corpus --target disk --name newer", 0)
	other.Framedb("backup create corpus --target nas --name shared", 0)

	home.Framedb("backup restore corpus latest --target disk", 4, "the backup newer is only in the directory of node other")
	other.Framedb("backup restore corpus latest --target disk", 0, "restoring the backup newer")
	home.Framedb("backup restore corpus latest --target nas", 0, "restoring the backup shared")

	other.MustStop()
	home.Framedb("backup restore corpus latest --target disk", 4, "node other may have further backups")
	home.Framedb("backup restore corpus older --target disk", 0)
}
