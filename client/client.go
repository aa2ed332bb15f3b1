package client

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/routing/pool"
	"github.com/framedb/framedb/internal/transfer/localconn"
)

// Client calls the agents' v1 API. It is safe for concurrent use. It does no work between
// calls, except to maintain the connections of [Client.Objects].
type Client struct {
	cfg       Config
	log       *slog.Logger
	agents    *agents
	detour    *detour
	written   writeIndex
	locations *locationCache
	opened    *pool.Pool // connections of Objects
	local     *localconn.Pool
	leftovers sync.Once // removes the temporary folders of LocalObject that killed programs have left
	firstCopy sync.Once // logs why the paths of LocalObject are copies
	// firstWithoutPassword logs why Objects goes through an agent.
	firstWithoutPassword sync.Once
	// lastCredentials has the wire.Credentials of each wire.FrameDBID that was asked for.
	lastCredentials sync.Map
	// authority verifies Redis and Sentinel.
	authority *redisdial.Authority
	// maxSilence is maxSilence, except in tests.
	maxSilence time.Duration
}

// New validates cfg and returns a client. It connects on first use.
//
// Errors: ErrInvalidArgument (an address that is neither http(s)://host:port
// nor unix:///path).
func New(cfg Config) (*Client, error) {
	cfg = cfg.withDefaults()
	agents, err := newAgents(cfg)
	if err != nil {
		return nil, err
	}
	c := &Client{cfg: cfg, log: cfg.Logger, agents: agents, detour: &detour{agents: agents}, maxSilence: maxSilence}
	c.locations, c.local = newLocationCache(c), c.newLocalConnections()
	c.authority = redisdial.NewAuthority(authorityTTL, c.fetchAuthority)
	c.opened = pool.New(pool.Config{
		Locator: c.locations, RefreshAddress: c.locations.RefreshAddress, Relocate: c.locations.Relocate,
		Authority: c.authority, Directory: directory{c}, Logger: cfg.Logger,
	})
	return c, nil
}

// Close closes idle connections. Calls in progress continue.
func (c *Client) Close() {
	c.opened.Close()
	c.detour.awaitSearch(context.Background())
	c.local.CloseIdle()
	c.agents.close()
}

// Addr returns the address of the agent that the next call will try first.
//
// Errors: ErrUnavailable (no agent is reachable).
func (c *Client) Addr(ctx context.Context) (string, error) {
	agent, err := c.agents.choose(ctx)
	if err != nil {
		return "", callError(ctx, err, false)
	}
	return agent.addr, nil
}

type requestIDKey struct{}

// WithRequestID returns a context that sets the idempotency key of a mutation. Repeating a
// call with the same ID applies it only once, which makes it safe to retry after
// ErrOutcomeUnknown. Use a new ID for each mutation.
func WithRequestID(ctx context.Context, id wire.RequestID) context.Context {
	return context.WithValue(ctx, requestIDKey{}, id)
}
