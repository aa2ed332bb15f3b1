package demo

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// page is how many frames are listed or deleted in one step.
	page = 1000
	// lastAckWait is how long the last acknowledgements may take.
	lastAckWait = 5 * time.Second
)

// store is the part of frames.Cluster that finds and deletes leftover frames.
type store interface {
	Decrement(ctx context.Context, token wire.RequestID, batch []wire.Decrement) ([]wire.Decremented, error)
	List(ctx context.Context, source wire.SourceID, cursor string, limit int) ([]wire.FrameInfo, string, error)
}

// sweep waits at most the given time for the run's frames to disappear. It then deletes
// the remaining frames, even if ctx has ended, and returns how many keys they had.
func (r *run) sweep(ctx context.Context, s store, wait time.Duration) (keys int, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), wait+cleanUpWait)
	defer cancel()
	left, err := r.leftovers(ctx, s)
	for end := time.Now().Add(wait); len(left) > 0 && time.Now().Before(end) && retry.Sleep(ctx, 50*time.Millisecond); {
		left, err = r.leftovers(ctx, s)
	}
	var batch []wire.Decrement
	for key, f := range left {
		if keys += len(f.Sizes); f.Count >= 0 {
			keys++
		}
		batch = append(batch, wire.Decrement{Key: key.Count(), By: wire.MaxDecrementBy, Sizes: slices.Collect(maps.Keys(f.Sizes))})
	}
	for batch := range slices.Chunk(batch, page) {
		if _, err := s.Decrement(ctx, client.NewRequestID(), batch); err != nil {
			return keys, err
		}
	}
	return keys, err
}

// leftovers returns the run's frames that still exist. The newest one may keep a single
// reference, which the source holds for consumers that ask for the last frame.
func (r *run) leftovers(ctx context.Context, s store) (map[wire.FrameKey]wire.FrameInfo, error) {
	left, newest := map[wire.FrameKey]wire.FrameInfo{}, r.part.frame(uint64(r.Frames-1))
	for cursor := ""; ; {
		found, next, err := s.List(ctx, r.Source, cursor, page)
		if err != nil {
			return nil, err
		}
		for _, f := range found {
			if key, _ := wire.ParseFrame(f.Frame); key == r.part.frame(key.Number) && (key != newest || f.Count != 1) {
				left[key] = f
			}
		}
		if cursor = next; cursor == "" {
			return left, nil
		}
	}
}
