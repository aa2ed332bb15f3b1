package main

import (
	"bytes"
	"fmt"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// measureReplicas compares writes that wait for one of two replicas with writes that do not wait.
func measureReplicas(b *bench) {
	a := b.newAgent()
	b.start(a)
	b.createCluster(a, 3)
	b.mapSource(a.api, benchSource, nil)
	db, master := b.connect(a)

	store := must(db.Client().Objects(b.ctx, wire.FrameDBID(benchCluster)))
	for _, size := range []int{4 << 10, 1 << 20} {
		data := newData(size)
		b.compareReplicaWait(fmt.Sprintf("put of %d KiB by ID", size>>10), func(replicas int) error {
			_, err := store.Put(b.ctx, "orders/2026/00000001.json", bytes.NewReader(data), objects.PutOptions{Replicas: replicas})
			return err
		})
	}

	batch := b.storeCounts(master, 0)
	b.compareReplicaWait("decrement of 1,000 keys", func(replicas int) error {
		return decremented(master.framedb.DecrementWith(b.ctx, client.NewRequestID(), batch, nil, frames.DecrementOptions{Replicas: replicas}))
	})
}

func (b *bench) compareReplicaWait(name string, write func(replicas int) error) {
	b.compare(comparison{
		name: name + ", waiting for a replica", peer: "no wait",
		ours:   b.serial(1, func() error { return write(1) }),
		theirs: b.serial(1, func() error { return write(objects.MasterOnly) }),
	})
}
