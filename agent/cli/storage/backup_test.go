package storage

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

const (
	backupRow    = `{"name":"b","framedb_id":"archive","created":"2026-01-02T03:04:05Z","finished":"2026-01-02T03:04:09Z","objects":2,"bytes":2048`
	progressLine = `{"progress":{"name":"b","objects":1,"bytes":1024,"total_objects":2,"total_bytes":2048,"moved":1024}}` + "\n"
)

func lines(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", wire.MediaLines)
		w.Write([]byte(text))
	}
}

// TestBackupCommandsSendRequestsAndPrintResults checks the requests, output and exit code of each command.
func TestBackupCommandsSendRequestsAndPrintResults(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("GET /v1/backup-targets", []wire.BackupTarget{{Name: "s3", Endpoint: "h:1", Bucket: "backups"}})
	f.On("GET /v1/framedbs/archive/backups", lines("["+backupRow+`,"prefixes":["a/"],"skipped":1,"first_skipped":[{"key":"x","why":"bad"}]},{"name":"c","framedb_id":"archive","objects":0,"bytes":0,"damaged":"torn"}]`))
	f.On("GET /v1/framedbs/archive-redis-node-0/backups", lines("["+backupRow+"}]"))
	f.On("GET /v1/framedbs/site/backups", lines("["+backupRow+"}]"))
	f.On("POST /v1/framedbs/archive/backups", lines(progressLine+`{"result":`+backupRow+`,"sent":1024}}`+"\n"))
	f.On("POST /v1/framedbs/archive/backups/b/restore", lines(progressLine+`{"result":{"objects":1,"bytes":1024,"same":1,"kept":1,"first_kept":["k"],"expired":1}}`))
	f.On("POST /v1/framedbs/archive/backups/b/verify", lines(`{"result":{"objects":1,"bytes":1024,"damaged":1,"first_damaged":[{"key":"k","why":"bad"}]},"failure":{"success":false,"code":"corrupt","message":"one is damaged"}}`))
	f.On("DELETE /v1/framedbs/archive/backups/b", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	for _, c := range []struct {
		args, requests, prints string
		code                   int
	}{
		{"targets", "GET /v1/backup-targets", "TARGET  ENDPOINT  BUCKET   PREFIX\ns3      h:1       backups  -\n", 0},
		{"list archive", "GET /v1/framedbs/archive/backups?target=s3", "BACKUP  CREATED               TOOK  OBJECTS  SIZE   OF   NOTE\n" +
			"b       2026-01-02T03:04:05Z  4s    2        2 KiB  a/*  1 skipped, the first is \"x\": bad\nc       -                     -     -        -      -    cannot be read: torn\n", 0},
		{"list archive-redis-node-0", "GET /v1/framedbs/archive-redis-node-0/backups?target=s3",
			"BACKUP  CREATED               TOOK  OBJECTS  SIZE   OF   NOTE\nb       2026-01-02T03:04:05Z  4s    2        2 KiB  all  -\n", 0},
		{"list site", "GET /v1/framedbs/site/backups?target=s3",
			"BUCKET   BACKUP  CREATED               TOOK  OBJECTS  SIZE   OF   NOTE\narchive  b       2026-01-02T03:04:05Z  4s    2        2 KiB  all  -\n", 0},
		{"create archive --target s3 --name b --prefix a,b --key k --skip-damaged",
			`POST /v1/framedbs/archive/backups {"target":"s3","name":"b","prefixes":["a,b"],"keys":["k"],"skip_damaged":true}`,
			"BACKUP  CREATED               TOOK  OBJECTS  SIZE   OF   NOTE\nb       2026-01-02T03:04:05Z  4s    2        2 KiB  all  -\n1 KiB uploaded; any other data was already stored\n", 0},
		{"restore archive b --to other --prefix a --overwrite --ignore-expiry",
			`POST /v1/framedbs/archive/backups/b/restore {"target":"s3","to":"other","prefixes":["a"],"overwrite":true,"ignore_expiry":true}`,
			"1 object restored, 1 KiB; 1 there already; 1 skipped because they have expired\n1 object kept with different content, the first is k: they may be newer than the backup, and --overwrite replaces them\n", 0},
		{"restore archive latest", "GET /v1/framedbs/archive/backups?all_nodes=true&target=s3",
			"framedb: the backup c cannot be read, and may be the latest: choose one with framedb backup list archive, and give its name\n", 4},
		{"verify archive b", `POST /v1/framedbs/archive/backups/b/verify {"target":"s3"}`, "1 object intact, 1 KiB\ndamaged: k: bad\nframedb: one is damaged\n", command.ExitFailed},
		{"delete archive b", "DELETE /v1/framedbs/archive/backups/b?target=s3", "b  deleted\n", 0},
		{"verify archive b -o json", `POST /v1/framedbs/archive/backups/b/verify {"target":"s3"}`,
			"{\n  \"objects\": 1,\n  \"bytes\": 1024,\n  \"damaged\": 1,\n  \"first_damaged\": [\n    {\n      \"key\": \"k\",\n      \"why\": \"bad\"\n    }\n  ]\n}\nframedb: one is damaged\n", command.ExitFailed},
		{"create UP", "", "", command.ExitUsage}, {"restore archive", "", "", command.ExitUsage}, {"verify archive UP", "", "", command.ExitUsage}, {"list", "", "", command.ExitUsage},
		{"list nobody", "", "", command.ExitNotFound},
	} {
		o := clitest.Fixture{API: f}.Run(t, append([]string{"backup"}, strings.Fields(c.args)...)...)
		calls := slices.DeleteFunc(f.CallsWith(""), func(call string) bool { return call == "GET /v1/findings" })
		if o.Code != c.code || c.prints != "" && o.Stdout+o.Stderr != c.prints || c.requests != "" && calls[len(calls)-1] != c.requests {
			t.Errorf("%s: exit %d, asked %s\n%s%s", c.args, o.Code, calls[len(calls)-1], o.Stdout, o.Stderr)
		}
	}
	f.Answer("GET /v1/backup-targets", []wire.BackupTarget{{Name: "s3"}, {Name: "far"}})
	if o := (clitest.Fixture{API: f}).Run(t, "backup", "create", "archive"); o.Code != command.ExitUsage || !strings.Contains(o.Stderr, "one of s3, far") {
		t.Errorf("two targets: exit %d, %s", o.Code, o.Stderr)
	}
	f.Answer("GET /v1/backup-targets", nil)
	if o := (clitest.Fixture{API: f}).Run(t, "backup", "create", "archive"); o.Code != command.ExitNotFound {
		t.Errorf("no target: exit %d, %s", o.Code, o.Stderr)
	}
	if o := (clitest.Fixture{API: f, Terminal: true, Stdin: "n\n"}).Run(t, "backup", "delete", "archive", "b", "--target", "s3"); o.Code != command.ExitFailed || len(f.CallsWith("DELETE")) != 1 {
		t.Errorf("it was not confirmed: exit %d, %v", o.Code, f.CallsWith("DELETE"))
	}
	if o := (clitest.Fixture{API: f, Terminal: true}).Run(t, "backup", "create", "archive", "--target", "s3"); !strings.Contains(o.Stderr, "backing up [===============               ] 1 KiB/2 KiB 1/2 objects") {
		t.Errorf("the bar: %q", o.Stderr)
	}
}

func TestBackupCreateNamesTheDamageOfItsInstance(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.On("POST /v1/framedbs/archive/backups", lines(`{"result":`+backupRow+`,"sent":1024}}`+"\n"))
	f.Answer("GET /v1/findings", []wire.Finding{
		{Grade: wire.GradeWrong, Storage: "archive", What: "its database is damaged", Remedy: "Repair it.", Command: "framedb bucket repair archive"},
		{Grade: wire.GradeWrong, Storage: "other", What: "another one is damaged"},
		{Grade: wire.GradeWrong, Storage: "archive", What: "it has no schedule", Notice: true},
	})

	o := clitest.Fixture{API: f}.Run(t, "backup", "create", "archive", "--target", "s3")
	if o.Code != command.ExitOK || !strings.Contains(o.Stderr, "warning: its database is damaged") || !strings.Contains(o.Stderr, "framedb bucket repair archive") {
		t.Errorf("got exit code %d and %q, want 0 and the damage with its remedy", o.Code, o.Stderr)
	}
	if strings.Count(o.Stderr, "warning") > 1 {
		t.Errorf("got %q, want no notice, and nothing about another instance", o.Stderr)
	}
}

func TestBackupInitRefusesADirectoryThatALinkShows(t *testing.T) {
	t.Parallel()
	top := t.TempDir()
	for _, dir := range []string{"home/photos/below", "usb"} {
		command.Must(os.MkdirAll(filepath.Join(top, dir), 0o700))
	}
	command.Must(os.Symlink(filepath.Join(top, "home/photos"), filepath.Join(top, "alias")))

	row := clitest.Stored("corpus", wire.PhaseReady)
	row.Links = make([]wire.Link, 1)
	row.Links[0].Origin = filepath.Join(top, "home/photos")
	f := newFakeAPI(t)
	f.Answer("GET /v1/storage", []wire.PersistentInstance{row})

	for dir, want := range map[string]int{"home/photos": command.ExitUsage, "home/photos/below": command.ExitUsage, "home": command.ExitUsage, "alias": command.ExitUsage, "usb": command.ExitOK} {
		o := clitest.Fixture{API: f}.Run(t, "backup", "init", filepath.Join(top, dir))
		_, err := os.Stat(filepath.Join(top, dir, "framedb-backups"))
		if o.Code != want || (err == nil) != (want == command.ExitOK) {
			t.Errorf("%s: got exit code %d, %q and for its folder %v, want %d, and a folder only after a success", dir, o.Code, o.Stderr, err, want)
		}
	}
}

func TestBackupInitNeedsNoAgent(t *testing.T) {
	t.Parallel()
	absent := "unix://" + filepath.Join(t.TempDir(), "absent")

	if o := (clitest.Fixture{API: newFakeAPI(t)}).Run(t, "backup", "init", t.TempDir(), "--addr", absent); o.Code != command.ExitOK {
		t.Errorf("got exit code %d and %q, want 0", o.Code, o.Stderr)
	}
}
