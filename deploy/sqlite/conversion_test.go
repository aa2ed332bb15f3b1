package sqlite

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

const (
	identity = "0123456789abcdef"
	password = "the-password-of-the-deployment"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// node has the bucket corpus, and plays its actor.
type node struct {
	t        *testing.T
	dir      string
	host     string
	row      *wire.PersistentInstance
	driver   *Driver
	isShared atomic.Bool
	room     atomic.Int64
	// serversOutliveIt keeps MariaDB running when this process dies.
	serversOutliveIt bool
	// stored has the size of each object.
	stored map[objects.Key]int
}

func describeNode(t *testing.T, dir, host string) *node {
	n := &node{t: t, dir: dir, host: host, row: &wire.PersistentInstance{ID: "corpus"}, stored: map[objects.Key]int{}}
	n.row.StorageSpec = wire.StorageSpec{NodeTag: "site", Bodies: &wire.Bodies{Node: "n1", Identity: identity}}
	n.row.ApplyDefaults()
	n.room.Store(math.MaxInt64)
	return n
}

func newNode(t *testing.T) *node {
	n := describeNode(t, proctest.TempDir(t), proctest.Loopback())
	n.start()
	t.Cleanup(func() {
		must(t, n.driver.Close(context.Background()))
		for _, pid := range proctest.Below(n.dir, "mariadb") {
			syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	must(t, n.bodies().Create())

	n.settle()
	for key, size := range map[objects.Key]int{"empty": 0, "größe 😀": 100, "row": bodies.MaxInline, "body": 300_000} {
		n.put(key, size)
	}
	return n
}

func (n *node) start() {
	servers, err := process.New(process.Config{
		Dir: filepath.Join(n.dir, "p"), FoldersDir: n.dir, Host: n.host, Node: "n1", Password: password,
		StorageOnly: true, DieWithParent: !n.serversOutliveIt,
	})
	must(n.t, err)

	n.driver = New(servers, Config{
		Node: "n1", Dir: n.dir, Files: &sqlitedb.Files{}, Password: password, Logger: slog.New(slog.DiscardHandler),
		IsPreferred: func() bool { return true }, IsShared: n.isShared.Load,
		Room: func() (int64, error) { return n.room.Load(), nil },
	})
}

func (n *node) restart() {
	must(n.t, n.driver.Close(n.t.Context()))
	n.start()
}

func (n *node) bodies() *folders.Dir {
	return buckets.New(buckets.Config{Node: "n1", Dir: n.dir}).Folders().Dir(n.row)
}

func (n *node) apply() {
	must(n.t, n.driver.InFolder(identity).ApplyStorage(n.t.Context(), n.row.ID, n.row.StorageSpec, deploy.StoragePassword{}))
}

// settle applies until the database runs, and has nothing left to do.
func (n *node) settle() (seen deploy.Storage) {
	testkit.Eventually(n.t, func() (err error) {
		seen, err = n.driver.InFolder(identity).ObserveStorage(n.t.Context(), n.row.ID)
		must(n.t, err)
		if seen.NeedsApply || !seen.Exists {
			n.apply()
		}
		if seen.NeedsApply || !seen.Running {
			return fmt.Errorf("got %+v", seen)
		}
		return nil
	})
	return seen
}

// withBackend opens the database that has the bucket now.
func (n *node) withBackend(f func(*sqlstore.Backend)) {
	seen := n.settle()
	at := sqlstore.Server{Address: net.JoinHostPort(seen.Host, strconv.Itoa(seen.Port)), User: "root", Password: password, Database: "framedb"}
	if seen.File != "" {
		at = n.driver.cfg.Files.At(seen.File).Server()
	}

	bucket := &bodies.Bucket{ID: n.row.ID, Identity: identity, Store: n.bodies(), Creating: len(n.stored) == 0}
	backend, err := sqlstore.OpenServer(n.t.Context(), at, sqlstore.Config{Bucket: bucket})
	must(n.t, err)
	defer backend.Close()
	f(backend)
}

func (n *node) put(key objects.Key, size int) {
	n.withBackend(func(b *sqlstore.Backend) {
		_, err := objects.New(b).Put(n.t.Context(), key, testkit.NoiseReader(string(key), int64(size)), objects.PutOptions{})
		must(n.t, err)
	})
	n.stored[key] = size
}

func (n *node) wantAll(inSQLite bool) {
	n.t.Helper()
	if seen := n.settle(); (seen.File != "") != inSQLite {
		n.t.Fatalf("got %+v, want SQLite to have the bucket: %t", seen, inSQLite)
	}

	n.withBackend(func(b *sqlstore.Backend) {
		var total int64
		for key, size := range n.stored {
			total += int64(size)
			got, _, err := objects.New(b).ReadAll(n.t.Context(), key, 1<<20)
			if err != nil || !bytes.Equal(got, testkit.Noise(string(key), size)) {
				n.t.Errorf("%s: got %d bytes and %v, want the %d that were put", key, len(got), err, size)
			}
		}
		if used, err := b.Usage(n.t.Context()); err != nil || used != total {
			n.t.Errorf("got a usage of %d and %v, want %d", used, err, total)
		}
	})
}

func (n *node) folder() *folder { return n.driver.folderOf(n.row.ID, identity) }

func (n *node) wantFinding(words string) {
	n.t.Helper()
	n.row.Status.Engine = wire.EngineSQLite
	if got := n.driver.Findings([]*wire.PersistentInstance{n.row}); len(got) != 1 || !strings.Contains(got[0].What, words) {
		n.t.Errorf("got the findings %+v, want one with %q", got, words)
	}
}

// envVictim makes a test the process that killBefore starts. It has the directory, the host and the step.
const envVictim = "FRAMEDB_TEST_VICTIM"

// killBefore converts the bucket in another process, which gets SIGKILL before a step. Its MariaDB keeps
// running, as that of an agent does.
func (n *node) killBefore(step string) {
	must(n.t, n.driver.Close(n.t.Context()))
	defer n.start()

	victim := exec.Command(os.Args[0], "-test.run", "^"+n.t.Name()+"$")
	victim.Env = append(os.Environ(), envVictim+"="+strings.Join([]string{n.dir, n.host, step}, "\n"))
	out, err := victim.CombinedOutput()
	if victim.ProcessState == nil || victim.ProcessState.Exited() {
		n.t.Fatalf("got %v, want a kill before %q\n%s", err, step, out)
	}
}

// convertUntilKilled returns only if the conversion has ended before the step of the order.
func convertUntilKilled(t *testing.T, order string) {
	fields := strings.Split(order, "\n")
	n := describeNode(t, fields[0], fields[1])
	n.serversOutliveIt = true
	n.start()
	n.settle()

	n.driver.beforeStep = func(next string) {
		if next == fields[2] {
			syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {}
		}
	}

	n.isShared.Store(true)
	n.apply()
	<-n.folder().conversion.done
	t.Errorf("the conversion has ended with %v", n.folder().conversion.err)
}

func TestConversionLosesNothingWhereverItIsKilled(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	if order := os.Getenv(envVictim); order != "" {
		convertUntilKilled(t, order)
		return
	}
	n := newNode(t)

	// Each put after a kill would be missing if a later attempt trusted the former copy.
	for _, step := range []string{"mark the folder", "discard a former copy", "start MariaDB", "close SQLite", "copy the rows", "switch to MariaDB"} {
		n.killBefore(step)
		n.wantAll(true)
		n.put(objects.Key("after the kill before "+step), 10)

		if _, err := os.Stat(filepath.Join(n.folder().path, deploy.DatabaseFolder)); err == nil {
			t.Errorf("%s: the unfinished copy stays", step)
		}
	}

	n.killBefore("set SQLite aside")
	n.wantAll(false)
	n.put("only in MariaDB", 10)

	// Not even a former file that is put back is opened again.
	kept, _ := filepath.Glob(filepath.Join(n.folder().path, setAsidePrefix+"*"))
	if len(kept) != 1 {
		t.Fatalf("got %v, want the former database", kept)
	}
	must(t, exec.Command("cp", "-a", kept[0], n.folder().dir()).Run())
	n.restart()
	n.wantAll(false)
}

func TestConversionKeepsLinksAndHiddenObjects(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n, ctx := newNode(t), t.Context()

	files := make([]bodies.LinkedFile, 2500) // several statements
	for i := range files {
		files[i] = bodies.LinkedFile{Key: objects.Key(fmt.Sprintf("l/%04d", i)), Size: int64(i) << 32, Modified: -int64(i)}
	}
	n.withBackend(func(b *sqlstore.Backend) {
		links := sqlstore.CatalogOf(b).Links()
		must(t, errors.Join(links.Prepare(ctx), links.PutFiles(ctx, 7, files), links.SaveState(ctx, 7, []byte("state"))))

		hidden, err := b.Hidden(ctx)
		must(t, err)
		_, err = objects.New(hidden).Put(ctx, "part", strings.NewReader("hidden"), objects.PutOptions{})
		must(t, err)
	})

	former := n.driver.cfg.Files.At(n.folder().file()).Server()
	n.isShared.Store(true)
	n.wantAll(false)
	if _, err := former.Ask(ctx); !errors.Is(err, wire.ErrUnavailable) || errors.Is(err, sqlstore.ErrNotApplied) {
		t.Errorf("got %v from the former database, want an ErrUnavailable that sqlstore does not repeat", err)
	}

	n.withBackend(func(b *sqlstore.Backend) {
		links := sqlstore.CatalogOf(b).Links()
		got, err := links.Files(ctx, 7, "", "", 5000)
		must(t, err)
		states, err := links.States(ctx)
		must(t, err)
		if fmt.Sprint(got) != fmt.Sprint(files) || string(states[7]) != "state" {
			t.Errorf("got %d files and the state %q, want the same %d files and their state", len(got), states[7], len(files))
		}

		hidden, err := b.Hidden(ctx)
		must(t, err)
		if part, _, err := objects.New(hidden).ReadAll(ctx, "part", 100); string(part) != "hidden" {
			t.Errorf("got %q and %v for the hidden object", part, err)
		}
	})
}

func TestConversionWaitsForRoomAndForMariaDB(t *testing.T) {
	t.Parallel()
	n := newNode(t)

	n.room.Store(100 << 20)
	n.isShared.Store(true)
	n.wantAll(true)
	n.wantFinding("a copy in MariaDB needs 193")

	n.room.Store(math.MaxInt64)
	n.driver.cfg.PrefersTiDB = true
	n.wantAll(true)
	n.wantFinding("tidb_server")
}

func TestConversionThatCannotStartMariaDBLeavesNothing(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newNode(t)

	n.row.Parameters.TiDB = []byte(`{"no_such_variable": 1}`)
	n.isShared.Store(true)
	n.wantAll(true)
	n.wantFinding("start MariaDB")

	if found, err := n.folder().readLayout(); err != nil || found.isConverting || found.hasServer {
		t.Errorf("got %+v and %v, want only the file", found, err)
	}
}

func TestConversionThatChangesAValueIsDiscarded(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newNode(t)

	// MariaDB pads this version to 16 bytes.
	raw := sql.OpenDB(n.driver.cfg.Files.At(n.folder().file()).File())
	defer raw.Close()
	_, err := raw.Exec("INSERT INTO framedb_uploads VALUES (x'01', 1, 0)")
	must(t, err)

	n.isShared.Store(true)
	n.wantAll(true)
	n.wantFinding("framedb_uploads: its copy of 1 rows differs")
}
