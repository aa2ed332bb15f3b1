package buckets

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// matchesInFolder returns the paths below the folder of the bucket corpus that match a pattern.
func matchesInFolder(a *agenttest.Agent, pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(folderOfCorpus(a), pattern))
	return paths
}

// awaitRecords waits until the bucket of a release can be rebuilt.
func (s *site) awaitRecords() {
	testkit.Eventually(s.t, func() error {
		_, err := os.Stat(filepath.Join(s.folder(), "records", "complete"))
		return err
	})
}

func TestRecoveryFromADamagedDatabase(t *testing.T) {
	eachWriter(t, func(s *site, isOlder bool) {
		a := s.agent
		s.awaitRecords()
		a.KillServers()

		database, kept := filepath.Join(s.folder(), "database"), filepath.Join(s.folder(), ".set-aside-database-*")
		if isOlder {
			database, kept = filepath.Join(a.Dir, "storage", "corpus"), filepath.Join(a.Dir, "storage", ".set-aside-corpus-*")
		}
		agenttest.Must(s.t, os.WriteFile(filepath.Join(database, "data", "ibdata1"), []byte("damaged"), 0o600))
		a.StartReady()
		a.AwaitOutput("status", 0, "framedb bucket repair corpus", "up to 128 KiB is lost if", "may be damaged")

		s.follow("A lost database")
		s.wantWhole()

		if former, _ := filepath.Glob(filepath.Join(kept, "data", "ibdata1")); len(former) != 1 {
			s.t.Errorf("got %q, want the damaged database to be kept", former)
		}
	})
}

// awaitScheduledBackup returns the name of the last one.
func (s *site) awaitScheduledBackup() (name string) {
	testkit.Until(s.t, "a scheduled backup ends", testkit.Holds(func() bool {
		status, _ := s.agent.Storage("corpus")["status"].(map[string]any)
		name, _ = status["last_backup"].(string)
		return name != ""
	}))
	return name
}

// A bucket that Raft has not known is backed up as soon as it is ready, before anybody can restore it.
func TestRebuildKeepsTheBackupThatHasItsSmallObjects(t *testing.T) {
	t.Parallel()
	s := newSite(t, agenttest.Binary())
	s.shell("framedb bucket update corpus --backup '1 0 1 1 *' --backup-target s3 --backup-keep 1")
	whole := s.awaitScheduledBackup()

	// The next backup has another name.
	s.shell("framedb bucket update corpus --backup '2 0 1 1 *' --backup-target s3 --backup-keep 1")
	s.shell("framedb bucket remove corpus --keep-data")
	report := s.shell("framedb bucket adopt corpus --rebuild")
	s.awaitScheduledBackup()

	s.shell("framedb backup restore corpus " + whole)
	s.wantWhole()
	agenttest.Must(t, agenttest.ContainsAll(report, "--backup-keep"))
}

// A record that is a pipe holds the rebuild up.
func TestRebuildThatIsKilledIsNeverServedAndGoesOn(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site")
	home, other := d.Agents[0], d.Add("other")
	d.StartReady()
	home.AwaitOutput("bucket create corpus --node n1", 0, "ready")

	// The other agent sends the records to the bucket's node.
	testkit.Eventually(t, func() error { return putCorpus(other, "unrecorded", noiseSize) })
	pipe := matchesInFolder(home, "records/*/*.record")[0]
	agenttest.Must(t, putCorpus(other, "large", noiseSize))
	agenttest.Must(t, errors.Join(os.Remove(pipe), syscall.Mkfifo(pipe, 0o600)))

	home.Framedb("bucket adopt corpus --rebuild --wait 1ms", 5, "rebuild.json")
	home.AwaitOutput("storage info corpus", 0, "records are read")
	agenttest.Must(t, d.CatchUp())
	for _, a := range d.Agents {
		wantRefusal(t, checkCorpus(a, "large", noiseSize), "503", "being rebuilt")
	}

	home.Framedb("bucket adopt corpus --rebuild --wait 1ms", 5) // it joins the rebuild
	home.Framedb("bucket adopt corpus --wait 1ms", 4, "is being rebuilt")
	home.KillServers()
	agenttest.Must(t, os.Remove(pipe))

	// The disk is mounted late. A database below its mount point would be hidden then.
	folder, away := folderOfCorpus(home), filepath.Join(home.Dir, "unmounted")
	agenttest.Must(t, os.Rename(folder, away))
	d.StartReady()
	home.AwaitOutput("storage info corpus", 0, "mount their disk")
	if _, err := os.Stat(folder); err == nil {
		t.Fatalf("got a new folder %s, want the rebuild to wait for its disk", folder)
	}

	agenttest.Must(t, os.Rename(away, folder))
	testkit.Eventually(t, func() error { return checkCorpus(other, "large", noiseSize) })
	if kept := matchesInFolder(home, ".set-aside-*"); len(kept) != 1 {
		t.Errorf("got %q, want only the former database to be set aside", kept)
	}

	// The database is lost while its server runs.
	home.LoseFolder(filepath.Join(folderOfCorpus(home), "database"))
	other.Framedb("bucket adopt corpus --node n1 --rebuild", 1, "ready with 1 object", "it has no record", "1 stray kept")
	agenttest.Must(t, checkCorpus(other, "large", noiseSize))

	status, answer := other.Call(http.MethodPost, "/v1/buckets/corpus/adopt?wait=120s", `{"node": "n1", "rebuild": true}`)
	if report, _ := answer["last_rebuild"].(map[string]any); status != http.StatusOK || report["left_out"] != 1.0 {
		t.Errorf("got %d %v, want a report with one file that is left out", status, answer)
	}
}

func TestRebuildOfAReleasedBucketWaitsForItsRecords(t *testing.T) {
	t.Parallel()
	a := agenttest.New(t)
	_, a.Binary = agenttest.ReleaseOf(t, 6)
	a.StartReady()
	fillCorpus(a)

	// The upgraded agent has never seen the database, so it cannot have written the records.
	a.KillServers()
	database := filepath.Join(a.Dir, "storage", "corpus")
	agenttest.Must(t, os.Rename(database, database+".away"))
	a.Binary = agenttest.Binary()
	a.StartReady()
	a.AwaitOutput("bucket adopt corpus --rebuild", 4, "do not all have records")

	agenttest.Must(t, os.Rename(database+".away", database))
	awaitCorpus(a)
}
