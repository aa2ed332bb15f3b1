package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// viewCase is a comparison in which several processes read each new frame.
type viewCase struct {
	size, readers int
	share         bool    // FrameDB's writer puts the frame into shared memory
	fromStart     bool    // the delay includes the write
	least         float64 // goal for the ratio
	mostCPU       float64 // goal for the processor time, as a fraction of the peer's
}

// measureViews compares views of shared memory with reads by go-redis.
func measureViews(b *bench) {
	n := b.startNode()
	small, buffer := b.store(n.unix, 1, 1<<10)[0], newBuffer(1<<10)
	for _, size := range []int{300 << 10, 6 << 20} {
		key := b.store(n.unix, 1, size)[0]
		b.compare(comparison{
			name: "view of a cached frame of " + sizeName(size), peer: "go-redis GetToBuffer of 1 KiB", least: 0.71, turn: shortTurn,
			ours:   b.serial(1, func() error { return view(b.ctx, n.db, key, size) }),
			theirs: b.serial(1, func() error { return n.unix.getToBuffer(b.ctx, small, buffer) }),
		})
	}
	for _, c := range []viewCase{
		{size: 300 << 10, readers: 8, least: 1.6, mostCPU: 0.6},
		{size: 6 << 20, readers: 8, least: 4, mostCPU: 0.35},
		{size: 300 << 10, readers: 2, share: true, least: 3},
		{size: 6 << 20, readers: 2, share: true, least: 30},
		{size: 300 << 10, readers: 2, share: true, fromStart: true, least: 1.4},
		{size: 6 << 20, readers: 2, share: true, fromStart: true, least: 1.8},
	} {
		if !b.skips(c.String()) {
			b.compareViews(n, c)
		}
	}
}

func (c viewCase) String() string {
	from := "acknowledged write"
	if c.fromStart {
		from = "start of write"
	}
	if c.share {
		from += " with Share"
	}
	return fmt.Sprintf("%s to view, %s, %d readers", from, sizeName(c.size), c.readers)
}

func (b *bench) compareViews(n *node, c viewCase) {
	var r readers
	defer r.stop()
	r.start(n.socket, c.readers, c.size)
	pids, sizes := slices.Concat(n.pids, r.pids), map[string][]byte{sizeLabel: newData(c.size)}
	// Processor time comes in coarse steps, so it is summed over all rounds.
	type usage struct{ seconds, frames float64 }
	var ours, theirs usage
	// The rate of a side is the inverse of its median delay.
	sideOf := func(useView bool, used *usage) side {
		return func(d time.Duration) float64 {
			var delays []time.Duration
			before := cpuTime(pids...)
			for begin := time.Now(); len(delays) < 5*c.readers || time.Since(begin) < d; used.frames++ {
				key, since := n.nextFrame(benchSource), monotonic()
				must(n.db.PutFrame(b.ctx, key, sizes, frames.PutOptions{Share: c.share && useView}))
				if !c.fromStart {
					since = monotonic()
				}
				delays = append(delays, r.read(readOrder{useView, key.Number, since})...)
				b.deleteOldFrames(n, key.Number)
			}
			used.seconds += (cpuTime(pids...) - before).Seconds()
			return 1 / median(delays).Seconds()
		}
	}
	b.compare(comparison{
		name: c.String(), peer: "go-redis GetToBuffer", least: c.least, slot: 4 * b.slot, ours: sideOf(true, &ours), theirs: sideOf(false, &theirs),
		before: func(round int) {
			if round == 0 { // the warm-up does not count
				ours, theirs = usage{}, usage{}
			}
		},
	})
	if c.mostCPU > 0 {
		b.report(c.String()+", processor time", ours.seconds/ours.frames/(theirs.seconds/theirs.frames), "of the peer's", goal{most: c.mostCPU})
	}
}

// deleteOldFrames deletes all but the newest eight frames, after every eighth frame.
func (b *bench) deleteOldFrames(n *node, newest uint64) {
	const kept = 8
	if newest%kept != 0 || newest == kept {
		return
	}
	var keys []string
	for i := range uint64(kept) {
		old := wire.NewFrameKey(benchSource, 0, 0, newest-kept-i)
		keys = append(keys, old.Count(), old.Data(sizeLabel))
	}
	check(n.unix.redis.Unlink(b.ctx, keys...).Err())
}

func view(ctx context.Context, db *client.FrameDB, key string, size int) error {
	v, err := db.ViewFrames(ctx, benchSource, []string{key}, client.ViewOptions{})
	if err != nil {
		return err
	}
	defer v.Release()
	return verify(v.Frames[0].Data, size)
}
