package groups

import (
	"context"
	"strconv"

	"github.com/framedb/framedb/actors/framecache"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/groupstore"
)

// lend appends to all.List the frames that the consumer can read from shared memory. It
// returns the remaining deliveries with their keys.
func (c *Consumer) lend(ctx context.Context, all *Frames, m *membership, got []delivery, keys []string) ([]delivery, []string) {
	if c.spec.Memory == 0 || c.hub.cfg.Memory == nil || len(got) == 0 {
		return got, keys
	}
	marks := make([]framecache.Mark, len(got))
	for i, d := range got {
		at, _ := strconv.ParseInt(string(d.Mark), 10, 64)
		marks[i] = framecache.Mark{Count: d.Frame.Count(), At: at, LocalID: groupstore.LocalID(&d.Delivery)}
	}
	var others []delivery
	var remoteKeys []string
	for i, loan := range c.hub.cfg.Memory.Lend(ctx, c.spec.Memory, m.cluster.Name(), keys, marks) {
		if loan != nil && c.isLent(got[i].id()) { // delivered again while the consumer still has it
			loan.End()
			loan = nil
		}
		if loan == nil {
			others, remoteKeys = append(others, got[i]), append(remoteKeys, keys[i])
			continue
		}
		at := loan.Location()
		f := describe(&got[i], keys[i], loan.Start(int(at.Length)))
		f.Memory = &wire.SharedMemory{Segment: uint64(at.Segment), Offset: at.Offset}
		all.List = append(all.List, Frame{ConsumedFrame: f, loan: loan})
	}
	return others, remoteKeys
}

func (c *Consumer) isLent(id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.lent[id] != nil
}

// endLoan releases the shared memory of a frame that the consumer is done with. Remaining
// loans end only when the consumer's shared memory connection closes, because a consumer
// that lost just its connection to the Hub may still be reading its frames.
func (c *Consumer) endLoan(id string) {
	if loan := c.lent[id]; loan != nil {
		loan.End()
		delete(c.lent, id)
	}
}

// pinnedBytes returns the value for wire.GroupConsumer.PinnedBytes.
func (c *Consumer) pinnedBytes() int64 {
	if c.spec.Memory == 0 || c.hub.cfg.Memory == nil {
		return 0
	}
	if pinned, quota := c.hub.cfg.Memory.Pinned(c.spec.Memory); pinned >= quota/2 {
		return pinned
	}
	return 0
}
