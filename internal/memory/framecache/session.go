package framecache

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/framecache/arena"
	"github.com/framedb/framedb/internal/memory/tracking"
)

const (
	// pingInterval is how often a master is pinged. Frames are served for MaxAge after the last
	// answered ping.
	pingInterval = 100 * time.Millisecond
	// restAfter is the time without requests after which a session rests. A resting session pings
	// only once in that time.
	restAfter = time.Second
	// idleAfter is how long a master is tracked after the last request.
	idleAfter = time.Minute
	// masterTimeout bounds the search for a master.
	masterTimeout = 5 * time.Second
	// freshTimeout bounds the wait for a ping's answer. After that, the reader does better to
	// read from Redis itself.
	freshTimeout = 500 * time.Millisecond
	// keyBatch bounds the values that Redis has to hold for one answer.
	keyBatch = 16
)

// cluster tracks the master of one cluster, in one goroutine.
type cluster struct {
	store *Store
	name  wire.ClusterName

	session     *session  // guarded by Store.mu: nil while the master is not reachable
	lastRequest time.Time // guarded by Store.mu
}

// session holds the frames read through one Tracker. They are all dropped when it ends.
type session struct {
	store   *Store
	cluster *cluster
	master  wire.Endpoint
	socket  string // of the master; "" is TCP
	tracker *tracking.Tracker
	wake    chan struct{}             // signals the first request after a rest
	woken   atomic.Pointer[time.Time] // when that request came; nil before the first rest

	frames map[string]*frame // guarded by Store.mu: frames that are not dropped
	// forConsumers holds the writers' copies that readers by key must not see. Store.mu guards it.
	forConsumers map[string]*frame
	offered      []*frame // guarded by Store.mu: writers' frames that have yet to expire
	ended        bool     // guarded by Store.mu
}

// session returns the session of a cluster. If there is none, it returns nil and starts
// one in the background.
func (s *Store) session(name wire.ClusterName) *session {
	s.mu.Lock()
	defer s.unlock()
	c := s.clusters[name]
	if c == nil {
		if s.closed {
			return nil
		}
		c = &cluster{store: s, name: name}
		s.clusters[name] = c
		s.work.Go(c.follow)
	}
	now := time.Now()
	if c.session != nil && now.Sub(c.lastRequest) >= restAfter {
		c.session.woken.Store(new(now))
		signal(c.session.wake)
	}
	c.lastRequest = now
	return c.session
}

// follow maintains a session with the cluster's master until the cluster is idle.
func (c *cluster) follow() {
	for c.wanted() {
		var err error
		c.store.contain(func() { err = c.serve(c.store.ctx) })
		if errors.Is(err, wire.ErrNotFound) {
			c.forget()
		}
		if c.store.ctx.Err() != nil {
			return
		}
		c.store.log.Debug("shared memory session ended", "cluster", c.name, "err", err)
		if !retry.Sleep(c.store.ctx, pingInterval) {
			return
		}
	}
}

// wanted reports whether the cluster had a recent request, and forgets it otherwise.
func (c *cluster) wanted() bool {
	c.store.mu.Lock()
	defer c.store.unlock()
	if c.store.clusters[c.name] == c && time.Since(c.lastRequest) < idleAfter {
		return true
	}
	c.forgetLocked()
	return false
}

// forget removes a cluster that does not exist. The next request starts over.
func (c *cluster) forget() {
	c.store.mu.Lock()
	defer c.store.unlock()
	c.forgetLocked()
}

func (c *cluster) forgetLocked() {
	if c.store.clusters[c.name] == c {
		delete(c.store.clusters, c.name)
	}
}

// Reasons to end a session.
var (
	errMasterChanged = errors.New("the cluster has another master")
	errSocketFound   = errors.New("the master can now be reached by its unix socket")
)

// serve runs one session until it ends.
func (c *cluster) serve(ctx context.Context) error {
	master, socket, err := c.master(ctx)
	if err != nil {
		return err
	}
	s := &session{
		store: c.store, cluster: c, master: master, socket: socket, wake: make(chan struct{}, 1),
		frames: map[string]*frame{}, forConsumers: map[string]*frame{},
	}
	cfg := tracking.Config{Network: "unix", Address: socket, Password: c.store.cfg.Password, Changed: s.changed}
	if dialer := c.store.cfg.Dialer; dialer != nil {
		cfg.Dialer = dialer(c.name)
	}
	cfg.Cluster = c.name
	if socket == "" {
		cfg.Network, cfg.Address = "tcp", net.JoinHostPort(master.Host, strconv.Itoa(master.Port))
	}
	if s.tracker, err = tracking.Open(ctx, cfg); err != nil {
		return err
	}
	defer s.tracker.Close()
	c.use(s)
	defer c.drop(s)
	return c.watch(ctx, s)
}

func (c *cluster) master(ctx context.Context) (wire.Endpoint, string, error) {
	ctx, cancel := context.WithTimeout(ctx, masterTimeout)
	defer cancel()
	return c.store.cfg.Masters.Master(ctx, c.name)
}

