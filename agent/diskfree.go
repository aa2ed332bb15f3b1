package agent

import (
	"context"
	"time"

	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	diskFreeInterval = 10 * time.Second
	// diskFreeStep is the share by which the free space must change before gossip carries it again.
	diskFreeStep = 50
)

// publishDiskFree tells all agents about how much is free on the disk of this node's buckets.
func publishDiskFree(_ context.Context, a *agent) error {
	a.runLoop("free disk", func(ctx context.Context) {
		published := int64(-1)

		for ok := true; ok; ok = retry.Sleep(ctx, retry.NextTick(diskFreeInterval)) {
			disk, err := freespace.Of(a.cfg.BodiesDir)
			if err != nil { // the first bucket creates that directory
				disk, _ = freespace.Of(a.cfg.DataDir)
			}

			free := disk.Free >> 20
			if disk.Size > 0 && max(free-published, published-free) > published/diskFreeStep {
				published = free
				a.gossip.SetDiskFree(free)
			}
		}
	})
	return nil
}
