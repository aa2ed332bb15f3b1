package frames

import (
	"context"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// Arguments and results of Retain and TakeLease.
type (
	Use  = wire.Use
	Used = wire.Used
)

// Retain atomically adds references to frames, for example for a consumer that started
// late. It changes only positive counts, so it never revives a released frame. Token,
// order and limits are as for [Cluster.Decrement].
//
// Errors: those of Decrement; ErrOverloaded (maxmemory is reached).
func (c *Cluster) Retain(ctx context.Context, token wire.RequestID, uses []Use) ([]Used, error) {
	return c.callWithUses(ctx, fnRetain, token, uses, nil)
}

// callWithUses calls f with args followed by uses, and returns the new counts.
func (c *Cluster) callWithUses(ctx context.Context, f redismaster.Function, token wire.RequestID, uses []Use, args []string) ([]Used, error) {
	done, err := c.batch(ctx, f, "uses", token, asDecrements(uses), args)
	if err != nil {
		return nil, err
	}
	used := make([]Used, len(done))
	for i, d := range done {
		used[i] = Used{Key: d.Key, Missing: d.Missing, Count: d.Remaining}
	}
	return used, nil
}

func asDecrements(uses []Use) []wire.Decrement {
	batch := make([]wire.Decrement, len(uses))
	for i, u := range uses {
		batch[i] = wire.Decrement{Key: u.Key, By: u.By}
	}
	return batch
}

// batch validates a batch and calls f with args followed by the batch's groups. The field
// argument names the batch in errors.
func (c *Cluster) batch(ctx context.Context, f redismaster.Function, field string, token wire.RequestID, batch []wire.Decrement, args []string) ([]wire.Decremented, error) {
	if err := checkDecrements(field, token, batch); err != nil {
		return nil, err
	}
	if len(batch) == 0 {
		return []wire.Decremented{}, nil
	}
	p := planOf(batch, nil)
	keys, args := p.arguments(batch, args)
	key := tokenKeyOf(token, f, keys, args)
	reply, err := c.run(ctx, f, token != "", append(keys, key), args)
	if err != nil {
		return nil, err
	}
	return c.results(ctx, reply, key, batch, p)
}

// arguments returns the count keys, and args with the groups appended.
func (p *plan) arguments(batch []wire.Decrement, args []string) (keys, all []string) {
	keys = make([]string, len(batch), len(batch)+1)
	for i := range batch {
		keys[i] = batch[p.at(i)].Key
	}
	for i, g := range p.groups {
		sizes := p.sizes(i)
		args = append(args, strconv.Itoa(g.n), strconv.FormatInt(g.by, 10), strconv.Itoa(sizes.args()))
		args = append(args, sizes.named...)
		if sizes.all {
			args = append(args, allSizes)
		}
	}
	return keys, args
}
