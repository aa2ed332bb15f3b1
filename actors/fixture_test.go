package actors_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/framedb/framedb/actors"
	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/actors/sweep"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	node     = wire.NodeName("node-1")
	tag      = wire.NodeTag("node-1")
	password = "s3cret-of-the-test"
)

func TestMain(m *testing.M) {
	redis.SetLogger(quietLogger{}) // go-redis logs every failed dial
	testkit.RunAndCheckLeaks(m)
}

type quietLogger struct{}

func (quietLogger) Printf(context.Context, string, ...any) {}

// fixture is one agent's actors with a store and a driver.
type fixture struct {
	*actors.Actors
	t        *testing.T
	node     wire.NodeName
	store    *store
	gossip   *fakeGossip
	replica  *storetest.Replica
	driver   deploy.Driver
	storage  actors.Storage
	objects  sweep.Objects
	counts   *memory.Counts
	registry *prometheus.Registry
	timing   memory.Timing
	restarts actors.Restarts
	owning   actors.Ownership // zero for the defaults
	stop     func()
}

// shortTiming returns shorter intervals than the defaults.
func shortTiming() memory.Timing {
	t := memory.DefaultTiming()
	t.Ready, t.Unready, t.Acted = 500*time.Millisecond, 200*time.Millisecond, 50*time.Millisecond
	return t
}

func newFixture(t *testing.T, driver deploy.Driver) *fixture {
	t.Helper()
	return newFakeGossip().join(t, newStore(), node, driver)
}

// join adds an agent that carries tag and shares the store.
func (r *fakeGossip) join(t *testing.T, s *store, name wire.NodeName, driver deploy.Driver) *fixture {
	t.Helper()
	fx := &fixture{
		t: t, node: name, gossip: r, store: s, replica: s.Replicate(t), driver: driver, storage: storageOf(driver), timing: shortTiming(), registry: prometheus.NewRegistry(),
		restarts: actors.Restarts{First: time.Millisecond, Longest: 10 * time.Millisecond, Limit: 3, Window: time.Minute, Pause: 100 * time.Millisecond},
	}
	r.set(name, true)
	fx.store.must(t, state.RegisterNode{Node: wire.Node{Name: name, Tags: []wire.NodeTag{tag}}})
	return fx
}

// start runs the actors until stop or the end of the test.
func (fx *fixture) start() *fixture {
	fx.t.Helper()
	out := &tlog{t: fx.t}
	var err error
	fx.Actors, err = actors.New(actors.Config{
		Node: fx.node, Namespace: "framedb", Store: fx.replica, Driver: fx.driver, Storage: fx.storage, Objects: fx.objects, Counts: fx.counts,
		Leader: func() (bool, uint64) { return fx.gossip.isLeader(fx.node) }, Alive: fx.gossip.living, Answers: fx.gossip.probe,
		Logger:     slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelInfo})),
		Registerer: fx.registry, Timing: fx.timing, Restarts: fx.restarts, Ownership: fx.owning,
	})
	if err != nil {
		fx.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- fx.Run(ctx) }()
	stopped := false
	fx.stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		select {
		case err := <-ended:
			if !errors.Is(err, context.Canceled) || strings.Contains(err.Error(), "stop the actors") {
				fx.t.Errorf("run: %v", err)
			}
		case <-time.After(time.Minute):
			fx.t.Error("the actors do not stop within a minute")
		}
	}
	fx.t.Cleanup(fx.stop)
	return fx
}

// tlog shows the log when FRAMEDB_TEST_LOG is set.
type tlog struct{ t *testing.T }

func (l *tlog) Write(line []byte) (int, error) {
	if os.Getenv("FRAMEDB_TEST_LOG") != "" {
		os.Stderr.Write(append([]byte(l.t.Name()+" "), line...))
	}
	return len(line), nil
}

// eventually polls check until it returns nil, for up to a minute.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	testkit.Until(t, "waiting", check)
}

// spec returns a spec in which only forced failovers are quick: Sentinel waits a minute.
func spec(replicas int) wire.ClusterSpec {
	s := wire.ClusterSpec{NodeTag: tag, Replicas: replicas, Quorum: replicas/2 + 1, RecreateEmpty: true}
	s.ApplyDefaults()
	return s
}

func (fx *fixture) create(name wire.ClusterName, s wire.ClusterSpec) {
	fx.t.Helper()
	fx.store.must(fx.t, state.CreateClusters{Names: []wire.ClusterName{name}, Spec: s})
}

