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
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/internal/memory/framecache/arena"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/memory/sharedmem"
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
	Password   string // of Redis
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	// Dialer returns the dialer for a cluster's master. Without it, all connections are plaintext.
	Dialer func(wire.ClusterName) redisdial.Dialer
	// Crashes records the panics that close a connection; nil for none.
	Crashes *crashlog.Log
	// Local lets the Store keep the pixels of local sources; nil for none.
	Local LocalSources
}

// Store holds frames in shared memory. Safe for concurrent use.
type Store struct {
	cfg            Config
	log            *slog.Logger
	metrics        metrics
	ctx            context.Context // ends with Close
	stop           context.CancelFunc
	work           sync.WaitGroup // goroutines that follow masters, reap local frames, make segments and close them
	closedSegments atomic.Uint64  // how many segments were closed
	demand         demand

	mu        sync.Mutex
	arena     *arena.Arena                  // guarded by mu, like all fields below
	clusters  map[wire.ClusterName]*cluster // the clusters whose masters are tracked
	lru       lruList                       // unpinned frames, which can be evicted
	locals    locals
	grown     chan struct{} // closed when the next segment is made; nil if none is being made
	buffers   buffers
	shrinking bool  // shrink runs
	peak      int64 // most bytes in use since the last shrinkOnce
	closed    bool
}

// New makes a Store. It takes no memory before the first frame is read.
func New(cfg Config) (*Store, error) {
	s := &Store{cfg: cfg, log: cfg.Logger, arena: arena.New(cfg.Limit), clusters: map[wire.ClusterName]*cluster{}}
	s.lru.init()
	s.locals = locals{byID: map[string]*localFrame{}, byName: map[localName]*localFrame{}, reapers: map[wire.ClusterName]*reaper{}}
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
		task.Fatal(value)
	}
	s.mu.Unlock()
}

// contain calls f, and reports its panic instead of passing it on.
func (s *Store) contain(f func()) {
	if p := task.Catch(f); p != nil {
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
	// LocalID is optional: the ID in the descriptor that a stage has forwarded with this mark.
	LocalID string
}

func (q *query) mark(i int) Mark {
	if q.marks == nil {
		return Mark{}
	}
	return q.marks[i]
}

// lookupResult is the result for one key. The frame is pinned if it is in memory.
type lookupResult struct {
	status sharedmem.Status
	frame  *frame
	at     sharedmem.Location
}

// find answers a query.
func (s *Store) find(ctx context.Context, q query) []lookupResult {
	frames := s.claimLocal(q)
	if slices.Contains(frames, nil) {
		q.marks = s.claimForwarded(ctx, q, frames)
	}
	if slices.Contains(frames, nil) {
		if missing := s.claim(ctx, q, frames); len(missing) > 0 {
			missing[0].session.fill(ctx, missing)
		}
	}
	await(frames)
	all, unavailable := s.collect(q, frames)
	if unavailable > 0 {
		s.metrics.unavailable.Add(float64(unavailable))
	}
	return all
}

// collect lends the frames that are ready, and unpins and counts the others.
func (s *Store) collect(q query, frames []*frame) (all []lookupResult, unavailable int) {
	s.mu.Lock()
	defer s.unlock()
	all = make([]lookupResult, len(q.keys))
	for i, f := range frames {
		if f != nil && f.isReady() {
			all[i] = s.resultLocked(f, q.mark(i).At, q.quota)
			continue
		}
		if f != nil {
			s.unpinLocked(f)
		}
		all[i].status = sharedmem.ReadRedis
		unavailable++
	}
	return all, unavailable
}

// await waits until the frames are ready. It waits at most commitTimeout for the unbounded
// ones together; filling the others has a deadline.
func await(frames []*frame) {
	var late context.Context
	for _, f := range frames {
		switch {
		case f == nil || f.isReady():
		case !f.unbounded:
			<-f.ready
		default:
			if late == nil {
				var cancel context.CancelFunc
				late, cancel = context.WithTimeout(context.Background(), commitTimeout)
				defer cancel()
			}
			select {
			case <-f.ready:
			case <-late.Done():
			}
		}
	}
}

// claim pins a frame for each key that has none in frames yet. For keys that are not cached,
// it creates empty frames and also returns them in missing, which the caller must fill. It
// claims nothing if the session cannot serve the query.
func (s *Store) claim(ctx context.Context, q query, frames []*frame) (missing []*frame) {
	session := s.session(q.cluster)
	if session == nil || !session.canServe(ctx, q) {
		return nil
	}
	s.mu.Lock()
	defer s.unlock()
	if session.ended {
		return nil
	}
	now := time.Now()
	for i, key := range q.keys {
		if frames[i] != nil {
			continue
		}
		f, mark := session.frames[key], q.mark(i)
		if copied := session.forConsumers[key]; copied != nil && mark.At != 0 && copied.serves(mark.At) {
			f = copied
		} else if f != nil && (f.expired(now) || !f.serves(mark.At) || f.offered && q.fresh) {
			s.dropLocked(f)
			f = nil
		}
		if f == nil {
			f = &frame{key: key, count: mark.Count, session: session, table: session.frames, ready: make(chan struct{})}
			session.frames[key] = f
			missing = append(missing, f)
		}
		f.pins++
		s.lru.remove(f)
		frames[i] = f
	}
	return missing
}

// resultLocked returns the result for a claimed frame, and unpins it unless it is served.
func (s *Store) resultLocked(f *frame, mark int64, q *quota) lookupResult {
	result := lookupResult{status: sharedmem.InMemory, frame: f}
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

func (q *quota) release(n int64) { q.pinned -= n }
