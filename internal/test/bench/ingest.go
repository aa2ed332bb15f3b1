package main

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// ingestPath is a way to store frames with their reference counts on the master.
type ingestPath struct {
	name  string
	goal  float64 // goal for batches, as a multiple of redis-benchmark's time
	store func(wire.SourceID, ...ingest.Frame) error
}

func measureIngest(b *bench) {
	n := b.startNode()
	sources := b.mapCameras(n, nil)
	for _, path := range []ingestPath{
		{"through the agent", 1.42, func(source wire.SourceID, batch ...ingest.Frame) error {
			return allStored(n.api.Ingest(b.ctx, source, batch, client.IngestOptions{Level: ingest.Level{Promise: ingest.Master}}))
		}},
		{"with StoreOnce", 1.11, func(source wire.SourceID, batch ...ingest.Frame) error {
			return allStored(n.db.StoreOnce(b.ctx, source, batch, frames.PutOptions{}))
		}},
	} {
		b.compareBatches(n, path)
		b.ingestCameras(n, path, sources)
	}
	_, peak := memoryMiB(n.Pid)
	b.report("peak memory of the agent", peak, "MiB", goal{upper: 256})
}

func (b *bench) compareBatches(n *node, path ingestPath) {
	const size, length = 100 << 10, 64
	data := newData(size)
	deleteAll := func(int) {
		for keys := range slices.Chunk(must(n.unix.redis.Keys(b.ctx, "*").Result()), 1000) {
			check(n.unix.redis.Del(b.ctx, keys...).Err())
		}
	}
	b.compare(comparison{
		name: "batches of 64 × 100 KiB " + path.name, peer: "redis-benchmark SET -P 64, new keys", goal: path.goal, bytes: size, before: deleteAll,
		// Two callers keep the agent as busy as the peer's pipeline keeps Redis.
		ours: b.parallel(2, length, func(int) error {
			batch := make([]ingest.Frame, length)
			for i := range batch {
				batch[i] = ingest.Frame{Key: n.nextFrame(benchSource), Sizes: []ingest.Size{{Name: sizeLabel, Data: data}}}
			}
			return path.store(benchSource, batch...)
		}),
		theirs: b.redisBenchmark(n.unix, length, "-d", strconv.Itoa(size), "-r", "1000000000", "-t", "set"),
	})
	deleteAll(0)
}

// ingestCameras lowers the number of cameras until their frames are acknowledged in time.
func (b *bench) ingestCameras(n *node, path ingestPath, sources []wire.SourceID) {
	sizes, target := cameraSizes(), goal{upper: cameraP99}
	for count := cameras; count > 0; count -= cameras / 4 {
		p99 := p99Millis(b.runCameras(sources[:count], func(source wire.SourceID, _ time.Time) error {
			return path.store(source, ingest.Frame{Key: n.nextFrame(source), TTL: time.Second, Sizes: sizes})
		}))
		b.report(fmt.Sprintf("%d cameras %s, P99 to the acknowledgement", count, path.name), p99, "ms", target)
		if p99 <= cameraP99 {
			return
		}
		target = goal{} // the goal applies only to the full number of cameras
	}
}

func allStored(results []ingest.Result, err error) error {
	for _, r := range results {
		if r.Error != nil {
			return r.Error
		}
		if r.Duplicate {
			return fmt.Errorf("new frame %s was reported as a duplicate", r.Frame)
		}
	}
	return err
}
