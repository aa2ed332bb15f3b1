package main

import (
	"errors"
	"strconv"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// decrKeys is the number of reference counts that one call decrements.
const decrKeys = 1000

func measureDecrement(b *bench) {
	n := b.startNode()
	b.compareDecrement(n.tcp)
	b.compareDecrement(n.unix)

	// A single caller leaves Redis idle while it builds its batch.
	var batches [4][]wire.Decrement
	for i := range batches {
		batches[i] = b.storeCounts(n.unix, i)
	}
	direct := b.parallel(len(batches), decrKeys, func(w int) error {
		return decremented(n.unix.framedb.Decrement(b.ctx, client.NewRequestID(), batches[w]))
	})
	routed := b.parallel(len(batches), decrKeys, func(w int) error {
		return decremented(n.api.DecrementFrames(b.ctx, benchSource, wire.DecrementFrames{NodeTag: benchTag, Decrements: batches[w]}))
	})
	b.report("decrement, 4 callers, directly", medianRate(direct, b.rounds, b.slot), "keys/s", goal{lower: 500_000})
	b.report("decrement, 4 callers, through the agent", medianRate(routed, b.rounds, b.slot), "keys/s", goal{lower: 250_000})
}

func (b *bench) compareDecrement(to *target) {
	batch := b.storeCounts(to, 0)
	b.compare(comparison{
		name: "decrement 1,000 keys, " + to.transport, peer: "redis-benchmark DECR -P 1000", goal: 1.66, before: to.redial,
		ours:   b.serial(decrKeys, func() error { return decremented(to.framedb.Decrement(b.ctx, client.NewRequestID(), batch)) }),
		theirs: b.redisBenchmark(to, decrKeys, "-r", strconv.Itoa(decrKeys), "DECR", "bench:__rand_int__"),
	})
}

// storeCounts stores the n-th batch of frames, with counts too high to reach zero.
func (b *bench) storeCounts(to *target, n int) (batch []wire.Decrement) {
	var pairs []frames.Pair
	for i := range decrKeys {
		key := wire.NewFrameKey(benchSource, uint64(n), 1, uint64(i))
		batch = append(batch, wire.Decrement{Key: key.Count(), By: 1, Sizes: []string{sizeLabel}})
		pairs = append(pairs, frames.Pair{Key: key.Count(), Value: []byte("1000000000")}, frames.Pair{Key: key.Data(sizeLabel), Value: newData(1 << 10)})
	}
	check(to.framedb.Put(b.ctx, pairs, frames.PutOptions{}))
	return batch
}

func decremented(results []wire.Decremented, err error) error {
	if err == nil && (len(results) != decrKeys || results[0].Remaining <= 0) {
		return errors.New("reference counts are missing")
	}
	return err
}
