package process_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Except for TestStorageRunsOnRealTiDB, these tests run MariaDB. They cover the driver and the MySQL
// protocol, not TiDB.

const disk = wire.FrameDBID("disk-1")

func storageSpec() wire.StorageSpec {
	s := wire.StorageSpec{NodeTag: "node-1"}
	s.ApplyDefaults()
	return s
}

func secret(password string) deploy.StoragePassword {
	return deploy.StoragePassword{Password: password}
}

func (fx *fixture) applyStorage(id wire.FrameDBID, s wire.StorageSpec, p deploy.StoragePassword) deploy.Storage {
	fx.t.Helper()
	if err := fx.ApplyStorage(fx.ctx, id, s, p); err != nil {
		fx.t.Fatalf("apply %s: %v", id, err)
	}
	seen := fx.observeStorage(id)
	if !seen.Running || seen.NeedsApply || seen.Reason != "" || seen.Ready != seen.Wanted || seen.Node != "node-1" {
		fx.t.Fatalf("after apply %s is %+v", id, seen)
	}
	return seen
}

func (fx *fixture) observeStorage(id wire.FrameDBID) deploy.Storage {
	fx.t.Helper()
	seen, err := fx.ObserveStorage(fx.ctx, id)
	if err != nil {
		fx.t.Fatalf("observe %s: %v", id, err)
	}
	return seen
}

func login(seen deploy.Storage, password string) sqlstore.Server {
	return sqlstore.Server{
		Address: net.JoinHostPort(seen.Host, strconv.Itoa(seen.Port)),
		User:    wire.DefaultStorageUser, Password: password, Database: wire.DefaultDatabase,
	}
}

func (fx *fixture) store(s sqlstore.Server) *objects.Store {
	fx.t.Helper()
	backend, err := sqlstore.OpenServer(fx.ctx, s, sqlstore.Config{PoolSize: 2})
	if err != nil {
		fx.t.Fatalf("open %s: %v", s.Address, err)
	}
	fx.t.Cleanup(func() { backend.Close() })
	return objects.New(backend)
}

func (fx *fixture) put(s sqlstore.Server, key objects.Key, value string) {
	fx.t.Helper()
	if _, err := fx.store(s).Put(fx.ctx, key, strings.NewReader(value), objects.PutOptions{}); err != nil {
		fx.t.Fatalf("put %s: %v", key, err)
	}
}

