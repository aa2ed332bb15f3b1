package storage

import (
	"database/sql"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// restartWithTwoTargets gives an agent the backup targets first and second.
func restartWithTwoTargets(t *testing.T, a *agenttest.Agent) {
	t.Helper()
	first, second := t.TempDir(), t.TempDir()
	a.Framedb("backup init "+first, 0)
	a.Framedb("backup init "+second, 0)

	config := fmt.Sprintf("backup_targets: [{name: first, directory: %s}, {name: second, directory: %s}]", first, second)
	a.MustStop()
	a.Env = append(a.Env, "FRAMEDB_CONFIG="+agenttest.File(t, config))
	a.StartReady()
}

func wantNoBackupCommand(t *testing.T, out string) {
	t.Helper()
	if strings.Contains(out, "framedb backup") {
		t.Errorf("got\n%s\nwant no command that needs a backup target", out)
	}
}

func TestRemedyOfADamagedObjectFitsTheBackupTargets(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	a.Framedb("storage create rows", 0)
	a.Framedb("object put rows/key "+agenttest.File(t, strings.Repeat("x", 20_000)), 0)

	db, err := sql.Open("mysql", a.AwaitDatabase("rows", a.Password()).DSN())
	agenttest.Must(t, err)
	defer db.Close()
	_, err = db.ExecContext(t.Context(), "UPDATE data_table SET data = LEFT(data, 16330)")
	agenttest.Must(t, err)

	const finding = `object "key" of persistent instance rows is damaged`
	awaitFinding := func() (status string) {
		t.Helper()
		testkit.Eventually(t, func() error {
			// The command line would read the database itself, and the agent would not see the damage.
			a.Request(http.MethodGet, "/v1/framedbs/rows/objects/key", nil, nil)

			status, _ = a.RunStatus()
			return agenttest.ContainsAll(status, finding)
		})
		return status[strings.Index(status, finding):]
	}
	wantNoBackupCommand(t, awaitFinding())

	restartWithTwoTargets(t, a)
	a.Follow(awaitFinding(), "framedb backup list")

	// The target of the schedule is the one that has backups.
	a.Framedb("storage update rows --backup @daily --backup-target second", 0)
	a.AwaitStatus(6, "lacks 1 damaged object", "until the next scheduled backup")
	agenttest.Must(t, agenttest.ContainsAll(a.Follow(awaitFinding(), "framedb backup list"), "planned."))
	agenttest.Must(t, agenttest.ContainsAll(a.FollowOutput("storage info rows", 0, "framedb backup list"), "1 skipped"))
}

func TestRemedyAfterARebuildFitsTheBackupTargets(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t, agenttest.WithoutMariaDB)
	a.Framedb("bucket create corpus", 0)
	a.Framedb("object put corpus/large "+agenttest.File(t, string(testkit.Noise("large", 300_000))), 0)

	loseAndRebuild := func() (report string) {
		t.Helper()
		testkit.Until(t, "the records are complete", testkit.Holds(func() bool {
			markers, _ := filepath.Glob(filepath.Join(a.BodiesDir(), "corpus.*", "records", "complete"))
			return len(markers) == 1
		}))

		a.MustStop()
		databases, _ := filepath.Glob(filepath.Join(a.BodiesDir(), "corpus.*", "sqlite"))
		for _, database := range databases {
			agenttest.Must(t, os.RemoveAll(database))
		}

		a.StartReady()
		return a.FollowOutput("status", 0, "framedb bucket adopt")
	}
	wantNoBackupCommand(t, loseAndRebuild())

	restartWithTwoTargets(t, a)
	a.AwaitOutput("object put corpus/small "+agenttest.File(t, "text"), 0)
	a.Framedb("backup create corpus --target first --name nightly", 0)

	report := loseAndRebuild()
	agenttest.Must(t, agenttest.ContainsAll(a.Follow(report, "framedb backup list"), "nightly"))
	a.Follow(report, "framedb backup restore", "BACKUP", "nightly")
	a.Framedb("object stat corpus/small", 0)
	agenttest.Must(t, agenttest.ContainsAll(report, "--target second"))
}

func TestRemedyOfAVanishedDatabaseFreesTheNameOfABucketInAStore(t *testing.T) {
	t.Parallel()
	s3 := s3test.Start(t)
	s3.MakeBucket("bodies")
	config := fmt.Sprintf("stores: [{name: s3, endpoint: '%s', bucket: bodies, access_key_file: %s, secret_key_file: %s, insecure: true}]",
		s3.Endpoint, s3.AccessKeyFile, s3.SecretKeyFile)

	a := agenttest.Start(t, "FRAMEDB_CONFIG="+agenttest.File(t, config))
	put := "object put corpus/large " + agenttest.File(t, string(testkit.Noise("large", 300_000)))
	a.Framedb("bucket create corpus --store s3", 0)
	a.Framedb(put, 0)

	a.KillServers()
	agenttest.Must(t, os.RemoveAll(filepath.Join(a.Dir, "storage", "corpus")))
	a.StartReady()

	var advice string
	testkit.Eventually(t, func() error {
		advice, _ = a.RunStatus()
		return agenttest.ContainsAll(advice, "nothing is left of it")
	})

	begin, end, _ := strings.Cut(advice, "and end it")
	a.Framedb(strings.Join(testkit.RemedyArgs(t, begin, "framedb bucket remove"), " "), 5, "is being removed")
	a.Follow(end, "framedb bucket remove")

	a.Framedb("bucket create corpus --store s3", 0)
	a.Framedb(put, 0)
	a.AwaitStatus(0)
}
