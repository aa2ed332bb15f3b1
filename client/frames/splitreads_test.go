package frames_test

import (
	"context"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// Redis counts unsent replies as used memory, so large reads could make it refuse writes.
func TestLargeReadsDoNotFillRedis(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	servers := redistest.StartCluster(t, 1, "--maxmemory", "40mb")
	c := open(t, frames.Config{}, servers.Members("c1"))
	image := make([]byte, 1<<20)
	var keys []string
	for n := range 20 {
		keys = append(keys, key(n).Data("8x8"))
		if err := c.Put(t.Context(), []frames.Pair{{Key: keys[n], Value: image}}, frames.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	defer readers.Wait()
	defer stop()
	reads := make(chan struct{})
	for range 2 {
		r := open(t, frames.Config{}, servers.Members("c1")) // no length estimates yet
		readers.Go(func() {
			for ctx.Err() == nil {
				batch, err := r.Get(ctx, keys...)
				if err != nil {
					if ctx.Err() == nil {
						t.Errorf("Get: %v", err)
					}
					return
				}
				for i, f := range batch.Frames {
					if f.Key != keys[i] || len(f.Data) != len(image) {
						t.Errorf("frame %d is %s with %d bytes", i, f.Key, len(f.Data))
					}
				}
				batch.Release()
				select {
				case reads <- struct{}{}:
				case <-ctx.Done():
				}
			}
		})
	}
	rdb := servers.Servers[0].Client()
	refused, written := 0, 0
	for done := 0; done < 20; {
		select {
		case <-reads:
			done++
		default:
			written++
			if err := rdb.Set(t.Context(), "small", "x", 0).Err(); err != nil {
				refused++
			}
		}
	}
	if refused > 0 {
		t.Errorf("%d of %d small writes were refused", refused, written)
	}
}