func (fx *fixture) expect(s sqlstore.Server, key objects.Key, value string) {
	fx.t.Helper()
	r, err := fx.store(s).Get(fx.ctx, key, objects.GetOptions{})
	if err != nil {
		fx.t.Fatalf("get %s: %v", key, err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || string(got) != value {
		fx.t.Fatalf("%s is %q, %v; want %q", key, got, err, value)
	}
}

// storagePID finds the server in the process table.
func (fx *fixture) storagePID(id wire.FrameDBID) int {
	fx.t.Helper()
	for _, pid := range fx.processes() {
		cmdline, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if bytes.Contains(cmdline, []byte("/"+string(id)+"/mariadbd.conf\x00")) || bytes.Contains(cmdline, []byte("/"+string(id)+"/tidb-server.conf\x00")) {
			return pid
		}
	}
	fx.t.Fatalf("no server of %s runs", id)
	return 0
}

// killStorage is kill -9, and waits until the driver sees it.
func (fx *fixture) killStorage(id wire.FrameDBID) {
	fx.t.Helper()
	if err := syscall.Kill(fx.storagePID(id), syscall.SIGKILL); err != nil {
		fx.t.Fatal(err)
	}
	fx.eventually(func() error {
		if fx.observeStorage(id).Running {
			return errors.New("it is still reported to run")
		}
		return nil
	})
}

func TestStorageIsCreatedRestartedAndRemoved(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	if seen := fx.observeStorage(disk); seen.Exists {
		t.Fatalf("before it was made it is %+v", seen)
	}
	seen := fx.applyStorage(disk, storageSpec(), secret("first"))
	server := login(seen, "first")
	info, err := server.Ask(fx.ctx)
	if err != nil || info.Engine != wire.EngineMariaDB || !strings.Contains(info.Version, "MariaDB") {
		t.Fatalf("it says that it is %+v, %v", info, err)
	}
	fx.put(server, "a/b", "kept")
	overSocket := server
	overSocket.Socket = seen.Socket
	fx.expect(overSocket, "a/b", "kept")
	if want := filepath.Join(fx.cfg.SocketDir, "_disk-1.sock"); seen.Socket != want {
		t.Errorf("its socket is %s, want %s", seen.Socket, want)
	}
	for _, wrong := range []string{"", "second", password} {
		if _, err := login(seen, wrong).Ask(fx.ctx); !errors.Is(err, wire.ErrForbidden) {
			t.Errorf("password %q: %v, want ErrForbidden", wrong, err)
		}
	}

	fx.killStorage(disk)
	if seen := fx.observeStorage(disk); !seen.NeedsApply || !strings.Contains(seen.Reason, "signal 9") || seen.Ready.TiDB != 0 {
		t.Errorf("killed it is %+v", seen)
	}
	if again := fx.applyStorage(disk, storageSpec(), secret("first")); again.Port != seen.Port {
		t.Errorf("its port was %d and is %d", seen.Port, again.Port)
	}
	fx.expect(server, "a/b", "kept")

	before := fx.storagePID(disk)
	fx.open()
	fx.applyStorage(disk, storageSpec(), secret("first"))
	if after := fx.storagePID(disk); after != before {
		t.Errorf("after a restart of the agent process %d became %d", before, after)
	}
	for range 2 {
		if err := fx.RemoveStorage(fx.ctx, disk); err != nil {
			t.Fatal(err)
		}
	}
	left, _ := os.ReadDir(filepath.Join(fx.cfg.Dir, ".storage"))
	sockets, _ := os.ReadDir(fx.cfg.SocketDir)
	if seen := fx.observeStorage(disk); seen.Exists || len(left)+len(sockets)+len(fx.processes()) > 0 {
		t.Errorf("after it was removed: %+v, %v, %v, %v", seen, left, sockets, fx.processes())
	}
}

func TestStorageInstancesRunSideBySide(t *testing.T) {
	fx := newFixture(t)
	done := make(chan error, 2)
	for _, id := range []wire.FrameDBID{"one", "two"} {
		go func() { done <- fx.ApplyStorage(fx.ctx, id, storageSpec(), secret("of-"+string(id))) }()
	}
	for range 2 {
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	one, two := login(fx.observeStorage("one"), "of-one"), login(fx.observeStorage("two"), "of-two")
	fx.put(one, "k", "in one")
	fx.put(two, "k", "in two")
	if err := fx.RemoveStorage(fx.ctx, "two"); err != nil {
		t.Fatal(err)
	}
	fx.expect(one, "k", "in one")
}

func TestStorageReportsPortInUse(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	seen := fx.applyStorage(disk, storageSpec(), secret("first"))
	fx.put(login(seen, "first"), "k", "v")
	fx.killStorage(disk)
	foreign, err := net.Listen("tcp", net.JoinHostPort(seen.Host, strconv.Itoa(seen.Port)))
	if err != nil {
		t.Fatal(err)
	}
	defer foreign.Close()
	err = fx.ApplyStorage(fx.ctx, disk, storageSpec(), secret("first"))
	if want := fmt.Sprintf("port %d", seen.Port); !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), want) {
		t.Errorf("with its port taken: %v", err)
	}
	if now := fx.observeStorage(disk); now.Running || !strings.Contains(now.Reason, "taken by another program") {
		t.Errorf("it is %+v", now)
	}
	fx.vacate(foreign)
	fx.applyStorage(disk, storageSpec(), secret("first"))
	fx.expect(login(seen, "first"), "k", "v")
}

// Parameters that the server rejects are reported and change nothing.
func TestRejectedStorageParametersChangeNothing(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	s := storageSpec()
	s.Parameters.TiDB = []byte(`{"max_connections": 33, "sql-mode": "ANSI_QUOTES"}`)
	seen := fx.applyStorage(disk, s, secret("first"))
	server := login(seen, "first")
	fx.put(server, "k", "v")
	before := fx.storagePID(disk)
	for parameters, want := range map[string]string{
		`{"no_such_thing": 1}`:       "no_such_thing",
		`{"max_connections": "5x"}`:  "5x",
		`{"datadir": "/"}`:           "leave it out",
		`{"socket\n": 1}`:            "not the name",
		`{"log": {"level": "info"}}`: "system variables",
		`{"sql_mode": "a\nb"}`:       "single-line",
	} {
		s.Parameters.TiDB = []byte(parameters)
		err := fx.ApplyStorage(fx.ctx, disk, s, secret("first"))
		if !errors.Is(err, wire.ErrInvalidArgument) || wire.AsError(err).Field != "parameters.tidb" || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", parameters, err)
		}
	}
	if now := fx.observeStorage(disk); !now.Running || fx.storagePID(disk) != before {
		t.Errorf("it was touched: %+v", now)
	}
	s.Parameters.TiDB = []byte(`{"max_connections": 34}`)
	fx.applyStorage(disk, s, secret("first"))
	if fx.storagePID(disk) == before {
		t.Error("it runs on with the former parameters")
	}
	fx.expect(server, "k", "v")
}

