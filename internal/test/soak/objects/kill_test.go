package objects

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// kills returns how many puts, deletes and copies a test interrupts: n of each, or 50 with
// FRAMEDB_TEST_LARGE.
func kills(n int) int {
	if os.Getenv("FRAMEDB_TEST_LARGE") != "" {
		return 50
	}
	return n
}

// Indexes into an objecttest.Pair.
const (
	disk   = 0
	memory = 1
)

// place holds the addresses of both databases, for passing to a child process.
type place struct {
	DSN   string
	Redis string // host:port
}

// open returns both stores and direct access to their databases. Abandoned uploads in
// Redis expire within seconds.
func (p place) open(t testing.TB) (objecttest.Pair, []objecttest.RawAccess) {
	t.Helper()
	c, err := sqlstore.Connector(p.DSN)
	if err != nil {
		t.Fatal(err)
	}
	backend, err := sqlstore.Open(t.Context(), sqlstore.Config{Connector: c})
	if err != nil {
		t.Fatal(err)
	}
	db := sql.OpenDB(c)
	rdb := redis.NewClient(&redis.Options{Addr: p.Redis, Password: redistest.Password})
	t.Cleanup(func() { backend.Close(); db.Close(); rdb.Close() })
	mem := redisstore.New(redisstore.Config{
		Master: fixedMaster{rdb}, UploadTTL: 10 * time.Second, ReadGrace: time.Second, PartSize: redisstore.BlockSize,
	})
	return objecttest.Pair{Stores: [2]*objects.Store{disk: objects.New(backend), memory: objects.New(mem)}},
		[]objecttest.RawAccess{disk: objecttest.SQL{DB: db}, memory: objecttest.Redis{Client: rdb}}
}

// fixedMaster is a master that never changes.
type fixedMaster struct{ *redis.Client }

func (f fixedMaster) Redis(context.Context) (*redis.Client, error) { return f.Client, nil }

// servers starts both databases. Redis syncs every write.
func servers(t *testing.T) (*mysqltest.Server, *redistest.Server, place) {
	t.Helper()
	s := mysqltest.Start(t, "--max-allowed-packet=2M")
	s.Settle()
	r := redistest.Start(t, "--appendonly", "yes", "--appendfsync", "always")
	return s, r, place{DSN: s.SocketDSN(), Redis: r.Addr()}
}

// TestObjectsSurviveDatabaseKill kills a database during puts, deletes and copies. Acknowledged changes
// must persist, refused ones must not, and no parts may leak.
func TestObjectsSurviveDatabaseKill(t *testing.T) {
	t.Parallel()
	s, r, at := servers(t)
	pair, raw := at.open(t)
	pair.Prepare(t)
	ledger := objecttest.NewLedger(t)
	for round, want := 0, kills(12); ledger.MinKills() < want && round < 4*want && !t.Failed(); round++ {
		if round%2 == 0 {
			killWhile(t, pair, ledger, disk, s)
		} else {
			killWhile(t, pair, ledger, memory, r)
		}
		ledger.Check(pair, true)
	}
	ledger.End(pair, raw...)
}

// killWhile kills and restarts one store's server at a random moment while writers run.
func killWhile(t *testing.T, pair objecttest.Pair, ledger *objecttest.Ledger, store int, server interface {
	Kill()
	Restart()
}) {
	t.Helper()
	var stop atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { pair.Write(t.Context(), ledger.Next(), &stop, ledger.Record) })
	<-time.After(atRandom()) // a random point, not a wait for something
	ledger.Killed(false, store)
	server.Kill()
	stop.Store(true)
	server.Restart()
}

// atRandom returns a random delay before a kill.
func atRandom() time.Duration { return 20*time.Millisecond + rand.N(300*time.Millisecond) }

// childPlace makes the test binary a client that is to be killed.
const childPlace = "FRAMEDB_TEST_OBJECTS_CHILD"

// TestHelperProcess is the child process of TestObjectsSurviveClientKill. It writes until it is killed, and
// prints each operation.
func TestHelperProcess(t *testing.T) {
	text := os.Getenv(childPlace)
	if text == "" {
		t.Skip("it runs only as the child process of another test")
	}
	var at place
	var from int
	if err := json.Unmarshal([]byte(text), &at); err != nil {
		t.Fatal(err)
	}
	fmt.Sscan(os.Getenv(childPlace+"_FROM"), &from)
	pair, _ := at.open(t)
	fmt.Println("ready")
	pair.Write(t.Context(), from, new(atomic.Bool), func(s objecttest.Step) { fmt.Println(s) })
}

// TestObjectsSurviveClientKill kills processes in the middle of puts, deletes and copies.
func TestObjectsSurviveClientKill(t *testing.T) {
	t.Parallel()
	_, _, at := servers(t)
	pair, raw := at.open(t)
	pair.Prepare(t)
	ledger := objecttest.NewLedger(t)
	for round, want := 0, kills(32); ledger.MinKills() < want && round < 4*want && !t.Failed(); round++ {
		killedClient(t, at, ledger)
		ledger.Check(pair, false)
	}
	ledger.End(pair, raw...)
}

// killedClient runs a client and kills it at a random point.
func killedClient(t *testing.T, at place, ledger *objecttest.Ledger) {
	t.Helper()
	text, err := json.Marshal(at)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestHelperProcess$", "-test.v=false")
	cmd.Env = append(os.Environ(), childPlace+"="+string(text), fmt.Sprint(childPlace, "_FROM=", ledger.Next()))
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	timer := time.AfterFunc(time.Minute, func() { cmd.Process.Kill() })
	defer timer.Stop()
	var rest strings.Builder
	for lines := bufio.NewScanner(out); lines.Scan(); {
		step, ok := objecttest.ParseStep(lines.Text())
		switch {
		case ok:
			ledger.Record(step)
		case lines.Text() == "ready":
			timer.Reset(atRandom())
		default:
			rest.WriteString(lines.Text() + "\n")
		}
	}
	io.Copy(io.Discard, out)
	cmd.Wait()
	ledger.Killed(true, disk, memory)
	if strings.Contains(rest.String(), "FAIL") {
		t.Errorf("the child failed by itself:\n%s", rest.String())
	}
}
