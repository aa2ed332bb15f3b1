package main

import (
	"bytes"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// measureReplicas compares default writes, which wait for one of two replicas, with writes that do not wait.
// It also compares the puts with go-redis, which then waits for a replica too.
// All members share one machine, so a network adds its round trip.
func measureReplicas(b *bench) {
	a := b.newAgent()
	b.start(a)
	b.createCluster(a, 3)
	b.mapSource(a.api, benchSource, nil)
	db, master := b.connect(a)

	store := must(db.Client().Objects(b.ctx, wire.FrameDBID(benchCluster)))
	for _, c := range []struct {
		size int
		goal float64
	}{{4 << 10, 1.49}, {1 << 20, 1.2}} {
		data, name := newData(c.size), "put of "+sizeName(c.size)+" by ID"
		put := func(replicas int) side {
			return b.serial(1, func() error {
				return errOf(store.Put(b.ctx, "orders/2026/00000001.json", bytes.NewReader(data), objects.PutOptions{Replicas: replicas}))
			})
		}

		b.compare(comparison{name: name + ", waiting for a replica", peer: "no wait", ours: put(0), theirs: put(objects.MasterOnly), goal: c.goal})
		b.compare(comparison{
			name: name + ", against SET and WAIT", peer: "go-redis",
			ours: put(0), theirs: b.serial(1, func() error { return b.setAndWait(master.redis, data) }),
		})
	}

	batch := b.storeCounts(master, 0)
	decrement := func(replicas int) side {
		return b.serial(1, func() error {
			return decremented(master.framedb.DecrementWith(b.ctx, client.NewRequestID(), batch, nil, frames.DecrementOptions{Replicas: replicas}))
		})
	}
	b.compare(comparison{name: "decrement of 1,000 keys, waiting for a replica", peer: "no wait", ours: decrement(1), theirs: decrement(0)})
}

// setAndWait stores a value and waits for one replica, in one round trip.
func (b *bench) setAndWait(rdb *redis.Client, value []byte) error {
	pipe := rdb.Pipeline()
	pipe.Set(b.ctx, "peer", value, 0)
	pipe.Do(b.ctx, "WAIT", 1, 0)
	return errOf(pipe.Exec(b.ctx))
}
