package frames

import (
	"context"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

// maxAnswer bounds the reply to one batch, at 20 bytes per count.
const maxAnswer = 20*wire.MaxDecrements + 16

// Decrement atomically lowers up to wire.MaxDecrements reference counts and deletes the
// frames that reach zero. The results are in batch order.
//
// The token makes the call idempotent for ten minutes: the same batch, in the same order,
// is applied only once. A different batch with the same token is applied separately. With
// an empty token, the call is not retried after a lost reply.
//
// Named sizes are deleted atomically with the count. A decrement without sizes deletes all
// known sizes of the source (see [Cluster.Learn]), which may take further short steps
// before the call returns. If these are interrupted, the call still succeeds, and a retry
// or the sweep deletes the remaining data.
//
// Errors: ErrInvalidArgument (for a count that is not an integer, Field is its key),
// ErrTooLarge, ErrUnavailable, ErrOutcomeUnknown (retry with the same token). Only after
// ErrOutcomeUnknown may the batch have been applied.
func (c *Cluster) Decrement(ctx context.Context, token wire.RequestID, batch []wire.Decrement) ([]wire.Decremented, error) {
	return c.DecrementIn(ctx, token, batch, nil)
}

// DecrementIn is like [Cluster.Decrement], but decrements without sizes also delete the
// given sizes. A retry is recognized even if it passes different sizes.
func (c *Cluster) DecrementIn(ctx context.Context, token wire.RequestID, batch []wire.Decrement, sizes []string) ([]wire.Decremented, error) {
	return c.DecrementWith(ctx, token, batch, sizes, DecrementOptions{})
}

// DecrementOptions says when a decrement is acknowledged.
type DecrementOptions struct {
	// Replicas is the number of replicas that must confirm the decrement (Redis WAIT).
	Replicas int
	// ReplicaTimeout bounds the wait for replicas. The default is 3 s, and the maximum 10 s.
	ReplicaTimeout time.Duration
}

// DecrementWith is like [Cluster.DecrementIn], but can wait for replicas.
//
// ErrUnavailable with Field "replicas" means that the master has applied the batch, but too few
// replicas confirmed it in time. A retry with the same token changes nothing, and waits again.
func (c *Cluster) DecrementWith(ctx context.Context, token wire.RequestID, batch []wire.Decrement, sizes []string, opts DecrementOptions) ([]wire.Decremented, error) {
	wait := replicawait.For(opts.Replicas, opts.ReplicaTimeout)
	if err := wait.Validate(); err != nil {
		return nil, err
	}
	if err := checkDecrements("decrements", token, batch); err != nil {
		return nil, err
	}
	if err := CheckSizes(sizes...); err != nil {
		return nil, wire.InField("sizes", err)
	}
	if len(batch) == 0 {
		return []wire.Decremented{}, nil
	}
	plan := planOf(batch, sizes)
	var reply any
	var key string
	err := c.client().DoReplicated(ctx, token != "", wait, func(cn *redismaster.Conn) (err error) {
		reply, err = countLibrary.Invoke(cn, fnDecrement, func(command, target string) (any, error) {
			key = appendDecrement(cn, command, target, token, batch, plan)
			if err := cn.Flush(); err != nil {
				return nil, err
			}
			return cn.Reply(maxAnswer)
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	return c.results(ctx, reply, key, batch, plan)
}

// appendDecrement buffers the command for a batch and returns the token's key.
func appendDecrement(cn *redismaster.Conn, command, target string, token wire.RequestID, batch []wire.Decrement, p plan) string {
	n := 4 + len(batch)
	for i := range p.groups {
		n += 3 + p.sizes(i).args()
	}
	cn.Begin(n)
	cn.Arg(command)
	cn.Arg(target)
	cn.Arg(strconv.Itoa(len(batch) + 1))
	start := len(cn.Unsent())
	for i := range batch {
		cn.Arg(batch[p.at(i)].Key)
	}
	key := tokenKey(token, p.groups, cn.Unsent()[start:])
	cn.Arg(key)
	for i, g := range p.groups {
		cn.Arg(strconv.Itoa(g.n))
		cn.Arg(strconv.FormatInt(g.by, 10))
		sizes := p.sizes(i)
		cn.Arg(strconv.Itoa(sizes.args()))
		for _, s := range sizes.named {
			cn.Arg(s)
		}
		if sizes.all {
			cn.Arg(allSizes)
		}
	}
	return key
}

// results decodes a Lua function's reply and returns the results in batch order. It first
// performs any deletions that the function deferred.
func (c *Cluster) results(ctx context.Context, reply any, tokenKey string, batch []wire.Decrement, p plan) ([]wire.Decremented, error) {
	counts, err := c.complete(ctx, reply, tokenKey, len(batch), func(i int) string { return batch[p.at(i)].Key })
	if err != nil {
		return nil, wire.AsError(err)
	}
	out := make([]wire.Decremented, len(batch))
	for i, n := range counts {
		m := p.at(i)
		d := &out[m]
		d.Key = batch[m].Key
		switch {
		case n >= 0:
			d.Remaining = n
		case n == -1:
			d.Missing = true
		default:
			d.Deleted = -2 - n
		}
	}
	return out, nil
}