// watch returns when the session must end.
func (c *cluster) watch(ctx context.Context, s *session) error {
	for {
		select {
		case <-time.After(retry.NextTick(c.pingInterval())):
		case <-s.wake:
		case <-s.tracker.Done():
			return s.tracker.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
		if !c.wanted() {
			return nil
		}
		// No pings are sent during the lookup, so a slow lookup stops frames from being served.
		if err := s.checkMaster(ctx); err != nil {
			return err
		}
		s.tracker.Ping()
		s.expireOffered()
	}
}

func (c *cluster) pingInterval() time.Duration {
	c.store.mu.Lock()
	defer c.store.unlock()
	if time.Since(c.lastRequest) >= restAfter {
		return restAfter
	}
	return pingInterval
}

// checkMaster returns an error if the cluster has another master, or if a session over TCP could
// now use the unix socket.
func (s *session) checkMaster(ctx context.Context) error {
	master, socket, err := s.cluster.master(ctx)
	switch {
	case err != nil:
		return err
	case master != s.master:
		return errMasterChanged
	case s.socket == "" && socket != "":
		return errSocketFound
	}
	return nil
}

func (c *cluster) use(s *session) {
	c.store.mu.Lock()
	defer c.store.unlock()
	c.session = s
}

func (c *cluster) drop(s *session) {
	c.store.mu.Lock()
	defer c.store.unlock()
	c.session, s.ended = nil, true
	s.dropAllLocked()
}

func (s *session) dropAllLocked() {
	for _, f := range s.frames {
		s.store.dropLocked(f)
	}
	for _, f := range s.forConsumers {
		s.store.dropLocked(f)
	}
}

// changed drops the frames whose keys Redis has invalidated. If keys is nil, it drops all
// frames.
func (s *session) changed(keys []string) {
	s.store.mu.Lock()
	defer s.store.unlock()
	if keys == nil {
		s.dropAllLocked()
	}
	for _, key := range keys {
		if f := s.frames[key]; f != nil {
			s.store.dropLocked(f)
		}
		if f := s.forConsumers[key]; f != nil && !f.offered { // read from Redis after its writer failed
			s.store.dropLocked(f)
		}
	}
}

// canServe reports whether the session may serve a query: the caller would read from the
// same master, and the invalidations are up to date. Right after a rest, it checks the master and
// waits for a ping.
func (s *session) canServe(ctx context.Context, q query) bool {
	if q.master != (wire.Endpoint{}) && q.master != s.master {
		return false
	}
	if !q.fresh && time.Since(s.tracker.Confirmed()) < MaxAge {
		return true
	}
	woken := s.woken.Load()
	rested := woken != nil && time.Since(*woken) < freshTimeout
	if !q.fresh && !rested {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, freshTimeout)
	defer cancel()
	return (!rested || s.checkMaster(ctx) == nil) && s.tracker.Confirm(ctx) == nil
}

func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// fill reads frames from Redis. All of them are ready when it returns or panics.
func (s *session) fill(ctx context.Context, frames []*frame) {
	ready := 0
	defer func() {
		if ready < len(frames) { // a panic has interrupted an answer
			s.fail(frames[ready:])
			s.tracker.Close()
		}
	}()
	for batch := range slices.Chunk(frames, keyBatch) {
		reads := make([]tracking.Read, len(batch))
		for i, f := range batch {
			reads[i] = tracking.Read{Key: f.key, Mark: f.count}
		}
		end := ready + len(batch)
		s.tracker.Get(ctx, reads, func(i int, v tracking.Value) []byte {
			return s.store.allocValue(batch[i], v)
		}, func(i int, mark int64) {
			s.store.filled(batch[i], mark)
			ready++
		})
		s.fail(frames[ready:end])
		ready = end
	}
}

func (s *session) fail(frames []*frame) {
	for _, f := range frames {
		s.store.failed(f)
	}
}

// allocValue allocates memory for a value that is about to be read. It returns nil if the value
// is missing or does not fit.
func (s *Store) allocValue(f *frame, v tracking.Value) []byte {
	s.mu.Lock()
	defer s.unlock()
	f.missing, f.expires, f.formatted = v.Size < 0, v.Expires, !v.Expires.IsZero()
	if f.missing {
		return nil
	}
	block, ok := s.allocLocked(v.Size + crlfLength)
	if !ok {
		return nil
	}
	f.block, f.size = block, v.Size
	return s.arena.Bytes(block)[:v.Size]
}

// crlfLength is the length of the CRLF after a value. Leaving room for it saves system calls
// for large values.
const crlfLength = 2

// fullRetryDelay is the delay before a frame that did not fit is read from Redis again. It
// prevents repeated reads when the frame's other readers request it a moment later.
const fullRetryDelay = 100 * time.Millisecond

// filled completes a frame and wakes its waiters.
func (s *Store) filled(f *frame, mark int64) {
	s.mu.Lock()
	defer s.unlock()
	f.mark = mark
	switch {
	case f.missing:
		s.dropLocked(f)
	case f.block.Size() == 0:
		f.expires = time.Now().Add(fullRetryDelay)
	default:
		s.metrics.filled.Inc()
	}
	close(f.ready)
}

// failed ends the wait for a frame that could not be read.
func (s *Store) failed(f *frame) {
	s.mu.Lock()
	defer s.unlock()
	f.missing = false
	s.dropLocked(f)
	if f.block.Size() > 0 { // it was partly read
		s.arena.Free(f.block)
		f.block = arena.Block{}
	}
	close(f.ready)
}
