package buckets

import (
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/testkit/agenttest"
)

func TestRemediesBringABucketBack(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	a.Framedb("bucket create corpus --size 1Gi", 0)
	agenttest.Must(t, putCorpus(a, "a", noiseSize))
	folder := folderOfCorpus(a)
	wantWhole := func() {
		t.Helper()
		a.AwaitOutput("bucket list", 0, "1Gi", "ready")
		agenttest.Must(t, checkCorpus(a, "a", noiseSize))
	}

	a.FollowOutput("bucket remove corpus --keep-data", 0, "framedb bucket adopt")
	wantWhole()

	// A new bucket has taken the name by mistake.
	a.Framedb("bucket remove corpus --keep-data", 0)
	a.AwaitOutput("status", 0, "It can be adopted")
	warning, _ := a.Execute(t.Context(), "bucket", "create", "corpus")
	a.Follow(warning, "framedb bucket remove")
	a.Follow(warning, "framedb bucket adopt")
	wantWhole()

	a.LoseFolder(folder)
	a.FollowOutput("status", 0, "framedb bucket remove")
	a.Framedb("bucket remove corpus", 3)

	if others, _ := filepath.Glob(filepath.Join(a.BodiesDir(), "corpus.*", "database")); len(others) != 1 {
		t.Errorf("got %q, want the database of the mistaken bucket to be kept", others)
	}
}
