// Package framecache caches frames in shared memory for the programs of this node. A frame
// is read from Redis once, and every reader gets a read-only view instead of a copy.
//
// [Store] holds the frames; [Server] hands them to other processes over a unix
// socket (see package sharedmem for the protocol). Actors in the agent call
// [Server.Lend].
package framecache

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/framecache/arena"
	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/client/sharedmem"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/crashlog"
)

// Masters finds the current master of a cluster.
type Masters interface {
	// Master returns the master's endpoint, and its unix socket if that is on this
	// node. It may block until ctx ends.
	Master(ctx context.Context, cluster wire.ClusterName) (master wire.Endpoint, socket string, err error)
}

// Config configures a Store.
type Config struct {
	// Limit bounds the shared memory, in bytes. A higher limit keeps frames longer. Shared
	// memory counts toward the agent's memory limit.
	Limit      int64
	Masters    Masters
	Password   string      // of Redis
	TLS        *deploy.TLS // nil if the agent has no certificates
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	// Crashes records the panics that close a connection; nil for none.
	Crashes *crashlog.Log
}

// Store holds frames in shared memory. Safe for concurrent use.
type Store struct {
	cfg     Config
	log     *slog.Logger
	metrics metrics
	ctx     context.Context // ends with Close
	stop    context.CancelFunc
	work    sync.WaitGroup // goroutines that follow masters, make segments and close them
	removed atomic.Uint64  // how many segments were closed

	mu        sync.Mutex
	arena     *arena.Arena                  // guarded by mu, like all fields below
	clusters  map[wire.ClusterName]*cluster // the clusters whose masters are tracked
	recent    recent                        // unpinned frames, which can be evicted
	growing   bool                          // a segment is being made
	shrinking bool                          // shrink runs
	peak      int64                         // most bytes in use since the last shrinkOnce
	closed    bool
}

// New makes a Store. It takes no memory before the first frame is read.
func New(cfg Config) (*Store, error) {
	s := &Store{cfg: cfg, log: cfg.Logger, arena: arena.New(cfg.Limit), clusters: map[wire.ClusterName]*cluster{}}
	s.recent.init()
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s, s.metrics.register(cfg.Registerer, s)
}

// Close closes the connections to Redis and waits for the Store's goroutines. It leaves
// the memory intact, because other processes may still read it. Close the Store before its
// Server.
func (s *Store) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.stop()
	s.work.Wait()
}

// unlock releases s.mu; call it with defer. A panic while s.mu is held ends the agent,
// because a half-updated arena could give one frame's memory to another.
func (s *Store) unlock() {
	if value := recover(); value != nil {
		job.Fatal(value)
	}
	s.mu.Unlock()
}

// contain calls f, and reports its panic instead of passing it on.
func (s *Store) contain(f func()) {
	if p := job.Catch(f); p != nil {
		s.log.Error("a shared-memory connection crashed", "panic", p)
		s.cfg.Crashes.Record(crashlog.SharedMemory, "", p)
	}
}

// MaxAge bounds staleness for requests that do not set Fresh: a served frame was still in
// Redis at most this long before the request.
const MaxAge = 600 * time.Millisecond

// query asks for frames of one cluster.
type query struct {
	cluster wire.ClusterName
	master  wire.Endpoint // where the caller would read them; zero for any master
	fresh   bool
	keys    []string
	marks   []Mark // nil, or one per key: selects exactly that frame, however long it has been cached
	quota   *quota // nil for none
}

// Mark distinguishes successive frames that were stored under the same key.
type Mark struct {
	Count string // the key of the frame's reference count; its expiry time is the mark
	At    int64
}

func (q *query) mark(i int) Mark {
	if q.marks == nil {
		return Mark{}
	}
	return q.marks[i]
}

// found is the result for one key. The frame is pinned if it is in memory.
type found struct {
	status sharedmem.Status
	frame  *frame
	at     sharedmem.Location
}

// find answers a query.
func (s *Store) find(ctx context.Context, q query) []found {
	all := make([]found, len(q.keys))
	frames, missing := s.claim(ctx, q)
	if frames == nil {
		for i := range all {
			all[i].status = sharedmem.ReadRedis
		}
		s.metrics.unavailable.Add(float64(len(all)))
		return all
	}
	if len(missing) > 0 {
		missing[0].of.fill(ctx, missing)
	}
	for _, f := range frames {
		<-f.ready // cannot block forever: filling from Redis or from a writer has a deadline
	}
	s.mu.Lock()
	defer s.unlock()
	for i, f := range frames {
		all[i] = s.foundLocked(f, q.mark(i).At, q.quota)
	}
	return all
}

// claim pins a frame for each key. For keys that are not cached, it creates empty frames
// and also returns them in missing, which the caller must fill. It returns nil if nothing
// can be served.
func (s *Store) claim(ctx context.Context, q query) (frames, missing []*frame) {
	session := s.session(q.cluster)
	if session == nil || !session.answers(ctx, q) {
		return nil, nil
	}
	s.mu.Lock()
	defer s.unlock()
	if session.ended {
		return nil, nil
	}
	now := time.Now()
	frames = make([]*frame, len(q.keys))
	for i, key := range q.keys {
		f := session.frames[key]
		mark := q.mark(i)
		if f != nil && (f.expired(now) || !f.serves(mark.At) || f.offered && q.fresh) {
			s.dropLocked(f)
			f = nil
		}
		if f == nil {
			f = &frame{key: key, count: mark.Count, of: session, ready: make(chan struct{})}
			session.frames[key] = f
			missing = append(missing, f)
		}
		f.pins++
		s.recent.remove(f)
		frames[i] = f
	}
	return frames, missing
}

// foundLocked returns the result for a claimed frame, and unpins it unless it is served.
func (s *Store) foundLocked(f *frame, mark int64, q *quota) found {
	result := found{status: sharedmem.InMemory, frame: f}
	switch {
	case f.missing, mark != 0 && mark != f.mark:
		result.status = sharedmem.Missing
		s.metrics.missing.Inc()
	case f.block.Size() == 0:
		result.status = sharedmem.ReadRedis
		s.metrics.full.Inc()
	case !q.take(f.block.Size()):
		result.status = sharedmem.ReadRedis
		s.metrics.quota.Inc()
	default:
		segment, offset := s.arena.Segment(f.block)
		result.at = sharedmem.Location{Segment: segment.ID, Offset: offset, Length: uint64(f.size)}
		s.metrics.served.Inc()
		return result
	}
	s.unpinLocked(f)
	result.frame = nil
	return result
}

// quota bounds the bytes that one reader pins. Its methods need Store.mu.
type quota struct{ pinned, limit int64 }

func (q *quota) take(n int64) bool {
	if q == nil {
		return true
	}
	if q.pinned+n > q.limit {
		return false
	}
	q.pinned += n
	return true
}

func (q *quota) give(n int64) { q.pinned -= n }
