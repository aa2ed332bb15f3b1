package storage

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestBackupListMarksTheBackupsOfAFormerBucket(t *testing.T) {
	t.Parallel()
	target := t.TempDir()
	a := agenttest.Start(t, agenttest.WithoutMariaDB,
		"FRAMEDB_CONFIG="+agenttest.File(t, "backup_targets: [{name: disk, directory: "+target+"}]"))
	a.Framedb("backup init "+target, 0)

	a.Framedb("bucket create corpus", 0)
	a.Framedb("backup create corpus --name former", 0)
	a.Framedb("bucket remove corpus --yes", 0)

	a.Framedb("bucket create corpus --backup @daily --backup-target disk", 0)
	a.Framedb("backup create corpus --name present", 0)
	a.AwaitOutput("backup list corpus", 0, "planned")

	listed, _ := a.Execute(t.Context(), "backup", "list", "corpus")
	for line := range strings.Lines(listed) {
		if strings.HasPrefix(line, "former") != strings.Contains(line, "of another instance") {
			t.Errorf("got %q, want a mark only on the backup former", line)
		}
	}
}
