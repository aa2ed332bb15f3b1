package process

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// TestTiDBConfigContainsDefaultsAndParameters needs no TiDB.
func TestTiDBConfigContainsDefaultsAndParameters(t *testing.T) {
	t.Parallel()
	s := &storage{place: place{id: "disk", dir: "/d/disk"}, socket: "/s/_disk.sock"}
	spec := wire.StorageSpec{Parameters: wire.StorageParameters{
		TiDB: []byte(`{"log": {"level": "warn"}, "performance": {"txn-total-size-limit": 104857600}, "lease": "45s", "x": [1, true]}`),
	}}
	got, err := tidb{}.config(s, &spec)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`store = "unistore"`, `path = "/d/disk/data"`, `socket = "/s/_disk.sock"`, `initialize-sql-file = "/d/disk/setup.sql"`,
		`tmp-storage-path = "/d/disk/tmp"`, `split-table = false`, `log.level = "warn"`, `performance.txn-total-size-limit = 104857600`, `lease = "45s"`, `x = [1,true]`, `status.report-status = false`,
	} {
		if !strings.Contains(string(got), want+"\n") {
			t.Errorf("%s is missing in\n%s", want, got)
		}
	}
	for parameters, want := range map[string]string{
		`{"path": "/"}`:                       "leave it out",
		`{"split-table": true}`:               "leave it out",
		`{"status": {"report-status": true}}`: "leave it out",
		`{"a.b": 1}`:                          "not a valid",
		`{"a": null}`:                         "has a value",
	} {
		spec.Parameters.TiDB = []byte(parameters)
		if _, err := (tidb{}).config(s, &spec); !errors.Is(err, wire.ErrInvalidArgument) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", parameters, err)
		}
	}
}

// TestTiDBRefusesParameters uses a script that behaves like TiDB 8.4: --config-check
// accepts misspelled settings, and --config-strict -V reports them.
func TestTiDBRefusesParameters(t *testing.T) {
	t.Parallel()
	s := &storage{place: place{dir: t.TempDir()}}
	const script = `#!/bin/sh
[ "$#" = 3 ] && [ "$2 $3" = "--config-strict -V" ] || { echo "config check successful"; exit 0; }
file=${1#--config=}
[ -z "$HOME" ] || { echo "it sees our environment"; exit 1; }
if grep -q txn-totl "$file"; then
	echo '[2026/12/01 12:03:22.530 +00:00] [FATAL] [terror.go:309] ["unexpected error"] [error="config file '"$file"' contained invalid configuration options: performance.txn-totl-size-limit; check TiDB manual"] [stack="github.com/pingcap\n\tx.go:309"]'
	exit 1
fi
if grep -q wrn "$file"; then
	echo "load config file: $file" >&2
	echo 'invalid config unrecognized level: "wrn"' >&2
	exit 1
fi
echo "Release Version: v8.4.0"
`
	program := filepath.Join(t.TempDir(), "tidb-server")
	if err := proctest.WriteFile(program, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	for conf, want := range map[string]string{
		"performance.txn-total-size-limit = 104857600": "",
		"performance.txn-totl-size-limit = 104857600":  "parameters.tidb: TiDB refuses the parameters: the configuration contained invalid configuration options: performance.txn-totl-size-limit; check TiDB manual",
		"log.level = \"wrn\"":                          `parameters.tidb: TiDB refuses the parameters: invalid config unrecognized level: "wrn"`,
	} {
		err := tidb{program}.check(t.Context(), s, []byte(conf))
		if want == "" && err == nil {
			continue
		}
		if e := wire.AsError(err); e == nil || e.Code != wire.CodeInvalidArgument || e.Field != "parameters.tidb" || e.Message != want {
			t.Errorf("%s: %v, want %q", conf, err, want)
		}
	}
	if left, err := os.ReadDir(s.dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestLastErrorIsFoundInTiDBLog(t *testing.T) {
	t.Parallel()
	for output, want := range map[string]string{
		`[2026/12/01 12:01:46.138 +00:00] [FATAL] [terror.go:309] ["unexpected error"] [error="toml: line 4 (last key \"a.b\"): incompatible types"] [stack="x\n\ty.go:1"] [stack="x"]` + "\n": `toml: line 4 (last key "a.b"): incompatible types`,
		"[2026/12/01 12:01:46.138 +00:00] [FATAL] [main.go:1] [x] [error=broken] [stack=x]\nexit\n":                                                                                            "broken",
		"[2026/12/01 12:01:46.138 +00:00] [WARN] [main.go:1] [x] [error=no]\ninvalid config x\n":                                                                                               "invalid config x",
		"panic: unsupported runtime\n\ngoroutine 1:\n\thack.go:41 +0xf\n":                                                                                                                      "panic: unsupported runtime",
		"": "",
	} {
		if got := lastErrorOfTiDB(output); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// An instance keeps its kind of server, whatever is installed later.
func TestStorageKeepsItsEngine(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "tidb-server")
	if err := os.WriteFile(program, []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name string
		cfg  Config
		has  kind
		want kind
	}{
		{"a new one is TiDB", Config{TiDBServer: program}, "", tidbServer},
		{"or else MariaDB", Config{}, "", mariadbServer},
		{"one that is MariaDB stays so", Config{TiDBServer: program}, mariadbServer, mariadbServer},
		{"one that is TiDB needs it", Config{TiDBServer: "/nowhere"}, tidbServer, ""},
		{"what was asked for is used or missed", Config{TiDBServer: "/nowhere"}, "", ""},
	} {
		db, err := c.cfg.database(c.has)
		switch {
		case c.want == "" && !errors.Is(err, wire.ErrUnavailable):
			t.Errorf("%s: %v, %v", c.name, db, err)
		case c.want != "" && (err != nil || db.kind() != c.want):
			t.Errorf("%s: %v, %v, want %s", c.name, db, err, c.want)
		}
	}
}

func TestNewStorageTakesTiDBOnlyOnRequest(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "tidb-server"), []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))

	db, err := new(Config).database("")
	if err != nil || db.kind() != mariadbServer {
		t.Errorf("got %v and %v, want MariaDB", db, err)
	}

	former := mariadbPaths
	t.Cleanup(func() { mariadbPaths = former })
	clear(mariadbPaths[:])
	t.Setenv("PATH", dir)

	if db, err := new(Config).database(""); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("without MariaDB: got %v and %v, want ErrUnavailable", db, err)
	}
	if db, err := new(Config).database(tidbServer); err != nil || db.kind() != tidbServer {
		t.Errorf("an existing instance: got %v and %v, want TiDB", db, err)
	}
}