func TestStorageDataIsNeverRecreated(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	server := login(fx.applyStorage(disk, storageSpec(), secret("first")), "first")
	fx.put(server, "k", "v")
	fx.killStorage(disk)
	data := filepath.Join(fx.cfg.Dir, ".storage", "disk-1", "data")
	if err := os.Rename(data, data+".moved"); err != nil {
		t.Fatal(err)
	}
	err := fx.ApplyStorage(fx.ctx, disk, storageSpec(), secret("first"))
	if !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), "restore it") {
		t.Errorf("without its data: %v", err)
	}
	if err := os.Rename(data+".moved", data); err != nil {
		t.Fatal(err)
	}
	fx.applyStorage(disk, storageSpec(), secret("first"))
	fx.expect(server, "k", "v")
}

func TestStorageReportsFullDiskAndRecovers(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	dir := filepath.Join(fx.cfg.Dir, ".storage", "disk-1")
	full := func(name string) {
		t.Helper()
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink("/dev/full", filepath.Join(dir, name+".part")); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"storage.json", "setup.sql", "mariadbd.conf", "mariadbd.pid"} {
		full(name)
		err := fx.ApplyStorage(fx.ctx, disk, storageSpec(), secret("first"))
		if !errors.Is(err, wire.ErrDiskFull) || !strings.Contains(err.Error(), "free some there") {
			t.Errorf("%s: %v", name, err)
		}
	}
	fx.put(login(fx.applyStorage(disk, storageSpec(), secret("first")), "first"), "k", "v")
}

// Any other failure of a start would get the advice to repair the database.
func TestStorageReportsAStartThatFindsTheDiskFull(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	fx.applyStorage(disk, storageSpec(), secret("first"))
	fx.killStorage(disk)

	writtenByMariaDB := filepath.Join(fx.cfg.Dir, ".storage", "disk-1", "data", "mariadbd.pid")
	if err := errors.Join(os.RemoveAll(writtenByMariaDB), os.Symlink("/dev/full", writtenByMariaDB)); err != nil {
		t.Fatal(err)
	}

	err := fx.ApplyStorage(fx.ctx, disk, storageSpec(), secret("first"))
	if !errors.Is(err, wire.ErrDiskFull) || !strings.Contains(err.Error(), "free some there") {
		t.Errorf("got %v, want a full disk and its remedy", err)
	}
}

func TestStorageReportsMissingDatabaseProgram(t *testing.T) {
	fx := newFixture(t, func(c *process.Config) { c.MariaDB = "/nowhere/mariadbd" })
	err := fx.ApplyStorage(fx.ctx, disk, storageSpec(), secret("first"))
	if !errors.Is(err, wire.ErrUnavailable) || wire.AsError(err).Field != "mariadbd" || !strings.Contains(err.Error(), "apt-get install mariadb-server-core") {
		t.Errorf("without a program: %v", err)
	}
	if seen := fx.observeStorage(disk); seen.Exists {
		t.Errorf("something was made: %+v", seen)
	}
	fx.cfg.MariaDB = ""
	fx.open()
	fx.applyStorage(disk, storageSpec(), secret("first"))
}

func TestRefusedStorageChangesNothing(t *testing.T) {
	fx := newFixture(t)
	external := storageSpec()
	external.External = &wire.ExternalStorage{Address: "db:3306"}
	external.ApplyDefaults()
	for id, s := range map[wire.FrameDBID]wire.StorageSpec{"": storageSpec(), "../x": storageSpec(), "a": {}, "b": external} {
		if err := fx.ApplyStorage(fx.ctx, id, s, secret("x")); !errors.Is(err, wire.ErrInvalidArgument) {
			t.Errorf("%q: %v", id, err)
		}
	}
	if left, _ := os.ReadDir(fx.cfg.Dir); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}
