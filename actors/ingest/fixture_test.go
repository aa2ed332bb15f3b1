package ingest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestMain(m *testing.M) {
	redis.SetLogger(quietLogger{})
	if spec := os.Getenv(childEnv); spec != "" {
		child(spec)
		return
	}
	testkit.RunAndCheckLeaks(m)
}

type quietLogger struct{}

func (quietLogger) Printf(context.Context, string, ...any) {}

const source = wire.SourceID("cam-1")

// routes is a router that a test sets up.
type routes struct {
	mu  sync.Mutex
	all map[wire.SourceID]Route
}

func (r *routes) Route(s wire.SourceID) (Route, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	route, ok := r.all[s]
	if !ok {
		return Route{}, wire.Errorf(wire.CodeNotFound, "source %q is not known", s)
	}
	return route, nil
}

func (r *routes) set(s wire.SourceID, settings Settings, targets ...Target) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		r.all = map[wire.SourceID]Route{}
	}
	r.all[s] = Route{settings, targets}
}

// fixture is a service with one cluster of Redis behind it.
type fixture struct {
	t       testing.TB
	redis   *redistest.Cluster
	client  *redis.Client // of its server
	cluster *frames.Cluster
	memory  *Memory
	routes  *routes
	cfg     Config
	reg     *prometheus.Registry
	service *Service
	stop    func()
}

// newFixture starts a service; change may change its configuration first.
func newFixture(t testing.TB, change func(*Config)) *fixture {
	t.Helper()
	fx := &fixture{t: t, redis: redistest.StartCluster(t, 1), routes: &routes{}}
	fx.client = fx.redis.Servers[0].Client()
	fx.cluster = frames.New(frames.Config{Password: redistest.Password, RetryFor: 300 * time.Millisecond}, "c1", fx.redis.Members("c1"))
	t.Cleanup(func() { fx.cluster.Close() })
	fx.memory = NewMemory(fx.cluster)
	fx.routes.set(source, Settings{}, fx.target("rack-1"))
	fx.cfg = Config{Router: fx.routes, SpoolDir: filepath.Join(t.TempDir(), "spool"), SpillAfter: time.Minute, RetryFor: time.Second, SpoolMinFree: -1}
	if change != nil {
		change(&fx.cfg)
	}
	fx.start()
	return fx
}

func (fx *fixture) target(tag wire.NodeTag) Target {
	return Target{Name: OfTag(tag), NodeTag: tag, BackPressure: true, Destination: fx.memory}
}

// start starts a service with the fixture's configuration.
func (fx *fixture) start() {
	fx.t.Helper()
	fx.reg = prometheus.NewRegistry()
	fx.cfg.Registerer = fx.reg
	s, err := New(fx.cfg)
	if err != nil {
		fx.t.Fatal(err)
	}
	fx.service = s
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	var once sync.Once
	fx.stop = func() {
		once.Do(func() {
			cancel()
			if err := <-ended; err != nil {
				fx.t.Errorf("Run: %v", err)
			}
		})
	}
	fx.t.Cleanup(fx.stop)
	fx.eventually("the service runs", func() error { return s.checkRunning() })
}

func (fx *fixture) eventually(desc string, f func() error) {
	fx.t.Helper()
	testkit.Until(fx.t, desc, f)
}

// memoryIsReleased waits until all memory is released. A partition may still hold frames after
// Ingest returns.
func (fx *fixture) memoryIsReleased() {
	fx.t.Helper()
	fx.eventually("all memory is given back", func() error {
		if used := fx.service.memory.inUse(); used != 0 {
			return fmt.Errorf("%d bytes are in use", used)
		}
		return nil
	})
}

// spoolingEnds waits until frames are written directly, a moment after the spool is empty.
func (fx *fixture) spoolingEnds() {
	fx.t.Helper()
	fx.eventually("frames are written directly again", func() error {
		if st := fx.service.Status(); st.Spooling != 0 || len(st.Trouble) != 0 {
			return fmt.Errorf("%+v", st)
		}
		return nil
	})
}

