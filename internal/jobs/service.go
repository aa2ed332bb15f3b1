// Package jobs processes the objects of a bucket's folder with any number of workers. A job's work
// is the objects that have no result for their content and the job's version. Only results, failures
// and the definition are stored, all as objects. See DESIGN.md.
package jobs

import (
	"context"
	"io"
	"log/slog"
	"net"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/singleflight"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/keysource"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/raftstore/state"
)

// Config configures a Service.
type Config struct {
	Node wire.NodeName
	View func() *state.View
	// Alive reports whether the agent of a node is alive.
	Alive    func(wire.NodeName) bool
	Store    func(wire.FrameDBID) *objects.Store
	Catalogs bodies.Catalogs
	// Dial connects to the Service of another node, which passes the connection to ServeNotes. It
	// concerns the jobs of this bucket, or of its set.
	Dial func(ctx context.Context, node wire.NodeName, bucket wire.FrameDBID) (io.ReadWriteCloser, error)
	// Prefetch verifies a large object of this node, or brings any other into this node's cache.
	Prefetch func(ctx context.Context, bucket wire.FrameDBID, key objects.Key, sum objects.Sum)
	// Hold is cache.Service.Hold, and CacheSize returns the limit of this node's cache. Like Prefetch, they
	// are called only for objects that are large or linked.
	Hold      func(v cache.Version, isPrefetched bool) (release func())
	CacheSize func() int64
	// PassedContent is that of cache.Service.
	PassedContent func(context.Context, cache.Version) objects.Sum
	// Spool returns a file for a result that cannot be stored at once.
	Spool func() (*folders.Spool, error)
	// IsPersonal is true for a user's own agent.
	IsPersonal bool
	// Links may be nil.
	Links  *links.Service
	Logger *slog.Logger
	// SampleScanTimeout limits how long a sample waits for its scans. 0 means the default. Tests set it.
	SampleScanTimeout time.Duration
}

// Service serves the workers that connect to this agent, and coordinates the jobs whose buckets it
// owns. It is safe for concurrent use. Each of its goroutines belongs to a connection, to a
// coordinator, which ends with its last worker, or to the count of a backlog.
type Service struct {
	cfg     Config
	metrics *metrics
	ctx     context.Context // ends with Close
	stop    context.CancelFunc

	// admissions makes the workers of a job join one at a time. Jobs share the locks by their hash.
	admissions [64]sync.Mutex

	// workers counts the connected workers, which share the cache.
	workers atomic.Int64

	backlogs backlogs
	// comparisons has the listings that compare a worker's function with those of the results.
	comparisons singleflight.Group

	mu     sync.Mutex
	active map[activeKey]*coordinator // guarded by mu
	work   sync.WaitGroup             // is added to under mu
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, active: map[activeKey]*coordinator{}}
	s.ctx, s.stop = context.WithCancel(context.Background())

	s.metrics = newMetrics(s)
	return s
}

// Metrics returns the collector of the Service's metrics.
func (s *Service) Metrics() prometheus.Collector { return s.metrics }

// Close disconnects all workers without blame, and waits for the goroutines.
func (s *Service) Close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()

	s.work.Wait()
}

// enter registers work for Close to wait for. It returns false once Close has begun.
func (s *Service) enter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.ctx.Err() != nil {
		return false
	}
	s.work.Add(1)
	return true
}

// contain is deferred by each goroutine. After a panic it calls end, so that only this connection
// or coordinator is lost.
func (s *Service) contain(job ID, end func()) {
	reason := recover()
	if reason == nil {
		return
	}

	s.logCrash(job, reason)
	end()
}

func (s *Service) logCrash(job ID, reason any) {
	s.cfg.Logger.Error("a part of a job has crashed", "job", job.String(), "panic", reason, "stack", string(debug.Stack()))
}

// ID names a job.
type ID = notes.JobID

// Scope says which keys a caller may use.
type Scope = keysource.Scope

// Members returns the bucket of this name, or the buckets of this set.
//
// Errors: ErrNotFound, ErrInvalidArgument (it is no bucket), ErrConflict (it is being removed).
func (s *Service) Members(id wire.FrameDBID) ([]*wire.PersistentInstance, error) {
	view := s.cfg.View()
	members := view.BucketsOf(id)
	if p, found := view.Persistent(id); found {
		members = []*wire.PersistentInstance{p}
	}
	_, isCluster := view.Cluster(wire.ClusterName(id))

	switch {
	case len(members) == 0 && !isCluster:
		return nil, wire.InField("bucket", wire.Errorf(wire.CodeNotFound, "bucket %q is unknown: framedb bucket list shows the buckets", id))
	case len(members) == 0 || !members[0].Layout().IsBucket():
		return nil, wire.InField("bucket", wire.Errorf(wire.CodeInvalidArgument,
			"%q is not a bucket, which a job needs: create one with framedb bucket create, and copy with framedb object cp", id))
	}

	members = slices.DeleteFunc(members, func(p *wire.PersistentInstance) bool { return p.Status.Phase == wire.PhaseRemoving })
	if len(members) == 0 {
		return nil, wire.InField("bucket", wire.Errorf(wire.CodeConflict, "bucket %q is being removed", id))
	}
	return members, nil
}

// home returns the bucket whose owner coordinates the jobs of all members: the first whose owner is
// alive. Agents may disagree for a moment. That costs work, but no result is wrong.
func (s *Service) home(id wire.FrameDBID) (*wire.PersistentInstance, error) {
	members, err := s.Members(id)
	if err != nil {
		return nil, err
	}

	for _, p := range members {
		if owner := p.Status.Owner; owner == s.cfg.Node || (owner != "" && s.cfg.Alive(owner)) {
			return p, nil
		}
	}
	return nil, wire.Errorf(wire.CodeUnavailable, "the node of bucket %s is down: framedb status shows why", id)
}

// dial connects to the owner of a bucket. Notes to this agent take the same way as any others.
func (s *Service) dial(ctx context.Context, home *wire.PersistentInstance) (*notes.Conn, error) {
	if home.Status.Owner != s.cfg.Node {
		conn, err := s.cfg.Dial(ctx, home.Status.Owner, home.ID)
		if err != nil {
			return nil, wire.Errorf(wire.CodeUnavailable, "node %s, which coordinates the job, does not answer: %s", home.Status.Owner, wire.AsError(err).Message)
		}
		return notes.NewConn(conn), nil
	}

	if !s.enter() {
		return nil, errStopping()
	}
	ours, theirs := net.Pipe()
	go func() {
		defer s.work.Done()
		s.ServeNotes(home.ID, theirs)
	}()
	return notes.NewConn(ours), nil
}

func errStopping() error { return wire.Errorf(wire.CodeUnavailable, "the agent is stopping") }
