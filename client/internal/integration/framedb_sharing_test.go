package integration

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/internal/memory/sharedmem"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/planetest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// cacheFixture is an agent of this machine with a frame cache, and one source.
type cacheFixture struct {
	t        *testing.T
	plane    *planetest.Plane
	socket   string
	servers  *redistest.Cluster
	redis    *redis.Client // of the first master
	cluster  *frames.Cluster
	server   *framecache.Server
	refused  atomic.Bool
	readOnly atomic.Bool
	metrics  *prometheus.Registry
	master   atomic.Pointer[redistest.Server] // the master according to the frame cache
	stop     func()                           // ends the frame cache
}

// admit refuses everybody while refused is set.
func (s *cacheFixture) admit(*net.UnixConn, string) (bool, error) {
	if s.refused.Load() {
		return false, wire.Errorf(wire.CodeUnauthorized, "no")
	}
	return !s.readOnly.Load(), nil
}

// Master implements framecache.Masters.
func (s *cacheFixture) Master(ctx context.Context, name wire.ClusterName) (wire.Endpoint, string, error) {
	if name != "c1" {
		return wire.Endpoint{}, "", wire.ErrNotFound
	}
	if other := s.master.Load(); other != nil {
		return other.Endpoint, other.Socket, nil
	}
	return s.cluster.Master(ctx)
}

func newCacheFixture(t *testing.T, limit int64) *cacheFixture {
	t.Helper()
	return newCacheFixtureOf(t, limit, 1)
}

// newCacheFixtureOf uses a cluster with the given number of members.
func newCacheFixtureOf(t *testing.T, limit int64, members int) *cacheFixture {
	t.Helper()
	s := &cacheFixture{t: t, plane: planetest.Start(t), socket: filepath.Join(proctest.TempDir(t), "a")}
	s.servers = s.plane.AddCluster(t, "c1", members)
	s.redis = s.servers.Servers[0].Client()
	s.plane.Write(cam, "tag-a", "c1", "")
	s.cluster = frames.New(frames.Config{Password: redistest.Password}, "c1", s.servers.Members("c1"))
	t.Cleanup(func() { s.cluster.Close() })
	api := &http.Server{Handler: s.plane.Config.Handler}
	go api.Serve(listenUnix(t, s.socket))
	t.Cleanup(func() { api.Close() })
	s.start(limit)
	return s
}

// start starts the frame cache, as the agent does.
func (s *cacheFixture) start(limit int64) {
	s.t.Helper()
	s.metrics = prometheus.NewRegistry()
	store, err := framecache.New(framecache.Config{
		Limit: limit, Masters: s, Password: redistest.Password, Logger: slog.New(slog.DiscardHandler), Registerer: s.metrics,
	})
	if err != nil {
		s.t.Fatal(err)
	}
	server, err := framecache.Listen(s.socket, store, s.admit)
	if err != nil {
		s.t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve() }()
	s.server = server
	s.stop = sync.OnceFunc(func() {
		store.Close()
		server.Close()
		if err := <-served; err != nil {
			s.t.Errorf("the frame cache's socket: %v", err)
		}
	})
	s.t.Cleanup(s.stop)
}

func (s *cacheFixture) open() *client.FrameDB {
	s.t.Helper()
	db, err := client.Open(s.t.Context(), client.Config{Addrs: []string{"unix://" + s.socket}, NodeTags: []wire.NodeTag{"tag-a"}, RetryFor: time.Minute})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		if err := db.Close(); err != nil {
			s.t.Errorf("Close: %v", err)
		}
	})
	return db
}

// hold connects a program to the frame cache and returns its reader ID.
func (s *cacheFixture) hold(program *sharedmem.Client) (reader uint64) {
	testkit.Until(s.t, "a reader's connection", func() (err error) {
		reader, err = program.Hold(s.t.Context())
		return err
	})
	return reader
}

// lender returns the agent-side interface for lending frames to a program.
func (s *cacheFixture) lender() func(key string) *framecache.Loan {
	s.t.Helper()
	program := sharedmem.New(s.socket, func() string { return "" })
	s.t.Cleanup(program.Close)
	reader := s.hold(program)
	return func(key string) *framecache.Loan {
		return s.server.Lend(s.t.Context(), reader, "c1", []string{key}, nil)[0]
	}
}

func (s *cacheFixture) set(key string, value []byte) {
	s.t.Helper()
	if err := s.redis.Set(s.t.Context(), key, value, 0).Err(); err != nil {
		s.t.Fatal(err)
	}
}

// view looks at keys; each must be in shared memory soon.
func (s *cacheFixture) view(db *client.FrameDB, opts client.ViewOptions, keys ...string) *client.View {
	s.t.Helper()
	var view *client.View
	testkit.Until(s.t, "frames in shared memory", func() error {
		var err error
		view, err = db.ViewFrames(s.t.Context(), cam, keys, opts)
		if err != nil {
			s.t.Fatal(err)
		}
		if view.Shared == len(keys) {
			return nil
		}
		defer view.Release()
		return fmt.Errorf("%d of %d", view.Shared, len(keys))
	})
	return view
}

func listenUnix(t *testing.T, path string) net.Listener {
	t.Helper()
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	return l
}