func (fx *fixture) rdb() *redis.Client { return fx.client }

// frame is frame n of a source, with its number as data.
func frame(s wire.SourceID, n int) ingest.Frame {
	return ingest.Frame{Key: wire.NewFrameKey(s, 1, 1, uint64(n)), Sizes: []ingest.Size{
		{Name: "1x1", Data: []byte(fmt.Sprint("small ", n))}, {Name: "2x2", Data: []byte(fmt.Sprint("large ", n, strings.Repeat(" ", 2000)))},
	}}
}

// take ingests and fails unless every frame was taken.
func (fx *fixture) take(level ingest.Level, fs ...ingest.Frame) []ingest.Result {
	fx.t.Helper()
	results, err := fx.service.Ingest(fx.t.Context(), source, fs, Options{Level: level})
	if err != nil {
		fx.t.Fatalf("Ingest: %v", err)
	}
	for i, r := range results {
		if r.Error != nil {
			fx.t.Fatalf("frame %d: %v", i, r.Error)
		}
	}
	return results
}

// checkStored returns nil when Redis has the whole frame with this count.
func (fx *fixture) checkStored(f ingest.Frame, count string) error {
	ctx := fx.t.Context()
	rdb := fx.rdb()
	if got, err := rdb.Get(ctx, f.Key.Count()).Result(); err != nil || got != count {
		return fmt.Errorf("count of %s: %q, %v", f.Key, got, err)
	}
	for _, s := range f.Sizes {
		if got, err := rdb.Get(ctx, f.Key.Data(s.Name)).Bytes(); err != nil || string(got) != string(s.Data) {
			return fmt.Errorf("%s: %.50q, %v", f.Key.Data(s.Name), got, err)
		}
	}
	return nil
}

// nothingDropped fails when anything that was acknowledged was given up.
func (fx *fixture) nothingDropped() {
	fx.t.Helper()
	if n := fx.metric("dropped_frames_total"); n != 0 {
		fx.t.Errorf("%v frames were dropped", n)
	}
}

// metric is the sum of a counter or gauge over its labels.
func (fx *fixture) metric(name string) float64 {
	fx.t.Helper()
	families, err := fx.reg.Gather()
	if err != nil {
		fx.t.Fatal(err)
	}
	sum := 0.0
	for _, f := range families {
		if f.GetName() == "framedb_ingest_"+name {
			for _, m := range f.GetMetric() {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

// idle waits until nothing is in memory or on disk.
func (fx *fixture) idle() {
	fx.t.Helper()
	fx.eventually("everything is written", func() error {
		if bl := fx.service.Backlog(source); bl.MemoryFrames > 0 || bl.SpoolFrames > 0 {
			return fmt.Errorf("%+v, %+v", bl, fx.service.Status().Trouble)
		}
		return nil
	})
}

var (
	received = ingest.Level{Promise: ingest.Received}
	master   = ingest.Level{Promise: ingest.Master}
	durable  = ingest.Level{Promise: ingest.Durable}
)

// gatedDestination is a destination that records what passes, and can be slow or refuse.
type gatedDestination struct {
	Destination
	mu     sync.Mutex
	frames []string
	writes int
	closed chan struct{} // nil is open; else Store waits
	refuse error
}

func (g *gatedDestination) Store(ctx context.Context, batch frames.Lane, opts frames.PutOptions) ([]frames.Stored, error) {
	g.mu.Lock()
	closed, refuse := g.closed, g.refuse
	g.mu.Unlock()
	if closed != nil {
		select {
		case <-closed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if refuse != nil {
		return nil, refuse
	}
	stored, err := g.Destination.Store(ctx, batch, opts)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.writes++
	for i, f := range batch.Frames {
		if err == nil && !stored[i].Duplicate {
			g.frames = append(g.frames, f.Frame)
		}
	}
	return stored, err
}

func (g *gatedDestination) set(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
}

func (g *gatedDestination) order() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return append([]string(nil), g.frames...)
}

func isCode(err error, code wire.Code) bool { return err != nil && wire.CodeOf(err) == code }