// A tidb-server in PATH is preferred. Otherwise the one that tiup installed last is used.
func TestTiDBIsFoundInTiUPDirectory(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("TIUP_HOME", "")
	install := func(version string, at time.Time) string {
		dir := filepath.Join(home, ".tiup/components/tidb", version)
		program := filepath.Join(dir, "tidb-server")
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(program, []byte("#!/bin/sh\n"), 0o700), os.Chtimes(program, at, at)); err != nil {
			t.Fatal(err)
		}
		return program
	}
	now := time.Now()
	install("v8.9.0", now.Add(-time.Hour))
	last := install("v8.10.0", now)
	install("v7.1.0", now.Add(-2*time.Hour))
	if db, err := new(Config).tidb(); err != nil || db.program() != last {
		t.Errorf("%+v, %v; want %s", db, err, last)
	}
	t.Setenv("PATH", filepath.Join(home, ".tiup/components/tidb/v8.9.0"))
	if db, err := new(Config).tidb(); err != nil || filepath.Base(filepath.Dir(db.program())) != "v8.9.0" {
		t.Errorf("%+v, %v; want the one in PATH", db, err)
	}
	if db, err := (&Config{TiDBServer: "/nowhere"}).tidb(); err == nil {
		t.Errorf("%+v, where another one was asked for", db)
	}
}

// A server is recognized by its exact command line.
func TestStorageServerIsIdentifiedByCommandLine(t *testing.T) {
	t.Parallel()
	d := &Driver{cfg: Config{StorageDir: "/d/storage"}}
	for _, k := range []kind{mariadbServer, tidbServer} {
		s := server{kind: k, dir: "/d/storage/disk", Endpoint: wire.Endpoint{Host: "127.0.0.1", Port: 4000}}
		argv := append([]string{"/usr/sbin/x"}, s.args()...)
		if got, ok := d.storageServerOf(argv); !ok || got.conf() != s.conf() || got.Endpoint != s.Endpoint {
			t.Errorf("%v is %+v, %v", argv, got, ok)
		}
		for _, other := range [][]string{
			append(argv, "--more"), argv[:3], {"vi", argv[1], argv[2], "--port=x"},
			{"x", strings.Replace(argv[1], "/d/storage/", "/d/other/", 1), argv[2], argv[3]},
			{"x", strings.Replace(argv[1], "/disk/", "/.removed-disk/", 1), argv[2], argv[3]},
		} {
			if _, ok := d.storageServerOf(other); ok {
				t.Errorf("%v is taken for a server", other)
			}
		}
	}
}

func TestLastErrorIsFoundInMariaDBLog(t *testing.T) {
	t.Parallel()
	for output, want := range map[string]string{
		"2026-11-30 19:33:06 0 [Note] x\n2026-11-30 19:33:06 0 [ERROR] /usr/sbin/mariadbd: unknown variable 'foo=1'\n2026-11-30 19:33:06 0 [ERROR] Aborting\n": "/usr/sbin/mariadbd: unknown variable 'foo=1'",
		"ERROR: 1064  You have an error\n2026-11-30 19:33:06 0 [ERROR] Aborting\n":                                                                             "ERROR: 1064  You have an error",
		"something else": "something else",
	} {
		if got := lastErrorOf(output); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestTiDBCrashShowsCause(t *testing.T) {
	const cause = "panic: unsupported runtime"
	if got := lastErrorOfTiDB(cause + "\n\ngoroutine 1 [running]:\n\thack.go:41 +0xf\n"); got != cause {
		t.Errorf("got %q", got)
	}
}
