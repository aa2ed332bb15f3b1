// Package pool opens instances by their FrameDB ID and caches the connections.
//
// Programs get a store from client.Client.Objects. This package keeps the symbols of earlier
// releases, and gains no others: the code is in internal/storage/pool.
package pool

import (
	"context"
	"log/slog"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/objects/sqlstore"
	"github.com/framedb/framedb/client/redisdial"
	"github.com/framedb/framedb/client/sentinel"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/pool"
)

type (
	// Place holds the address and credentials of an instance.
	Place = pool.Place
	// Locator finds instances. It is asked on every call, so it should answer from memory.
	Locator = pool.Locator
	// Doubter is implemented by a Locator with a cache. The pool calls it after a failure.
	Doubter = pool.Doubter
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
	// with ErrOverloaded. Default 64.
	MaxOpen int
	// MaxConns limits the connections to one persistent instance. Default 8.
	MaxConns int
	// IdleFor is how long an unused instance stays open. Default 1 min.
	IdleFor time.Duration
	// Patience is how long a call without a deadline waits for an unavailable persistent
	// instance. Default 15 s.
	Patience time.Duration
	Logger   *slog.Logger // nil is silent
}

// Pool keeps instances open. It is safe for concurrent use.
type Pool struct {
	pool *pool.Pool
}

// New makes a pool; it opens nothing.
func New(cfg Config) *Pool {
	return &Pool{pool.New(pool.Config{
		Locator:   cfg.Locator,
		Sentinels: cfg.Sentinels,
		Authority: cfg.Authority,
		Directory: cfg.Directory,
		MaxOpen:   cfg.MaxOpen,
		MaxConns:  cfg.MaxConns,
		IdleFor:   cfg.IdleFor,
		Patience:  cfg.Patience,
		Logger:    cfg.Logger,
	})}
}

// Store returns the store of an instance without opening it. Its methods can also return the
// Locator's errors, ErrOverloaded and, after the pool is closed, ErrUnavailable.
func (p *Pool) Store(id wire.FrameDBID) *objects.Store { return p.pool.Store(id) }

// Open returns the number of open instances.
func (p *Pool) Open() int { return p.pool.Open() }

// Refusing returns the persistent instances on which a call has failed in the last five minutes
// because the database had too many connections.
func (p *Pool) Refusing() []wire.FrameDBID { return p.pool.Refusing() }

// Usage estimates the bytes that a persistent instance uses.
//
// Errors: those of Store's methods; ErrInvalidArgument if the instance is not a database.
func (p *Pool) Usage(ctx context.Context, id wire.FrameDBID) (bytes int64, err error) {
	return p.pool.Usage(ctx, id)
}

// SetRoom limits what puts may add to a persistent instance.
//
// Errors: those of Usage.
func (p *Pool) SetRoom(ctx context.Context, id wire.FrameDBID, disk sqlstore.Disk) (room int64, err error) {
	return p.pool.SetRoom(ctx, id, disk)
}

// Close closes idle instances, cancels those being opened, and waits for both. An instance in use
// is closed by its last user.
func (p *Pool) Close() error { return p.pool.Close() }
