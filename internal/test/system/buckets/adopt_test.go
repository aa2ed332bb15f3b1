package buckets

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

func folderOfCorpus(a *agenttest.Agent) string {
	a.T.Helper()
	folders, _ := filepath.Glob(filepath.Join(a.BodiesDir(), "corpus.*"))
	if len(folders) != 1 {
		a.T.Fatalf("got the folders %v, want one", folders)
	}
	return folders[0]
}

// otherIdentity returns the identity of the second folder of the bucket corpus.
func otherIdentity(a *agenttest.Agent, first string) string {
	folders, _ := filepath.Glob(filepath.Join(a.BodiesDir(), "corpus.*"))
	folders = slices.DeleteFunc(folders, func(folder string) bool { return folder == first })
	return strings.TrimPrefix(filepath.Ext(folders[0]), ".")
}

func copyFolder(t *testing.T, folder, into string) {
	t.Helper()
	agenttest.Must(t, os.MkdirAll(into, 0o700))
	_, err := agenttest.Output(exec.Command("rsync", "-a", "--delete", folder, into))
	agenttest.Must(t, err)
}

func wantNoDatabase(a *agenttest.Agent) {
	a.T.Helper()
	testkit.Until(a.T, "the database ends", testkit.Holds(func() bool { return len(a.PIDs("mariadb")) == 0 }))
}

func TestAdoptionTakesABucketOverOnlyFromANodeThatIsDown(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site")
	heir, home := d.Agents[0], d.Add("home")
	d.StartReady()
	fillCorpus(home)
	heir.Change("PUT", "/v1/ingestions/gate", `{"target": "corpus"}`)
	awaitCorpus(heir)

	// The copy has the pid file of a database that keeps running.
	copyFolder(t, folderOfCorpus(home), heir.BodiesDir())
	heir.Framedb("bucket adopt corpus", 4, "is live on node home", "--keep-data")
	heir.Framedb("bucket adopt corpus --node home", 0, "on node home", "ready")

	home.Kill()
	copyFolder(t, folderOfCorpus(home), heir.BodiesDir())
	body := buckettest.Bodies(t, heir.BodiesDir())[0]
	agenttest.Must(t, os.Rename(body, body+".late"))

	heir.AwaitOutput("bucket adopt corpus", 1, "on node n1", "large: its file", "1 of its 2 objects cannot be read")
	if len(home.PIDs("mariadb")) == 0 {
		t.Error("the adoption of a copy has ended the database of the original")
	}

	agenttest.Must(t, os.Rename(body+".late", body))
	awaitCorpus(heir)
	agenttest.Must(t, putCorpus(heir, "later", noiseSize))
	heir.Framedb("bucket remove corpus --keep-data", 4, `"gate"`)

	home.StartReady()
	wantNoDatabase(home)
	home.AwaitOutput("status", 0, folderOfCorpus(home), "is a copy of bucket corpus, which is on node n1")
	agenttest.Must(t, checkCorpus(home, "later", noiseSize))
	if got := buckettest.Bodies(t, home.BodiesDir()); len(got) != 1 {
		t.Errorf("got the bodies %v on the former node, want the one that it had", got)
	}
}

