package buckets

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestExpiryRuleDeletesOnAnAgent(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t, agenttest.WithoutMariaDB)
	a.Framedb("bucket create inbox", 0)
	a.AwaitEngine("inbox", wire.EngineSQLite)

	a.AwaitOutput("node list -o json", 0, "disk_free")

	file := agenttest.File(t, "bytes")
	for _, key := range []string{"raw/a", "raw2/a", "kept/a"} {
		a.Framedb("object put inbox/"+key+" "+file, 0)
	}

	a.Framedb("bucket update inbox --expire raw/=1s --expire kept/=7d", 0, "kept/=7d deletes 0 objects now, and 1 more")
	a.AwaitOutput("object stat inbox/raw/a", 3)
	a.Framedb("object ls inbox", 0, "kept/a", "raw2/a")

	// A manifest has the rules, and applies a shorter one only on request.
	a.Framedb("export", 0, `kept/: "7d"`, `raw/: "1s"`)
	manifest := filepath.Join(t.TempDir(), "site.yaml")
	agenttest.Must(t, os.WriteFile(manifest, []byte("buckets: [{name: inbox, expire: {kept/: 6d}}]"), 0o600))
	a.Framedb("apply -f "+manifest, 4, "expire.kept/ deletes 0 objects now, and 1 more")
	a.Framedb("apply -f "+manifest+" --delete-data", 0)
	a.Framedb("bucket update inbox --expire tmp/=never", 0, "the rules of inbox: kept/=6d")

	// A folder may be older than the removal of its rules.
	a.Framedb("bucket remove inbox --keep-data", 0)
	a.Framedb("bucket adopt inbox", 0, "not adopted", "kept/=6d")
	a.Framedb("bucket info inbox", 0, "Expire -")
}
