package demo

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// putter stores a frame and notifies its readers.
type putter func(ctx context.Context, n uint64, sizes map[string][]byte) error

// maxPuts bounds the attempts of a write whose outcome is unknown. A frame that is
// written twice reaches a group at least once.
const maxPuts = 5

// writeBoth writes the same frames through FrameDB and, half an interval later, through
// plain Redis. Both paths thus run under the same load without waiting for each other.
func writeBoth(ctx context.Context, db *client.FrameDB, p Part, emit func(event) error) error {
	m, err := loadFrameSource(p.Input, p.Frames)
	if err != nil {
		return err
	}
	toRedis, err := redisPutter(ctx, db, p)
	if err != nil {
		return err
	}
	toFrameDB := func(ctx context.Context, n uint64, sizes map[string][]byte) (err error) {
		for range maxPuts {
			if _, err = db.PutFrame(ctx, p.frame(n), sizes, frames.PutOptions{}); !errors.Is(err, wire.ErrOutcomeUnknown) {
				break
			}
		}
		return err
	}
	if err := emit(event{Ready: true}); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	start, interval := time.Now(), time.Second/time.Duration(p.FPS)
	// A late writer catches up without skipping frames.
	write := func(put putter, offset time.Duration, plain bool) {
		for n := 0; n < p.Frames && retry.Sleep(ctx, offset+time.Duration(n)*interval-time.Since(start)); n++ {
			e, err := writeFrame(ctx, m, uint64(n), put)
			if e.Redis = plain; err == nil {
				err = emit(e)
			}
			if err != nil {
				fail(err)
			}
		}
	}
	var writers sync.WaitGroup
	writers.Go(func() { write(toFrameDB, 0, false) })
	writers.Go(func() { write(toRedis, interval/2, true) })
	writers.Wait()
	return context.Cause(ctx)
}

func writeFrame(ctx context.Context, m frameSource, n uint64, put putter) (event, error) {
	sizes, err := m(n)
	if err != nil {
		return event{}, err
	}
	e := receivedEvent(n, sizes[largest(sizes)])
	err = put(ctx, n, sizes)
	e.At = time.Now()
	return e, err
}

// largest returns the size with the most bytes.
func largest(sizes map[string][]byte) string {
	return slices.MaxFunc(slices.Collect(maps.Keys(sizes)), func(a, b string) int { return len(sizes[a]) - len(sizes[b]) })
}
