package pool

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// Config configures a Pool.
type Config struct {
	Locator Locator
	// Sentinels is used to find masters. If it is nil, each open cluster gets its own client.
	Sentinels *sentinel.Client
	// Authority and Directory are those of frames.Config.
	Authority *redisdial.Authority
	Directory frames.Directory
	// MaxOpen limits the open instances. At the limit an idle one is closed, or the call fails
	// with ErrOverloaded. Each persistent instance uses up to MaxConns connections, and each
	// cluster a few connections and two goroutines. Default 64.
	MaxOpen int
	// MaxConns limits the connections to one persistent instance. Additional transfers take
	// turns, statement by statement. Default 8.
	MaxConns int
	// IdleFor is how long an unused instance stays open. A longer time saves the next caller a
	// few milliseconds, but ties up server connections. Default 1 min.
	IdleFor time.Duration
	// Patience is how long a call without a deadline waits for an unavailable persistent
	// instance. Other calls wait until their deadline. Default 15 s.
	Patience time.Duration
	Logger   *slog.Logger // nil is silent

	// BucketOf returns nil for an instance that is not a bucket. It is asked on every call. Only an
	// agent sets it, because only agents open the database of a bucket.
	BucketOf func(wire.FrameDBID) (*bodies.Bucket, error)
	// Embedded returns the database for a Place.File. Only an agent sets it.
	Embedded func(path string) *sqlstore.Embedded
	// ObserveObject gets the result of each Open, Stat and Delete of a visible object, and of each
	// successful Put. It is called concurrently, and must not block. It may be nil.
	ObserveObject func(id wire.FrameDBID, key objects.Key, err error)
	// Outage names the nodes of an instance that are down, for the error of a call. It returns "" if there are none.
	// Only an agent sets it.
	Outage func(wire.FrameDBID) string
	// RefreshAddress is set for a Locator with a cache. It fetches an instance's active address, which
	// the next Locate returns. Unlike Doubt, it does not make concurrent calls of Locate wait.
	RefreshAddress func(ctx context.Context, id wire.FrameDBID)
	// Relocate is set for a Locator with a cache. It is Locate without the cache, which it updates.
	// The pool calls it when a connection fails or reaches another instance. It requires Directory.
	Relocate func(ctx context.Context, id wire.FrameDBID) (Place, error)
}

// defaultOpenTimeout limits the time to open an instance, including retries.
const defaultOpenTimeout = 30 * time.Second

// Pool keeps instances open. It is safe for concurrent use.
//
// Goroutines open instances, follow their active addresses and close idle ones. Close waits for them.
type Pool struct {
	cfg  Config
	ctx  context.Context // ends with Close
	stop context.CancelFunc
	work sync.WaitGroup

	openTimeout time.Duration // tests shorten it
	calls       calls

	mu      sync.Mutex
	open    map[string]*instance         // guarded by mu
	refused map[wire.FrameDBID]time.Time // guarded by mu; see Refusing
	closed  bool                         // guarded by mu
}

// instance is an instance that is open or being opened.
type instance struct {
	key   string
	ready chan struct{} // closed when backend or err is set
	// route is set at creation if the address of the database may change, and unfollow if it has several.
	route    *sqlconn.Route
	unfollow context.CancelFunc
	// These fields are set before ready is closed.
	backend objects.Backend
	members func([]wire.Instance) // updates a cluster's members; nil for storage
	close   func() error
	err     error

	// These are also set before ready is closed.
	sql     *sqlstore.Backend // nil unless the instance is persistent
	catalog bodies.Catalog    // nil unless the instance is a bucket

	// The remaining fields are guarded by Pool.mu.

	place   Place
	users   int
	since   time.Time // when the last user left
	timer   *time.Timer
	retired bool // removed from the pool; its last user closes it

	relocating bool  // see missed
	gone       error // the Locator's error, once it has said that the instance was removed
}

