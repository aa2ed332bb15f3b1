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

const (
	cameraGroups = 2
	// consumerBatch is how many frames a consumer takes at once, at most.
	consumerBatch = 16
)

// measureConsumers runs cameras whose frames two groups consume. It lowers the number
// of cameras until the consumers keep up, then measures take and ack with tiny frames.
func measureConsumers(ctx context.Context, b *bench) error {
	p := pipeline{bench: b, sizes: map[string][]byte{}}
	for _, size := range cameraSizes {
		p.sizes[size.Name] = size.Data
	}
	sources, err := cameraSources(ctx, b, "grouped", json.RawMessage(`{"groups":true}`))
	if err != nil {
		return err
	}
	for _, p.share = range []bool{false, true} {
		if _, _, err := p.run(ctx, sources[:cameras/2], ""); err != nil { // the agent allocates its memory
			return err
		}
		for many, keepsUp := cameras, false; many > 0 && !keepsUp; many -= cameras / 8 {
			r, p99, err := p.run(ctx, sources[:many], "300+150+40 KiB")
			if err != nil {
				return err
			}
			b.rows.add(r)
			keepsUp = p99 <= cameraP99
		}
	}
	p.sizes, p.share = map[string][]byte{"1x1": randomBytes(1 << 10)}, false
	r, _, err := p.run(ctx, sources, "1 KiB (write, take and ack)")
	if err == nil {
		b.rows.add(r)
	}
	return err
}

// pipeline is cameras and their consumers, all in this process.
type pipeline struct {
	*bench
	numbers numbers
	sizes   map[string][]byte
	share   bool
}

// run returns a row, and the P99 from a frame's due time until a consumer has it.
func (p *pipeline) run(ctx context.Context, sources []wire.SourceID, what string) (row, time.Duration, error) {
	p.say("%d cameras, %d groups, Share %v", len(sources), cameraGroups, p.share)
	var consumers sync.WaitGroup
	defer consumers.Wait()
	ctx, stop := context.WithTimeout(ctx, 3*cameraFor)
	defer stop()
	perCamera := int(cameraFor.Seconds()) * cameraRate
	took, errs := make([][]time.Duration, cameraGroups), make([]error, cameraGroups)
	for g := range cameraGroups {
		c, err := p.at.db.Consume(ctx, client.Consume{Sources: []string{"grouped-*"}, KeepLast: perCamera})
		if err != nil {
			return row{}, 0, err
		}
		consumers.Go(func() {
			defer c.Close()
			took[g], errs[g] = delays(ctx, c, perCamera*len(sources))
		})
	}
	before, errBefore := p.cpuWithServers()
	seen, err := film(ctx, sources, func(ctx context.Context, source wire.SourceID, due time.Time) error {
		_, err := p.at.db.PutFrame(ctx, p.numbers.next(source), p.sizes, frames.PutOptions{Time: due, Share: p.share})
		return err
	})
	consumers.Wait()
	after, errAfter := p.cpuWithServers()
	times := slices.Sorted(slices.Values(slices.Concat(took...)))
	if err = errors.Join(append(errs, err, errBefore, errAfter)...); err != nil || len(times) == 0 {
		return row{}, 0, errors.Join(err, fmt.Errorf("%d frames were consumed", len(times)))
	}
	p99 := times[len(times)*99/100]
	return row{
		Group:    "consumers",
		Measured: fmt.Sprintf("%d cameras of %s, %d groups; P99 to a consumer %v", len(sources), what, cameraGroups, p99.Round(time.Millisecond)),
		By:       fmt.Sprintf("PutFrame, Share %v; CPU of all processes", p.share),
		Result:   seen.rate, Unit: "frames/s", P50: median(times), CPU: (after - before) * cameraGroups / time.Duration(len(times)), Alloc: -1,
	}, p99, nil
}

// delays consumes n frames, or as many as arrive before ctx ends, and returns their ages.
func delays(ctx context.Context, c *client.Consumer, n int) (ages []time.Duration, err error) {
	for len(ages) < n && ctx.Err() == nil {
		batch, err := c.Take(ctx, consumerBatch)
		if err != nil && ctx.Err() == nil {
			return nil, err
		}
		for _, f := range batch {
			ages = append(ages, time.Since(f.Time))
		}
	}
	return ages, nil
}
