package forward

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// fixture is a forwarder in front of one Redis and its Sentinel.
type fixture struct {
	t               testing.TB
	redis, sentinel *redistest.Server
	addr, file      string
	stopped         chan struct{}
}

func newFixture(t testing.TB) *fixture {
	l := proctest.Listen(t)
	fx := &fixture{t: t, addr: l.Addr().String(), file: filepath.Join(t.TempDir(), "forwarder.conf"), stopped: make(chan struct{})}
	fx.newMaster()
	go func() {
		defer close(fx.stopped)
		if err := Serve(t.Context(), l, fx.file, slog.New(slog.DiscardHandler)); err != nil {
			t.Error(err)
		}
	}()
	t.Cleanup(func() { <-fx.stopped })
	return fx
}

// newMaster starts servers and puts them into the file. Previous ones keep running.
func (fx *fixture) newMaster() {
	fx.redis = redistest.Start(fx.t)
	fx.sentinel = redistest.StartSentinel(fx.t, fx.redis.Endpoint, 2, redistest.Password)
	fx.configure(redistest.Password, fx.redis.Endpoint)
}

func (fx *fixture) configure(password string, members ...wire.Endpoint) {
	text, _ := json.Marshal(Config{Password: password, Members: members, Sentinels: []wire.Endpoint{fx.sentinel.Endpoint}})
	must(fx.t, os.WriteFile(fx.file+".new", text, 0o600))
	must(fx.t, os.Rename(fx.file+".new", fx.file))
}

// send opens a connection and sends the password and one command.
func (fx *fixture) send(command string) *net.TCPConn {
	conn, err := net.Dial("tcp", fx.addr)
	must(fx.t, err)
	fx.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprintf(conn, "AUTH %s\r\n%s\r\n", redistest.Password, command)
	return conn.(*net.TCPConn)
}

func (fx *fixture) expect(conn net.Conn, reply string) {
	fx.t.Helper()
	want := "+OK\r\n" + reply + "\r\n"
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != want {
		fx.t.Fatalf("got %q, %v; want %q", got, err, want)
	}
}

func (fx *fixture) expectEnd(conn net.Conn) {
	fx.t.Helper()
	if rest, err := io.ReadAll(conn); err != nil || len(rest) > 0 {
		fx.t.Fatalf("got %q, %v; want the end of the connection", rest, err)
	}
}

func client(t testing.TB, addr string) *redis.Client {
	rdb := redis.NewClient(&redis.Options{Addr: addr, Password: redistest.Password, Protocol: 2, MaxRetries: -1, ReadTimeout: time.Minute})
	t.Cleanup(func() { rdb.Close() })
	return rdb
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestBytesArriveUnchanged(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	rdb := client(t, fx.addr)
	for _, size := range []int{0, 1, 300 << 10, 24 << 20} {
		frame := make([]byte, size)
		rand.Read(frame)
		must(t, rdb.Set(t.Context(), "frame", frame, 0).Err())
		if got, err := rdb.Get(t.Context(), "frame").Result(); err != nil || got != string(frame) {
			t.Errorf("a frame of %d bytes came back changed, with %d bytes: %v", size, len(got), err)
		}
	}
	conn := fx.send("PING")
	conn.CloseWrite() // as nc does
	fx.expect(conn, "+PONG")
	fx.expectEnd(conn)
}

func TestClientsLeaveAFormerMaster(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	conn := fx.send("INCR n")
	fx.expect(conn, ":1")
	fx.newMaster()
	fx.expectEnd(conn)
	fx.expect(fx.send("INCR n"), ":1")
}

func TestConnectionWaitsForMaster(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.redis.Kill()
	conn := fx.send("PING")
	fx.redis.Restart()
	fx.expect(conn, "+PONG")
}

func TestMasterIsFoundWithoutSentinels(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.sentinel.Kill()
	fx.expect(fx.send("PING"), "+PONG")
}

func TestLookupsFollowFile(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.configure("another password", fx.redis.Endpoint)
	masters, err := newTracker(fx.file, slog.New(slog.DiscardHandler))
	must(t, err)
	defer func() { masters.client.Close() }()
	fx.configure(redistest.Password, fx.redis.Endpoint)
	must(t, masters.reload())
	testkit.Until(t, "the new password is used", func() error {
		if masters.lookUp(t.Context()) == nil {
			return wire.ErrUnavailable
		}
		return nil
	})
	fx.configure(redistest.Password)
	must(t, masters.reload())
	if m := masters.lookUp(t.Context()); m != nil {
		t.Errorf("%v is not a member, yet it is taken for the master", m.Endpoint)
	}
}

func TestForwarderStopsWhenClusterIsGone(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.expect(fx.send("PING"), "+PONG")
	fx.redis.Kill()
	must(t, os.Remove(fx.file))
	select {
	case <-fx.stopped:
	case <-time.After(time.Minute):
		t.Fatal("it still runs")
	}
}

// BenchmarkForwarder compares one client that talks to Redis directly with one
// that goes through the forwarder.
func BenchmarkForwarder(b *testing.B) {
	fixture, ctx := newFixture(b), context.Background()
	compare := func(name string, size int, do func(*redis.Client) error) {
		for _, path := range [][2]string{{"direct", fixture.redis.Addr()}, {"forwarded", fixture.addr}} {
			b.Run(name+"/"+path[0], func(b *testing.B) {
				rdb := client(b, path[1])
				b.SetBytes(int64(size))
				for b.Loop() {
					must(b, do(rdb))
				}
			})
		}
	}
	compare("PING", 0, func(rdb *redis.Client) error { return rdb.Ping(ctx).Err() })
	for _, size := range []int{300 << 10, 1920 * 1080 * 3} {
		frame := make([]byte, size)
		key := fmt.Sprintf("%dKiB", size>>10)
		must(b, fixture.redis.Client().Set(ctx, key, frame, 0).Err())
		compare("SET-"+key, size, func(rdb *redis.Client) error { return rdb.Set(ctx, key, frame, 0).Err() })
		compare("GET-"+key, size, func(rdb *redis.Client) error { return rdb.Get(ctx, key).Err() })
	}
}