// New makes a pool; it opens nothing.
func New(cfg Config) *Pool {
	if cfg.MaxOpen == 0 {
		cfg.MaxOpen = 64
	}
	if cfg.MaxConns == 0 {
		cfg.MaxConns = 8
	}
	if cfg.IdleFor == 0 {
		cfg.IdleFor = time.Minute
	}
	if cfg.Patience == 0 {
		cfg.Patience = 15 * time.Second
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	p := &Pool{cfg: cfg, openTimeout: defaultOpenTimeout, open: map[string]*instance{}, refused: map[wire.FrameDBID]time.Time{}}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

// Store returns the store of an instance without opening it. Its methods can also return
// the Locator's errors, ErrOverloaded (MaxOpen instances are in use) and, after the pool
// is closed, ErrUnavailable. Closing the store does nothing.
func (p *Pool) Store(id wire.FrameDBID) *objects.Store {
	return objects.New(&backend{pool: p, id: id})
}

// Open returns the number of open instances.
func (p *Pool) Open() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.open)
}

// Close closes idle instances, cancels those being opened, and waits for both. An instance
// in use is closed by its last user.
func (p *Pool) Close() error {
	p.mu.Lock()
	for _, o := range p.open {
		p.retireLocked(o)
	}
	p.closed = true // no more goroutines start
	p.mu.Unlock()
	p.stop()
	p.work.Wait()
	return nil
}

// acquire returns the instance at place, opening it if needed. On success the caller must
// release it.
func (p *Pool) acquire(ctx context.Context, place Place) (*instance, error) {
	p.mu.Lock()
	o, err := p.takeLocked(place)
	p.mu.Unlock()
	if err != nil {
		return nil, err
	}
	select {
	case <-o.ready:
		err = o.err
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		p.release(o)
		return nil, err
	}
	return o, nil
}

func (p *Pool) takeLocked(place Place) (*instance, error) {
	if p.closed {
		return nil, wire.Errorf(wire.CodeUnavailable, "the connection pool is closed")
	}
	key := place.key()
	o := p.open[key]
	if o != nil && !o.place.same(&place) {
		p.retireLocked(o)
		o = nil
	}
	if o == nil {
		if err := p.makeRoomLocked(); err != nil {
			return nil, err
		}
		o = &instance{key: key, place: place, ready: make(chan struct{})}
		p.open[key] = o
		if place.managed && p.cfg.Relocate != nil {
			o.route = sqlconn.NewRoute(place.Address)
		}
		p.followLocked(o)
		p.work.Go(func() { p.connect(o, place) })
	}
	o.users++
	if o.timer != nil {
		o.timer.Stop()
	}
	p.updateMembersLocked(o, place)
	return o, nil
}

// makeRoomLocked closes the longest idle instance if the pool is full.
func (p *Pool) makeRoomLocked() error {
	if len(p.open) < p.cfg.MaxOpen {
		return nil
	}
	var idle *instance
	for _, o := range p.open {
		if o.users == 0 && (idle == nil || o.since.Before(idle.since)) {
			idle = o
		}
	}
	if idle == nil {
		e := wire.Errorf(wire.CodeOverloaded, "too many instances in use (%d); retry later", len(p.open))
		e.RetryAfter = time.Second
		return e
	}
	p.retireLocked(idle)
	return nil
}

// release undoes acquire. The last user of a retired instance closes it.
func (p *Pool) release(o *instance) {
	p.mu.Lock()
	o.users--
	last := o.users == 0
	if last && !o.retired {
		p.idleLocked(o)
	}
	last = last && o.retired
	p.mu.Unlock()
	if last {
		p.closeInstance(o)
	}
}

func (p *Pool) idleLocked(o *instance) {
	o.since = time.Now()
	if o.timer == nil {
		o.timer = time.AfterFunc(p.cfg.IdleFor, func() { p.expire(o) })
	} else {
		o.timer.Reset(p.cfg.IdleFor)
	}
}

// expire retires o when its idle timer fires, unless it was used meanwhile.
func (p *Pool) expire(o *instance) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o.users == 0 && time.Since(o.since) >= p.cfg.IdleFor {
		p.retireLocked(o)
	}
}

// retireLocked removes o from the pool. It is closed as soon as it has no users.
func (p *Pool) retireLocked(o *instance) {
	if o.retired {
		return
	}
	o.retired = true
	delete(p.open, o.key)
	if o.timer != nil {
		o.timer.Stop()
	}
	if o.users == 0 {
		p.work.Go(func() { p.closeInstance(o) })
	}
}

func (p *Pool) closeInstance(o *instance) {
	<-o.ready
	if o.unfollow != nil {
		defer o.unfollow()
	}
	if o.close == nil {
		return
	}
	if err := o.close(); err != nil {
		p.cfg.Logger.Warn("closing an instance failed", "framedb", o.key, "err", err)
	}
}