func TestAdoptionRefusesWhatIsNotAWholeBucket(t *testing.T) {
	t.Parallel()
	origin := t.TempDir()
	agenttest.Must(t, os.WriteFile(filepath.Join(origin, "a.txt"), []byte("linked"), 0o600))

	a := agenttest.Start(t, "FRAMEDB_ORIGINS="+origin)
	fillCorpus(a)
	a.Framedb("bucket link corpus/docs/ "+origin, 0)
	folder := folderOfCorpus(a)

	// Another deployment has mounted the same disk.
	other := agenttest.Start(t, "FRAMEDB_BODIES_DIR="+a.BodiesDir())
	other.Framedb("bucket adopt corpus", 4, "another agent serves")
	other.MustStop()
	awaitCorpus(a)

	a.Framedb("bucket remove corpus --keep-data", 0, "framedb bucket adopt corpus")
	if left := a.PIDs("mariadb"); len(left) > 0 {
		t.Fatalf("got the processes %v, want the removal to return after its database has ended", left)
	}

	a.Framedb("bucket adopt nothing", 3, "has no folder")
	a.Framedb("bucket adopt corpus --size much", 2, "is not a size")
	a.Framedb("bucket adopt corpus --node nowhere", 4, "unknown or down")

	renamed := filepath.Join(a.BodiesDir(), "other"+filepath.Ext(folder))
	agenttest.Must(t, os.Rename(folder, renamed))
	a.Framedb("bucket adopt other", 4, "is not a bucket's folder, or has been renamed")
	agenttest.Must(t, os.Rename(renamed, folder))

	description, database := filepath.Join(folder, "bucket.json"), filepath.Join(folder, "database")
	agenttest.Must(t, os.Rename(description, description+".away"))
	a.Framedb("bucket adopt corpus", 2, "does not say which size")
	agenttest.Must(t, os.WriteFile(description, []byte(`{"name": "cor`), 0o600))
	a.Framedb("bucket adopt corpus", 4, "is damaged", "--size")
	agenttest.Must(t, errors.Join(os.Rename(description+".away", description), os.Rename(database, database+".away")))
	a.Framedb("bucket adopt corpus", 4, "but not its database", "--rebuild")
	agenttest.Must(t, os.Rename(database+".away", database))

	// A new bucket takes the name, and its removal leaves the former one whole.
	a.AwaitOutput("status", 0, "--identity "+filepath.Ext(folder)[1:])
	a.Framedb("bucket create corpus", 0, "warning: the folder "+folder, "framedb bucket adopt corpus --node")
	a.Framedb("bucket adopt corpus --identity "+filepath.Ext(folder)[1:], 4, "another bucket has the name")
	a.Framedb("bucket remove corpus --keep-data", 0)
	a.Framedb("bucket adopt corpus", 2, "several folders", filepath.Ext(folder)[1:]+" (created 2")
	a.Framedb("bucket adopt corpus --identity "+otherIdentity(a, folder), 0, "ready")
	a.Framedb("bucket remove corpus", 0)
	a.Framedb("bucket link corpus/docs/ "+origin, 0, "warning: the folder "+folder)
	a.Framedb("bucket remove corpus", 0)

	a.AwaitOutput("status", 0, "It can be adopted")
	a.Framedb("bucket adopt corpus --wait 0", 5)
	if status, _ := a.RunStatus(); strings.Contains(status, "belongs to no bucket") {
		t.Errorf("got %s, want no notice of a folder that is in use", status)
	}
	a.Framedb("bucket adopt corpus", 0, "ready")
	awaitCorpus(a)
	a.Framedb("object get corpus/docs/a.txt -", 0, "linked")

	a.MustStop()
	if left := a.PIDs("mariadb"); len(left) > 0 {
		t.Errorf("got the processes %v, want the database to end with its agent", left)
	}
}

// A killed agent leaves its database running, with the files that it has opened.
func TestDatabaseOfAReplacedFolderIsStartedAgain(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	fillCorpus(a)
	folder, snapshots := folderOfCorpus(a), t.TempDir()
	a.MustStop()
	copyFolder(t, folder, snapshots)

	a.StartReady()
	awaitCorpus(a)
	agenttest.Must(t, putCorpus(a, "later", 100))
	a.Kill()
	former := a.PIDs("mariadb")[0]
	agenttest.Must(t, os.RemoveAll(folder))
	copyFolder(t, filepath.Join(snapshots, filepath.Base(folder)), a.BodiesDir())

	a.StartReady()
	testkit.Until(t, "the former database ends", testkit.Holds(func() bool { return !slices.Contains(a.PIDs("mariadb"), former) }))
	awaitCorpus(a)
	wantRefusal(t, checkCorpus(a, "later", 100), "404")
}

// An adoption that never became ready must not cost the folder, even if that has no body.
func TestRemovalOfAFailedAdoptionDeletesNothing(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	a.Framedb("bucket create corpus", 0, "ready")
	agenttest.Must(t, putCorpus(a, "small", 100))
	a.Framedb("bucket remove corpus --keep-data", 0)

	a.MustStop()
	a.Env = []string{"FRAMEDB_MARIADBD=/bin/false"}
	a.StartReady()
	a.Framedb("bucket adopt corpus --wait 0", 5)
	a.AwaitOutput("bucket list", 0, "creating", "framedb bucket repair corpus")
	a.Framedb("bucket remove corpus", 0)

	a.MustStop()
	a.Env = nil
	a.StartReady()
	a.Framedb("bucket adopt corpus", 0, "ready")
	testkit.Eventually(t, func() error { return checkCorpus(a, "small", 100) })
}
