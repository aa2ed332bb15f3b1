package jobs

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/testkit/agenttest"
)

func TestCheckpointsOfTheReleaseCountWithoutAWarning(t *testing.T) {
	t.Parallel()
	releasedTree, released := agenttest.Release(t)
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site")
	a := d.Agents[0]
	a.Binary = released
	d.StartReady()

	for _, bucket := range []string{"corpus", "copy"} {
		a.AwaitOutput("bucket create "+bucket+" --node n1", 0, "ready")
		a.Framedb("object put "+bucket+"/rows/a.csv "+agenttest.File(t, "n,m\n1,1\n2,2\n3,3\n4,4\n"), 0)
		for _, name := range []string{"a", "b", "c", "d"} {
			a.Framedb("object put "+bucket+"/files/"+name+" "+agenttest.File(t, name), 0)
		}
	}

	directory := t.TempDir()
	run := func(tree, bucket, who, want string) {
		t.Helper()
		cmd := a.Command(t.Context(), "python3", "-B", "testdata/checkpoints.py", bucket, directory, who)
		cmd.Env = append(cmd.Env, "PYTHONPATH="+filepath.Join(tree, "client/python/src"))

		out, err := cmd.CombinedOutput()
		if err != nil || strings.Join(strings.Fields(string(out)), " ") != want+" "+want {
			t.Fatalf("%s: got %q and %v, want %q for files and for rows", who, out, err, want)
		}
	}

	run(releasedTree, "corpus", "old", "old")
	a.Kill()
	a.Binary = agenttest.Binary()
	a.StartReady()
	a.AwaitOutput("job status corpus files -o json", 0, `"done": 1,`)
	a.AwaitOutput("object ls copy/rows/", 0, "a.csv")

	currentTree := agenttest.RepoPath(t, ".")
	run(currentTree, "corpus", "new", "old new")
	run(currentTree, "copy", "moved", "old new moved")
	run(releasedTree, "corpus", "back", "old new moved back")
}
