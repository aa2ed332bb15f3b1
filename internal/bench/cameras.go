package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

const (
	cameras    = 64
	cameraRate = 25 // frames a second
	// cameraFor is how long they send; what they sent lives cameraTTL.
	cameraFor = 4 * time.Second
	cameraTTL = time.Second
	// cameraP99 is asked of the time from when a frame is there until it is
	// acknowledged.
	cameraP99 = 50 * time.Millisecond
)

// cameraSizes are the data of a frame.
var cameraSizes = []ingest.Size{
	{Name: "1920x1080", Data: randomBytes(300 << 10)},
	{Name: "1280x720", Data: randomBytes(150 << 10)},
	{Name: "640x360", Data: randomBytes(40 << 10)},
}

// numbers names frames that were not there before.
type numbers struct{ last atomic.Uint64 }

func (n *numbers) next(source wire.SourceID) wire.FrameKey {
	return wire.NewFrameKey(source, 0, 0, n.last.Add(1))
}

func (n *numbers) batch(data []byte) []ingest.Frame {
	batch := make([]ingest.Frame, ingestBatch)
	for i := range batch {
		batch[i] = ingest.Frame{Key: n.next(benchSource), Sizes: []ingest.Size{{Name: ingestLane, Data: data}}}
	}
	return batch
}

// pairs are a batch's data and counts.
func (n *numbers) pairs(data []byte) []frames.Pair {
	var all []frames.Pair
	for range ingestBatch {
		key := n.next(benchSource)
		all = append(all, frames.Pair{Key: key.Data(ingestLane), Value: data}, frames.Pair{Key: key.Count(), Value: []byte("1")})
	}
	return all
}

// measureCameras has cameras send at their rate, through the agent and straight
// to Redis; where they are too many, a quarter of them less, until they are not.
func measureCameras(ctx context.Context, b *bench) error {
	var n numbers
	ways := []struct {
		by   string
		send func(context.Context, wire.SourceID, time.Time) error
	}{
		{"client.Ingest, the agent's unix socket", func(ctx context.Context, source wire.SourceID, _ time.Time) error {
			f := ingest.Frame{Key: n.next(source), TTL: cameraTTL, Sizes: cameraSizes}
			return allStored(b.at.db.Client().Ingest(ctx, source, []ingest.Frame{f}, client.IngestOptions{Level: ingest.Level{Promise: ingest.Master}}))
		}},
		{"FrameDB.StoreOnce, Redis' unix socket", func(ctx context.Context, source wire.SourceID, _ time.Time) error {
			f := ingest.Frame{Key: n.next(source), TTL: cameraTTL, Sizes: cameraSizes}
			return allStored(b.at.db.StoreOnce(ctx, source, []ingest.Frame{f}, frames.PutOptions{}))
		}},
	}
	sources, err := cameraSources(ctx, b, "camera", nil)
	if err != nil {
		return err
	}
	for _, way := range ways {
		for many := cameras; many > 0; many -= cameras / 4 {
			b.say("%d cameras, %s", many, way.by)
			seen, err := film(ctx, sources[:many], way.send)
			if err != nil {
				return err
			}
			ok := seen.p99 <= cameraP99
			r := row{
				Group: "ingest", Measured: fmt.Sprintf("%d cameras, %d frames/s each of 300+150+40 KiB, to master; the P99 is %v", many, cameraRate, seen.p99.Round(100*time.Microsecond)),
				By: way.by, Result: seen.rate, Unit: "frames/s", MB: seen.rate * 490 * 1024 / 1e6, P50: seen.p50, CPU: seen.cpu, Alloc: -1,
			}
			if many == cameras {
				r.Asked = &figure{Text: fmt.Sprintf("P99 ≤ %v", cameraP99), Verdict: judge(ok)}
			}
			b.rows.add(r)
			if ok {
				break
			}
		}
	}
	return nil
}

// cameraSources are mapped to the cluster.
func cameraSources(ctx context.Context, b *bench, prefix string, metadata json.RawMessage) ([]wire.SourceID, error) {
	var all []wire.SourceID
	for i := range cameras {
		source := wire.SourceID(fmt.Sprintf("%s-%d", prefix, i))
		if _, err := b.at.db.Client().CreateMapping(ctx, source, wire.CreateMapping{NodeTag: benchTag, Cluster: benchCluster, Metadata: metadata}); err != nil {
			return nil, err
		}
		all = append(all, source)
	}
	return all, nil
}

// filmed is what came of a run of cameras.
type filmed struct {
	rate          float64
	p50, p99, cpu time.Duration
}

// film has each source's camera send at its rate for cameraFor. The time of a
// frame begins when it was due, also when those before it are not through.
func film(ctx context.Context, sources []wire.SourceID, send func(context.Context, wire.SourceID, time.Time) error) (filmed, error) {
	const interval = time.Second / cameraRate
	took := make([][]time.Duration, len(sources))
	errs := make([]error, len(sources))
	used, begin := cpuOfThis(), time.Now()
	var all sync.WaitGroup
	for i, source := range sources {
		all.Go(func() {
			due := begin.Add(interval * time.Duration(i) / time.Duration(len(sources)))
			for ; due.Sub(begin) < cameraFor && errs[i] == nil && ctx.Err() == nil; due = due.Add(interval) {
				time.Sleep(time.Until(due))
				// A camera that is much too late has shown that this is too much.
				if time.Since(due) > cameraFor {
					took[i] = append(took[i], time.Since(due))
					return
				}
				errs[i] = send(ctx, source, due)
				took[i] = append(took[i], time.Since(due))
			}
		})
	}
	all.Wait()
	spent := time.Since(begin)
	for _, err := range errs {
		if err != nil {
			return filmed{}, err
		}
	}
	times := slices.Concat(took...)
	if len(times) == 0 {
		return filmed{}, ctx.Err()
	}
	slices.Sort(times)
	return filmed{
		rate: float64(len(times)) / spent.Seconds(),
		p50:  median(times),
		p99:  times[len(times)*99/100],
		cpu:  (cpuOfThis() - used) / time.Duration(len(times)),
	}, ctx.Err()
}