// ready waits until the cluster is ready in its newest generation.
func (fx *fixture) ready(name wire.ClusterName) wire.Cluster {
	fx.t.Helper()
	var row wire.Cluster
	eventually(fx.t, func() error {
		row = fx.store.cluster(name)
		if row.Status.Phase != wire.PhaseReady || row.Status.ObservedGeneration != row.Generation {
			return fmt.Errorf("%s is %s, generation %d of %d: %s", name, row.Status.Phase, row.Status.ObservedGeneration, row.Generation, row.Status.Reason)
		}
		return nil
	})
	return row
}

// owned waits until a node owns the cluster.
func (fx *fixture) owned(name wire.ClusterName, by wire.NodeName) {
	fx.t.Helper()
	eventually(fx.t, func() error {
		if s := fx.store.cluster(name).Status; s.Owner != by {
			return fmt.Errorf("%s is owned by %q in epoch %d: %s", name, s.Owner, s.OwnerEpoch, s.Reason)
		}
		return nil
	})
}

// machine is a real process driver on a directory of its own.
type machine struct {
	*process.Driver
	t   *testing.T
	cfg process.Config
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	return newMachineOf(t, node)
}

func newMachineOf(t *testing.T, name wire.NodeName) *machine {
	t.Helper()
	dir, err := os.MkdirTemp("", "f")
	if err != nil {
		t.Fatal(err)
	}
	m := &machine{t: t, cfg: process.Config{
		Dir: filepath.Join(dir, "d"), SocketDir: filepath.Join(dir, "s"), Password: password,
		Node: name, Host: proctest.Loopback(), AnyPort: true, DieWithParent: true,
	}}
	m.open()
	t.Cleanup(func() {
		m.Close(context.Background())
		m.cfg.StopOnClose = true
		m.open()
		m.Close(context.Background())
		for _, pid := range m.processes() {
			t.Errorf("process %d is left behind", pid)
			syscall.Kill(pid, syscall.SIGKILL)
		}
		os.RemoveAll(dir)
	})
	return m
}

func (m *machine) open() {
	m.t.Helper()
	d, err := process.New(m.cfg)
	if err != nil {
		m.t.Fatalf("open the driver: %v", err)
	}
	m.Driver = d
}

// processes finds what runs, independently of the driver.
func (m *machine) processes() []int {
	var pids []int
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, f := range files {
		cmdline, err := os.ReadFile(f)
		if err == nil && strings.Contains(string(cmdline), m.cfg.Dir+"/") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(f)))
			pids = append(pids, pid)
		}
	}
	return pids
}

// redis connects to a member, by TCP or by a socket path.
func (fx *fixture) redis(network, addr string) *redis.Client {
	rdb := redis.NewClient(&redis.Options{
		Network: network, Addr: addr, Password: password, Protocol: 2, DisableIdentity: true, MaxRetries: -1, DialerRetries: 1,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	})
	fx.t.Cleanup(func() { rdb.Close() })
	return rdb
}

// member is the row of one member.
func (fx *fixture) member(id wire.FrameDBID) wire.Instance {
	fx.t.Helper()
	row, ok := fx.store.View().Instance(id)
	if !ok {
		fx.t.Fatalf("member %s is not in the store", id)
	}
	return *row
}

func (fx *fixture) redisOf(i wire.Instance) *redis.Client {
	return fx.redis("tcp", fmt.Sprintf("%s:%d", i.Host, i.Port))
}

// kill is kill -9.
func (fx *fixture) kill(rdb *redis.Client) {
	fx.t.Helper()
	fx.signal(rdb, syscall.SIGKILL)
}

// signal sends a signal to a server and returns its process ID.
func (fx *fixture) signal(rdb *redis.Client, sig syscall.Signal) int {
	fx.t.Helper()
	info, err := rdb.Info(context.Background(), "server").Result()
	if err != nil {
		fx.t.Fatal(err)
	}
	_, rest, _ := strings.Cut(info, "process_id:")
	line, _, _ := strings.Cut(rest, "\r\n")
	pid, err := strconv.Atoi(line)
	if err != nil {
		fx.t.Fatal(err)
	}
	if err := syscall.Kill(pid, sig); err != nil {
		fx.t.Fatal(err)
	}
	return pid
}
