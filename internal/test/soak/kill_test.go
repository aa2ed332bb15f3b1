package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// agentKills is how often TestIngestSurvivesAgentKill kills the agent.
const agentKills = 24

// camera writes successive versions of one key. If order is preserved, a reader never sees
// the version decrease.
type camera struct {
	b      *fixture
	source wire.SourceID
	acked  atomic.Int64 // frames
	read   atomic.Int64 // the last version
}

func (c *camera) frame(n int64) *frame {
	return &frame{key: wire.NewFrameKey(c.source, 7, 7, uint64(n)), source: c.source, sizes: allSizes, count: 1, level: durable}
}

func (c *camera) latest(n int64) *frame {
	return &frame{key: wire.NewFrameKey(c.source, 8, 8, 0), source: c.source, sizes: allSizes[:1], count: 1, level: durable, version: int(n)}
}

func (c *camera) produce(ctx context.Context, stop <-chan struct{}) error {
	for n := int64(0); ; {
		select {
		case <-stop:
			return nil
		default:
		}
		var fs []ingest.Frame
		for range 1 + rand.IntN(6) {
			n++
			fs = append(fs, c.frame(n).wire(), c.latest(n).wire())
		}
		level := []ingest.Level{durable, durable, master}[rand.IntN(3)]
		results, err := c.b.api.Ingest(ctx, c.source, fs, client.IngestOptions{Level: level})
		for _, r := range results {
			if err == nil && r.Error != nil {
				err = r.Error
			}
		}
		if err != nil {
			return fmt.Errorf("produce for %s: %w", c.source, err)
		}
		c.acked.Store(n)
	}
}

func (c *camera) watch(ctx context.Context, stop <-chan struct{}) error {
	key := c.latest(0).key.Data(allSizes[0])
	for {
		select {
		case <-stop:
			return nil
		default:
		}
		batch, err := c.b.db.GetFramesFrom(ctx, c.source, []string{key})
		if err != nil {
			return err
		}
		if f := batch.Frames[0]; !f.Missing {
			var frame string
			var version int64
			fmt.Sscanf(string(f.Data), "%s  8x8 v%d", &frame, &version)
			if before := c.read.Load(); version < before {
				return fmt.Errorf("VIOLATION: version %d of %s was read after version %d: %.60q", version, key, before, f.Data)
			}
			c.read.Store(version)
		}
		batch.Release()
	}
}

// TestIngestSurvivesAgentKill kills the agent in the middle of batches, of spool
// writes and of drains: what it acknowledged is stored once, and in order.
func TestIngestSurvivesAgentKill(t *testing.T) {
	fx := newFixture(t)
	ctx := t.Context()
	stop := make(chan struct{})
	cameras := []*camera{{b: fx, source: cam1}, {b: fx, source: cam2}}
	errs := make([]error, 2*len(cameras)+1)
	var work sync.WaitGroup
	for i, c := range cameras {
		work.Go(func() { errs[2*i] = c.produce(ctx, stop) })
		work.Go(func() { errs[2*i+1] = c.watch(ctx, stop) })
	}
	r := rand.New(rand.NewPCG(rand.Uint64(), 0))
	for life := range agentKills {
		taken := func() int64 { return cameras[0].acked.Load() + cameras[1].acked.Load() }
		target := taken() + r.Int64N(60)
		err := eventually("frames are taken", waitTimeout, func() error {
			if n := taken(); n < target {
				return fmt.Errorf("%d of %d", n, target)
			}
			return nil
		})
		if err == nil && life%3 == 0 {
			err = fx.killAgent()
		} else if err == nil {
			err = fx.injectSpoolFault(ctx, r, life%3 == 1, 5*time.Second)
		}
		if errs[len(errs)-1] = err; err != nil {
			break
		}
	}
	close(stop)
	work.Wait()
	err := errors.Join(append(errs, fx.drain(ctx))...)
	if err != nil {
		t.Fatal(err)
	}
	got, err := fx.snapshot(ctx)
	if err != nil {
		t.Fatal(err)
	}
	total := 0
	for _, c := range cameras {
		for n := int64(1); n <= c.acked.Load(); n++ {
			if f := c.frame(n); got[f.key] == nil {
				t.Errorf("%s is gone", f.key)
			} else if err := f.whole(got[f.key]); err != nil || got[f.key].count != "1" {
				t.Errorf("%s has the count %s, %v", f.key, got[f.key].count, err)
			}
			delete(got, c.frame(n).key)
			total++
		}
		last := c.latest(c.acked.Load())
		if err := last.whole(got[last.key]); err != nil {
			t.Error(err)
		}
		delete(got, last.key)
	}
	for k, f := range got {
		t.Errorf("%s is there with count %q and %d sizes, and was never sent", k, f.count, len(f.data))
	}
	if fx.stats.drains.Load() < agentKills/3 {
		t.Errorf("frames were in the spool for %d of %d lives", fx.stats.drains.Load(), agentKills)
	}
	t.Logf("%d frames in %d lives, %d of which ended with frames in the spool", total, fx.stats.agents.Load(), fx.stats.drains.Load())
}
