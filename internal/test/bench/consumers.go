package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// measureConsumers runs cameras whose frames two groups consume. It lowers the number
// of cameras until the consumers keep up.
func measureConsumers(b *bench) {
	n := b.startNode()
	sources := b.mapCameras(n, json.RawMessage(`{"groups":true}`))
	run := func(count int, label string, sizes map[string][]byte, share bool) (keepsUp bool) {
		p99, cpu := b.runCamerasAndConsume(n, sources[:count], sizes, share)
		b.report(fmt.Sprintf("%d cameras, %s, P99 to 2 groups", count, label), p99, "ms", goal{}, "processor time per frame: ", cpu.Round(time.Microsecond))
		return p99 <= cameraP99
	}
	sizes := map[string][]byte{}
	for _, size := range cameraSizes() {
		sizes[size.Name] = size.Data
	}
	for _, share := range []bool{false, true} {
		b.runCamerasAndConsume(n, sources[:cameras/2], sizes, share) // warm-up: the agent allocates its memory
		for count, keepsUp := cameras, false; count > 0 && !keepsUp; count -= cameras / 8 {
			keepsUp = run(count, fmt.Sprint("Share ", share), sizes, share)
		}
	}
}

// runCamerasAndConsume returns the P99 in milliseconds from a frame's due time until a consumer
// has it, and the processor time per frame in all processes.
func (b *bench) runCamerasAndConsume(n *node, sources []wire.SourceID, sizes map[string][]byte, share bool) (p99 float64, cpu time.Duration) {
	const groups = 2
	var consumers sync.WaitGroup
	defer consumers.Wait()
	ctx, stop := context.WithTimeout(b.ctx, 3*cameraRun)
	defer stop()
	ages, errs := make([][]time.Duration, groups), make([]error, groups)
	for g := range groups {
		c := must(n.db.Consume(ctx, client.Consume{Sources: []string{"camera-*"}, KeepLast: cameraFrames}))
		consumers.Go(func() {
			defer c.Close()
			ages[g], errs[g] = consume(ctx, c, cameraFrames*len(sources))
		})
	}
	before := cpuTime(n.pids...)
	b.runCameras(sources, func(source wire.SourceID, due time.Time) error {
		return errOf(n.db.PutFrame(b.ctx, n.nextFrame(source), sizes, frames.PutOptions{Time: due, Share: share}))
	})
	consumers.Wait()
	check(errors.Join(errs...))
	all := slices.Concat(ages...)
	p99 = p99Millis(all)
	return p99, (cpuTime(n.pids...) - before) * groups / time.Duration(len(all))
}

// consume takes n frames, or as many as arrive before ctx ends, and returns their ages.
func consume(ctx context.Context, c *client.Consumer, n int) (ages []time.Duration, err error) {
	for len(ages) < n && ctx.Err() == nil {
		batch, err := c.Take(ctx, 16)
		if err != nil && ctx.Err() == nil {
			return nil, err
		}
		for _, f := range batch {
			ages = append(ages, time.Since(f.Time))
		}
	}
	return ages, nil
}
