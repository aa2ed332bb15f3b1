package groups

import (
	"context"
	"crypto/rand"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
)

// Each opens a consumer and calls f for count frames, or indefinitely if count is 0. A
// frame is acknowledged when f returns nil. It is requeued as unused if f fails or
// ctx ends.
//
// Errors: those of Open and Take, and f's; none when ctx has ended.
func (h *Hub) Each(ctx context.Context, in wire.Consume, count int, f func(frame wire.ConsumedFrame, data []byte) error) error {
	if !h.begin() {
		return wire.Errorf(wire.CodeUnavailable, "the agent is stopping")
	}
	defer h.serving.Done()
	in.Consumer, in.Memory = rand.Text(), 0
	c, _, err := h.openForProgram(ctx, in)
	if err != nil {
		return err
	}
	defer c.Close(false)
	var done []string
	for n := 0; count == 0 || n < count; n += len(done) {
		if done, err = c.next(ctx, done, f); err != nil || ctx.Err() != nil {
			c.noteReturns(done, membership.Unused) // Close sends them
			return err
		}
	}
	return c.End(ctx, done, nil)
}

// next passes one frame to f and returns its ID, or nil if the wait timed out.
func (c *Consumer) next(ctx context.Context, done []string, f func(wire.ConsumedFrame, []byte) error) ([]string, error) {
	got, err := c.Take(ctx, Want{Frames: 1, Wait: maxWaiting, Done: done})
	if err != nil || len(got.List) == 0 {
		return nil, err
	}
	defer got.Release()
	frame := got.List[0]
	return []string{frame.ID}, f(frame.ConsumedFrame, frame.Data)
}
