package buckets

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func putRow(a *agenttest.Agent, key string, data []byte, kind string) error {
	_, _, err := a.Request(http.MethodPut, corpusObjects+key, http.Header{wire.HeaderMetaPrefix + "Kind": {kind}}, bytes.NewReader(data))
	return err
}

// putRows fills several pages of each table. It stores one object after the other, so the pages are always the same.
func putRows(a *agenttest.Agent) {
	a.T.Helper()
	for i := range 200 {
		path, text := fmt.Sprintf("%srows/%03d", corpusObjects, i), fmt.Sprintf("row %03d %s", i, strings.Repeat("x", 400))
		_, _, err := a.Request(http.MethodPut, path, http.Header{"Content-Type": {"text/plain"}}, strings.NewReader(text))
		agenttest.Must(a.T, err)
	}
}

// readable returns the checksum and the metadata of each object of corpus that is listed and can be read.
func readable(a *agenttest.Agent) map[objects.Key]string {
	a.T.Helper()
	store, err := a.Client().Objects(a.T.Context(), "corpus")
	agenttest.Must(a.T, err)
	defer store.Close()

	page, err := store.List(a.T.Context(), objects.ListOptions{Limit: objects.MaxPage})
	agenttest.Must(a.T, err)
	var keys []objects.Key
	for _, o := range page.Objects {
		keys = append(keys, o.Key)
	}
	contents, err := store.GetMany(a.T.Context(), keys, 1<<30)
	agenttest.Must(a.T, err)

	all := map[objects.Key]string{}
	for _, c := range contents {
		if c.Err == nil {
			all[c.Info.Key] = fmt.Sprint(objects.SumOf(c.Data), c.Info.ContentType, c.Info.User)
		}
	}
	return all
}

func wantReadable(a *agenttest.Agent, want map[objects.Key]string) {
	a.T.Helper()
	if got := readable(a); !maps.Equal(got, want) {
		a.T.Fatalf("got %d readable objects that differ from the %d of before", len(got), len(want))
	}
}

// The release fills the bucket and makes the backup, which has no packs in data format 7.
func TestRepairOfDamagedPagesInMariaDB(t *testing.T) {
	t.Parallel()
	eachRelease(t, checkRepairInMariaDB)
}

func checkRepairInMariaDB(t *testing.T, released string) {
	s3 := s3test.Start(t)
	s3.MakeBucket("backups")
	a := agenttest.New(t, "FRAMEDB_CONFIG="+agenttest.File(t, fmt.Sprintf(
		"backup_targets:\n- {name: s3, endpoint: '%s', bucket: backups, access_key_file: %s, secret_key_file: %s, insecure: true}\n",
		s3.Endpoint, s3.AccessKeyFile, s3.SecretKeyFile)))
	a.Binary = released
	a.StartReady()

	a.Framedb("bucket create corpus", 0)
	putRows(a)
	agenttest.Must(t, putRow(a, "rows/100-large", testkit.Noise("large", noiseSize), "large"))
	agenttest.Must(t, putRow(a, "rows/190", []byte("row"), "marked"))
	a.Framedb("backup create corpus --name released", 0)
	agenttest.Must(t, putRow(a, "later", []byte("in no backup"), "later"))

	a.Deployment().Upgrade()
	a.AwaitOutput("object stat corpus/later", 0)
	want := readable(a)

	a.MustStop()
	buckettest.DamagePages(t, folderOfCorpus(a), "data_table", "row 100 ")
	a.Env = append(a.Env, "TMPDIR=/nonexistent") // as in a pod, whose root is read-only
	a.StartReady()
	a.AwaitOutput("object stat corpus/rows/100", 1, "is damaged")
	a.AwaitStatus(6, "the database of bucket corpus is damaged")

	// A write to the page would make MariaDB refuse all others.
	a.Framedb("object rm corpus/rows/100", 1, "is damaged")
	a.Framedb("object put corpus/rows/100 "+agenttest.File(t, "new"), 1, "is damaged")
	agenttest.Must(t, putRow(a, "later", []byte("in no backup"), "later")) // its page is intact
	if got := readable(a); len(got) < len(want)-80 || len(got) == len(want) || got["rows/100-large"] == "" {
		t.Errorf("got %d of %d objects, want all but the small ones of a page", len(got), len(want))
	}
	a.Framedb("backup create corpus --name partial --prefix rows/1 --skip-damaged", 0, "the database of bucket corpus is damaged")
	testkit.Eventually(t, func() error {
		return agenttest.ContainsAll(a.Metrics(), `framedb_bucket_database_damaged{bucket="corpus"} 1`, "framedb_problems 1")
	})

	// The next agent finds the damage without a read, and the other table has some too by then.
	testkit.Until(t, "the damage is noted", testkit.Holds(func() bool { return len(matchesInFolder(a, "database-damaged")) == 1 }))
	a.MustStop()
	buckettest.DamagePages(t, folderOfCorpus(a), "framedb_objects", "marked")
	a.StartReady()

	a.AwaitOutput("status", 0, "framedb bucket repair corpus")
	a.Framedb("bucket repair corpus", 1, "restored from the backup released", "from the backup released: rows/", "damaged in both tables", "may lack objects")
	wantReadable(a, want)
	a.AwaitStatus(0)
}

func TestDatabaseThatDoesNotStartGetsAHarmlessCure(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("a file of another user needs root")
	}

	const nobody = 65534
	a := agenttest.New(t, agenttest.WithMariaDB(), agenttest.AnonymousAdmin) // the test is another user
	program, err := os.ReadFile(agenttest.Binary())
	agenttest.Must(t, err)
	a.Binary = filepath.Join(a.Dir, "framedb")
	agenttest.Must(t, proctest.WriteFile(a.Binary, program, 0o755))
	agenttest.Must(t, os.Chown(a.Dir, nobody, nobody))
	a.Attr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}

	a.StartReady()
	a.Framedb("bucket create corpus", 0)
	putRows(a)
	want := readable(a)
	data := filepath.Join(folderOfCorpus(a), "database", "data")

	// follow runs the command that status prints, after which the agent is started again.
	follow := func(program string, words ...string) {
		t.Helper()
		a.StartReady()

		var status string
		testkit.Eventually(t, func() error {
			status, _ = a.RunStatus()
			return agenttest.ContainsAll(status, words...)
		})
		if strings.Contains(status, "bucket repair") || strings.Contains(status, "--rebuild") {
			t.Errorf("got\n%s\nwant no advice that loses something", status)
		}

		a.MustStop()
		_, err := agenttest.Output(a.Command(t.Context(), program, testkit.RemedyArgs(t, status, program+" ")...))
		agenttest.Must(t, err)
	}

	a.MustStop()
	agenttest.Must(t, os.WriteFile(filepath.Join(data, "aria_log_control"), make([]byte, 52), fs.ModePerm))
	follow("find", "not a valid aria control file", "has none of your data")

	agenttest.Must(t, os.Chown(filepath.Join(data, "framedb", "data_table.ibd"), 0, 0))
	follow("chown", "data_table.ibd belongs to the user 0")

	a.StartReady()
	a.AwaitStatus(0)
	a.AwaitOutput("object stat corpus/rows/100", 0)
	wantReadable(a, want)
}
