// Package sentinel queries a cluster's Sentinels and verifies their answers with Redis. A
// Sentinel may be outdated or partitioned, so the newest config-epoch wins, and the master
// that it names must confirm its role.
//
// It serves package client and the agent; programs do not need it, because client.FrameDB
// finds the master and follows failovers for them.
package sentinel

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/memory/resp"
)

const (
	// queryTimeout bounds one query of all Sentinels. It is ample for a healthy one and short
	// enough for interactive use.
	queryTimeout = time.Second
	// stepTimeout bounds one dial and one answer of one server.
	stepTimeout = 500 * time.Millisecond
	// majorityGrace is how long to wait for a majority after the first answer.
	majorityGrace = 100 * time.Millisecond
)

// Config configures a Client.
type Config struct {
	// Password is used for both Sentinel and Redis. The login of wire.AppUser permits lookups
	// only.
	Password string
	// Authority verifies the servers of clusters with TLS; see [Client.Using].
	Authority *redisdial.Authority
	Logger    *slog.Logger // nil is silent
}

// Client keeps one connection to each Sentinel and master that it has queried. Connections
// that were idle for a minute are closed at the next call. It is safe for concurrent use.
type Client struct {
	log       *slog.Logger
	conns     *conns
	dialer    redisdial.Dialer
	cluster   wire.ClusterName // see Of
	pingAfter time.Duration    // defaultPingAfter, shortened in tests
}

// New makes a client; it does not dial.
func New(cfg Config) *Client {
	log := cfg.Logger
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Client{log: log, conns: newConns(cfg.Password), dialer: redisdial.Dialer{Authority: cfg.Authority}, pingAfter: defaultPingAfter}
}

// Using returns a client for clusters in the given TLS state. New's client uses plaintext.
// Both share their connections, and closing one closes the other.
func (c *Client) Using(state wire.TLSState) *Client {
	using := *c
	using.dialer.TLS = state
	return &using
}

// Of returns a client for one cluster. It treats a server of another cluster, which may have inherited a
// port, as unavailable. Closing either client closes the other.
func (c *Client) Of(cluster wire.ClusterName) *Client {
	of := *c
	of.cluster = cluster
	return &of
}

func (c *Client) target(server wire.Endpoint) target { return target{server, c.dialer, c.cluster} }

// Dialer returns the dialer with which the client connects.
func (c *Client) Dialer() redisdial.Dialer { return c.dialer }

// Close waits for requests in progress, at most a second, and closes the connections.
// Later calls return ErrUnavailable. A Watch ends only with its own ctx.
func (c *Client) Close() error {
	c.conns.close()
	return nil
}

// Master returns the master that the Sentinels name, after verifying its role with ROLE.
// It asks all Sentinels at once and waits only for a majority, so a dead Sentinel causes
// no delay. It takes at most one second, or two if the Sentinels disagree.
//
// Errors: ErrUnavailable (no Sentinel answers, or the named server does not confirm that
// it is the master), ctx.Err().
func (c *Client) Master(ctx context.Context, sentinels []wire.Endpoint) (wire.Endpoint, error) {
	r, err := c.resolve(ctx, sentinels, false)
	return r.Master, err
}

// Topology returns the master as Master does, and the replicas that the same Sentinel
// considers up. The ID is empty, because Sentinels do not know it.
func (c *Client) Topology(ctx context.Context, sentinels []wire.Endpoint) (wire.Topology, error) {
	r, err := c.resolve(ctx, sentinels, true)
	if err != nil {
		return wire.Topology{}, err
	}
	t := wire.Topology{Master: r.Master, Replicas: []wire.Endpoint{}}
	for _, replica := range r.Replicas {
		// During a failover the new master is still listed as a replica.
		if !replica.Down && replica.Endpoint != r.Master {
			t.Replicas = append(t.Replicas, replica.Endpoint)
		}
	}
	return t, nil
}

// resolve asks the Sentinels and returns the report that ROLE confirms.
func (c *Client) resolve(ctx context.Context, sentinels []wire.Endpoint, replicas bool) (Report, error) {
	queryCtx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	poll := c.poll(queryCtx, sentinels, replicas)
	reports := poll.majority()
	best, err := c.confirm(ctx, reports)
	if err != nil && poll.outstanding() {
		best, err = c.confirm(ctx, append(reports, poll.awaitRest()...))
	}
	if ctx.Err() != nil && err != nil {
		return Report{}, ctx.Err()
	}
	return best, err
}

// confirm returns the report with the newest config-epoch whose master confirms its role.
// It skips a server that reports another role. An unreachable master ends the search,
// because an older report may name a partitioned former master.
func (c *Client) confirm(ctx context.Context, reports []Report) (Report, error) {
	var known []Report
	err := error(wire.Errorf(wire.CodeUnavailable, "no Sentinel is known"))
	for _, r := range reports {
		if r.Err == nil {
			known = append(known, r)
		} else {
			err = r.Err
		}
	}
	slices.SortStableFunc(known, func(a, b Report) int { return cmp.Compare(b.Epoch, a.Epoch) })
	queried := map[wire.Endpoint]bool{}
	for _, r := range known {
		if queried[r.Master] {
			continue
		}
		queried[r.Master] = true
		var role wire.Role
		if role, err = c.Role(ctx, r.Master); err != nil {
			break
		}
		if role == wire.RoleMaster {
			return r, nil
		}
		err = wire.Errorf(wire.CodeUnavailable, "the Sentinel at %s names %s as master, but that server is not a master", addr(r.Sentinel), addr(r.Master))
	}
	return Report{}, fmt.Errorf("find the master: %w", err)
}

// Role returns the role of a Redis server.
//
// Errors: ErrUnavailable, ctx.Err().
func (c *Client) Role(ctx context.Context, server wire.Endpoint) (wire.Role, error) {
	cn, done, err := c.conns.acquire(c.target(server))
	if err != nil {
		return wire.RoleUnknown, err
	}
	defer done()
	role := wire.RoleUnknown
	err = cn.use(ctx, func(r *resp.Conn) error {
		reply, err := r.Do("ROLE")
		role = resp.Role(reply)
		return err
	})
	switch {
	case ctx.Err() != nil:
		return wire.RoleUnknown, ctx.Err()
	case err != nil:
		return wire.RoleUnknown, unavailable("ask "+addr(server)+" for its role", err)
	}
	return role, nil
}
