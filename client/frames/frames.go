// Package frames reads, writes and releases the frames of one cluster. It finds the Redis
// master through Sentinel, follows failovers, and uses the master's unix socket if it is
// on this machine.
//
// # For programs
//
// Programs use package client, which finds the cluster of a source. From this package they
// need only the types in its signatures, such as [PutOptions], [Batch] and [Take].
//
// To work on one cluster, get it from client.FrameDB.Cluster. The methods for programs are
// [Cluster.Get], [Cluster.GetWithFormat], [Cluster.List], [Cluster.Put], [Cluster.Decrement],
// [Cluster.Retain], [Cluster.TakeLease], [Cluster.RenewLease], [Cluster.PutBack],
// [Cluster.ReleaseLease], [Cluster.Master] and [Cluster.Redis].
//
// # For the agent
//
// The rest serves the agent and package client: the queues of decrements, the expiry of
// leases, and the [Sweeper]. Programs should not call it. In particular, changing a group
// through the deprecated methods bypasses the agents, and can lose frames uncounted.
package frames

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// Config configures the connections to a cluster.
type Config = redismaster.Config

// Directory knows the current state of clusters.
type Directory = redismaster.Directory

// Cluster is a client for the frames of one cluster. It is safe for concurrent use.
//
// Besides the errors that it documents, any method may return ErrUnavailable (no master
// within RetryFor; the operation was not executed), ErrForbidden (wrong password) or the
// context's error. Package wire defines the errors.
type Cluster redismaster.Client

// New returns a client for the cluster with the given members. It connects on first use.
// See also [Cluster.SetMembers].
func New(cfg Config, name wire.ClusterName, members []wire.Instance) *Cluster {
	return (*Cluster)(redismaster.New(cfg, name, members))
}

func (c *Cluster) client() *redismaster.Client { return (*redismaster.Client)(c) }

// caches holds what the read path keeps between calls.
type caches struct {
	buffers  buffers.Pool
	lengths  lengths
	listings listings
}

func (c *Cluster) cached() *caches { return redismaster.Cache[caches](c.client()) }

// Name returns the cluster's name.
func (c *Cluster) Name() wire.ClusterName { return c.client().Name() }

// SetMembers updates the members' addresses and their TLS state. Calls and subscriptions in
// progress continue. Later ones use the master's unix socket if that has become known.
func (c *Cluster) SetMembers(members []wire.Instance) { c.client().SetMembers(members) }

// Close closes all connections and waits for background goroutines. Calls in progress fail
// and are not retried.
func (c *Cluster) Close() error { return c.client().Close() }

// Master returns the address of the current master, and its unix socket if that is in use.
func (c *Cluster) Master(ctx context.Context) (ep wire.Endpoint, socket string, err error) {
	return c.client().Master(ctx)
}

// Redis returns a go-redis client for the current master, for commands that this package
// does not cover, such as Publish and Subscribe. The client never retries commands. It
// stops working when the master changes or restarts, so call Redis before each use instead
// of keeping the result.
func (c *Cluster) Redis(ctx context.Context) (*redis.Client, error) { return c.client().Redis(ctx) }
