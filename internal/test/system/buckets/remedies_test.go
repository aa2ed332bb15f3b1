package buckets

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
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

// refusal returns the output of a command that must fail.
func refusal(a *agenttest.Agent, line string) string {
	a.T.Helper()
	out, code := a.Execute(a.T.Context(), strings.Fields(line)...)
	if code == 0 {
		a.T.Fatalf("framedb %s: got\n%s\nwant a refusal", line, out)
	}
	return out
}

func TestRemediesOfSizesAndCopies(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	file := agenttest.File(t, strings.Repeat("x", 1<<20))

	a.Framedb("bucket create corpus --size 1Mi", 0)
	a.Follow(refusal(a, "object put corpus/large "+file), "framedb bucket update", "SIZE", "1100Ki")
	a.Framedb("object put corpus/large "+file, 0)

	a.FollowOutput("status", 0, "framedb bucket update")
	a.AwaitStatus(0)

	a.Framedb("storage create rows --size 1Mi", 0)
	a.Framedb("object put rows/large "+agenttest.File(t, strings.Repeat("x", 1000<<10)), 0)
	a.FollowOutput("status", 0, "framedb storage update")

	a.AwaitStatus(0)
}

func TestRemediesOfLostDisks(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t, agenttest.WithoutMariaDB)
	a.Framedb("bucket create corpus", 0)
	a.LoseFolder(folderOfCorpus(a))

	a.Follow(refusal(a, "bucket create other"), "framedb bucket remove")
	a.Framedb("bucket create corpus", 0)

	// A directory stands for a file that the agent cannot read, which stops a removal.
	description := filepath.Join(folderOfCorpus(a), "bucket.json")
	testkit.Eventually(t, func() error {
		if err := os.Remove(description); err != nil {
			return err
		}
		return os.Mkdir(description, 0o700)
	})

	a.Execute(t.Context(), "bucket", "remove", "corpus", "--yes", "--wait", "0s")
	a.FollowOutput("bucket list", 0, "framedb bucket remove")
	a.Framedb("bucket info corpus", 3)
}

func TestRemediesRetireANodeWithData(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1)
	a, home := d.Agents[0], d.Add("n2", "FRAMEDB_NODE_TAG=edge")
	d.StartReady()

	a.Framedb("bucket create target", 0)
	home.Framedb("bucket create corpus", 0)
	home.Framedb("bucket create lost", 0)
	home.Framedb("storage create rows", 0)
	home.Framedb("object put rows/key "+agenttest.File(t, "text"), 0)
	agenttest.Must(t, putCorpus(home, "a", noiseSize))

	drained, _ := a.Execute(t.Context(), "node", "drain", "n2")
	a.Follow(strings.ReplaceAll(drained, "NEW/", "target/"), "framedb object cp")
	a.Framedb("object stat target/key", 0)

	old := folderOfCorpus(home)
	a.Follow(drained, "framedb bucket move corpus", "NEW", "n1")
	testkit.Until(t, "the old folder is deleted", testkit.Holds(func() bool {
		_, err := os.Stat(old)
		return os.IsNotExist(err)
	}))

	home.MustStop()
	home.KillServers()
	a.AwaitStatus(6, "agent n2 does not answer")
	agenttest.Must(t, checkCorpus(a, "a", noiseSize))

	// Without a terminal, --yes answers the question.
	for _, start := range []string{"framedb bucket remove", "framedb storage remove"} {
		args := testkit.RemedyArgs(t, refusal(a, "node remove n2 --yes"), start)
		a.Framedb(strings.Join(args, " ")+" --yes", 0)
	}
	a.Framedb("node remove n2 --yes", 0)
	a.AwaitStatus(0)
}
