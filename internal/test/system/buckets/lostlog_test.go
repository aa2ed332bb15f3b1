package buckets

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// swapLog stops the agent, moves its Raft log to the name away, and starts it with the log that has
// the name back. Without one it begins empty, as its advice for a damaged log says.
func swapLog(a *agenttest.Agent, away, back string) {
	a.T.Helper()
	a.MustStop()

	log := filepath.Join(a.Dir, "raft")
	agenttest.Must(a.T, os.Rename(log, log+"."+away))
	if back != "" {
		agenttest.Must(a.T, os.Rename(log+"."+back, log))
	}

	a.Binary = agenttest.Binary()
	a.StartReady()
}

func fillCorpus(a *agenttest.Agent) {
	a.T.Helper()
	a.Framedb("bucket create corpus", 0, "ready")
	agenttest.Must(a.T, putCorpus(a, "small", 100))
	agenttest.Must(a.T, putCorpus(a, "large", noiseSize))
}

func awaitCorpus(a *agenttest.Agent) {
	a.T.Helper()
	testkit.Eventually(a.T, func() error { return checkCorpus(a, "small", 100) })
	agenttest.Must(a.T, checkCorpus(a, "large", noiseSize))
}

func TestRemovalAfterALostLogKeepsTheFormerBucket(t *testing.T) {
	eachVersion(t, func(t *testing.T, writer string, isOlder bool) {
		a := agenttest.New(t)
		a.Binary = writer
		a.StartReady()
		fillCorpus(a)
		swapLog(a, "intact", "")

		// A new bucket has a folder of its own. Only an older one's database is in the way of an instance.
		a.Framedb("bucket create corpus", 0, "ready")
		a.Framedb("bucket remove corpus", 0)
		if isOlder {
			a.Execute(t.Context(), "storage", "create", "corpus", "--wait", "0")
			a.AwaitOutput("storage info corpus", 0, "another bucket", "deletes none of")
		} else {
			a.Framedb("storage create corpus", 0)
		}
		a.Framedb("storage remove corpus", 0)

		// A removal that does not wait for the database keeps it too.
		a.KillServers()
		a.StartReady()
		a.Execute(t.Context(), "bucket", "create", "corpus", "--wait", "0")
		a.Framedb("bucket remove corpus", 0)

		swapLog(a, "empty", "intact")
		awaitCorpus(a)
	})
}

func TestRemovalAfterALostLogKeepsTheFormerInstance(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	a.Framedb("storage create corpus", 0)
	agenttest.Must(t, putCorpus(a, "small", 100))
	swapLog(a, "lost", "")

	a.Framedb("bucket create corpus", 0, "ready")
	a.Framedb("bucket remove corpus", 0)

	a.Framedb("storage create corpus", 0)
	agenttest.Must(t, checkCorpus(a, "small", 100))
}

// startWithOutdatedLog returns an agent whose log has an earlier bucket corpus, which has been ready. The
// data is that of a later one, which writer has made. The log "intact" has that one.
func startWithOutdatedLog(t *testing.T, writer string) *agenttest.Agent {
	t.Helper()
	a := agenttest.New(t)
	a.Binary = writer
	a.StartReady()
	a.Framedb("bucket create corpus", 0)

	a.MustStop()
	log := filepath.Join(a.Dir, "raft")
	agenttest.Must(t, os.CopyFS(log+".copy", os.DirFS(log)))
	a.StartReady()
	a.Framedb("bucket remove corpus", 0)
	fillCorpus(a)

	swapLog(a, "intact", "copy")
	return a
}

func TestRemovalByARestoredLogKeepsTheLaterBucket(t *testing.T) {
	eachVersion(t, func(t *testing.T, writer string, isOlder bool) {
		a := startWithOutdatedLog(t, writer)
		if isOlder {
			a.AwaitOutput("storage info corpus", 0, "another bucket", "Put its own database back")
		} else {
			a.AwaitOutput("storage info corpus", 0, "the files of bucket corpus are not in")
		}
		a.Framedb("bucket remove corpus", 0)

		swapLog(a, "outdated", "intact")
		awaitCorpus(a)
	})
}

// The database has no label, and its server does not start, so nothing shows whose it is.
func TestRemovalSetsADatabaseAsideThatMayBeAnotherBuckets(t *testing.T) {
	t.Parallel()
	_, released := agenttest.ReleaseOf(t, 6)
	a := startWithOutdatedLog(t, released)

	a.KillServers()
	a.Env = []string{"FRAMEDB_MARIADBD=/bin/false"}
	a.StartReady()
	a.Framedb("bucket remove corpus", 0)

	kept, _ := filepath.Glob(filepath.Join(a.Dir, "storage", ".set-aside-corpus-*"))
	if len(kept) != 1 {
		t.Fatalf("got %v, want the database to be set aside", kept)
	}
	agenttest.Must(t, os.Rename(kept[0], filepath.Join(a.Dir, "storage", "corpus")))

	a.Env = nil
	swapLog(a, "outdated", "intact")
	awaitCorpus(a)
}
