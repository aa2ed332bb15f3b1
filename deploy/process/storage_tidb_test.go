package process_test

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// TestStorageRunsOnRealTiDB runs the tidb-server that FRAMEDB_TEST_TIDB_SERVER names.
// Without it there is none.
func TestStorageRunsOnRealTiDB(t *testing.T) {
	program := os.Getenv("FRAMEDB_TEST_TIDB_SERVER")
	if program == "" {
		t.Skip("set FRAMEDB_TEST_TIDB_SERVER to a tidb-server program")
	}
	fx := newFixture(t, func(c *process.Config) { c.TiDBServer = program })
	spec := storageSpec()
	seen := fx.applyStorage(disk, spec, secret("first"))
	server := login(seen, "first")
	info, err := server.Ask(fx.ctx)
	if err != nil || info.Engine != wire.EngineTiDB {
		t.Fatalf("it says that it is %+v, %v", info, err)
	}
	fx.put(server, "k", "v")
	pid := fx.storagePID(disk)

	for parameters, want := range map[string]string{
		`{"performance": {"txn-totl-size-limit": 20971520}}`: "performance.txn-totl-size-limit",
		`{"performance": {"txn-total-size-limit": "many"}}`:  "incompatible types",
		`{"log": {"level": "wrn"}}`:                          "wrn",
	} {
		spec.Parameters.TiDB = []byte(parameters)
		err := fx.ApplyStorage(fx.ctx, disk, spec, secret("first"))
		if !errors.Is(err, wire.ErrInvalidArgument) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", parameters, err)
		}
	}
	if fx.storagePID(disk) != pid {
		t.Error("refused parameters ended the server")
	}
	spec.Parameters.TiDB = []byte(`{"performance": {"txn-total-size-limit": 20971520}}`)
	fx.applyStorage(disk, spec, secret("first"))
	if fx.storagePID(disk) == pid {
		t.Error("other parameters, and the server is the same")
	}
	backend, err := sqlstore.OpenServer(fx.ctx, server, sqlstore.Config{})
	if err != nil {
		t.Fatal(err)
	}
	if got := backend.Limits().Txn; got != 20<<20 {
		t.Errorf("the limit of a transaction is %d", got)
	}
	backend.Close()

	fx.killStorage(disk)
	fx.applyStorage(disk, spec, deploy.StoragePassword{Password: "second", Former: "first", Changing: true})
	if _, err := server.Ask(fx.ctx); !errors.Is(err, wire.ErrForbidden) {
		t.Errorf("the former password: %v, want ErrForbidden", err)
	}
	server = login(seen, "second")
	fx.expect(server, "k", "v")
	fx.onePhase(server)

	if err := fx.RemoveStorage(fx.ctx, disk); err != nil {
		t.Fatal(err)
	}
	left, _ := os.ReadDir(filepath.Join(fx.cfg.Dir, ".storage"))
	sockets, _ := os.ReadDir(fx.cfg.SocketDir)
	if len(left)+len(sockets)+len(fx.processes()) > 0 {
		t.Errorf("after it was removed: %v, %v, %v", left, sockets, fx.processes())
	}
}

// TestStorageTiDBSurvivesKillDuringFirstStart kills the server at many moments of its first
// seconds: the next Apply makes it whole, and nobody ever gets in without the
// password.
func TestStorageTiDBSurvivesKillDuringFirstStart(t *testing.T) {
	program := os.Getenv("FRAMEDB_TEST_TIDB_SERVER")
	if program == "" {
		t.Skip("set FRAMEDB_TEST_TIDB_SERVER to a tidb-server program")
	}
	fx := newFixture(t, func(c *process.Config) { c.TiDBServer = program })
	killed := 0
	for after := 200 * time.Millisecond; after <= 1600*time.Millisecond; after += 200 * time.Millisecond {
		applied := make(chan error, 1)
		go func() { applied <- fx.ApplyStorage(fx.ctx, disk, storageSpec(), secret("first")) }()
		<-time.After(after)
		for _, pid := range fx.processes() {
			if syscall.Kill(pid, syscall.SIGKILL) == nil {
				killed++
			}
		}
		if err := <-applied; err != nil && !errors.Is(err, wire.ErrUnavailable) {
			t.Errorf("killed after %v: %v", after, err)
		}
		server := login(fx.applyStorage(disk, storageSpec(), secret("first")), "first")
		if _, err := login(fx.observeStorage(disk), "").Ask(fx.ctx); !errors.Is(err, wire.ErrForbidden) {
			t.Errorf("killed after %v, without a password: %v", after, err)
		}
		fx.put(server, "k", "v")
		fx.onePhase(server)
		if err := fx.RemoveStorage(fx.ctx, disk); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%d servers were killed", killed)
}

// onePhase looks how TiDB commits what a Put does, at its largest.
func (fx *fixture) onePhase(s sqlstore.Server) {
	fx.t.Helper()
	db, err := sql.Open("mysql", s.DSN())
	if err != nil {
		fx.t.Fatal(err)
	}
	defer db.Close()
	db.SetMaxOpenConns(1)
	tx, err := db.Begin()
	if err != nil {
		fx.t.Fatal(err)
	}
	for _, statement := range []string{
		"INSERT INTO framedb_uploads (version, dead, touched) VALUES ('v', 0, 1)",
		"INSERT INTO framedb_objects (k, version, expires, meta) VALUES ('x', 'v', 0, '')",
		"INSERT INTO framedb_chunks (version, n, sum, data) VALUES ('v', 0, 's', REPEAT('x', 4194304)), ('v', 1, 's', REPEAT('x', 4194304))",
	} {
		if _, err := tx.Exec(statement); err != nil {
			fx.t.Fatalf("%s: %v", statement, err)
		}
	}
	if err := tx.Commit(); err != nil {
		fx.t.Fatal(err)
	}
	var output string
	if err := db.QueryRow("SELECT @@tidb_last_txn_info").Scan(&output); err != nil || !strings.Contains(output, `"txn_commit_mode":"1pc"`) {
		fx.t.Errorf("it was committed by %s, %v", output, err)
	}
}
