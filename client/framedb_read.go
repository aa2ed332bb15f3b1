package client

import (
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

const (
	// maxWaiting bounds the queued requests of a frames channel. They hold no frame data.
	maxWaiting = 1024
	// maxRead bounds the batches that wait for their callback. They do hold frame data.
	maxRead = 2
	// formerTimeout bounds a call to a source's former cluster.
	formerTimeout = time.Second
)

// SetRequiredSizes sets the sizes ("<W>x<H>") that this program uses. They are the default
// for reads of a whole frame (P__n) and for decrements that name no sizes. Calling it
// without arguments clears them.
func (db *FrameDB) SetRequiredSizes(sizes ...string) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.sizes = slices.Clone(sizes)
}

func (db *FrameDB) requiredSizes() []string {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.sizes
}

// GetFramesFrom reads keys of a source and returns one frame per key, in order. A key
// without a size (P__n) yields one frame per required size. Frames that do not exist have
// Missing set. Release the batch when done.
func (db *FrameDB) GetFramesFrom(ctx context.Context, source wire.SourceID, keys []string) (*frames.Batch, error) {
	if err := db.checkOpen(); err != nil {
		return nil, err
	}
	keys = withSizes(keys, db.requiredSizes())
	var batch *frames.Batch
	err := db.withRoute(ctx, source, func(ts targets) (err error) {
		batch, err = db.readKeys(ctx, source, ts.best(db.tags), keys)
		return err
	})
	return batch, err
}

// withSizes expands each key without a size to one key per size.
func withSizes(keys, sizes []string) []string {
	if len(sizes) == 0 {
		return keys
	}
	var all []string
	for _, key := range keys {
		frame, isFrame := wire.ParseFrame(key)
		if !isFrame {
			all = append(all, key)
			continue
		}
		for _, size := range sizes {
			all = append(all, frame.Data(size))
		}
	}
	return all
}

// fillFromFormer looks for missing frames on the source's former clusters.
func (db *FrameDB) fillFromFormer(ctx context.Context, source wire.SourceID, now target, batch *frames.Batch) {
	r := db.routeOf(source)
	for _, cluster := range r.formerClusters(now) {
		var keys []string
		var at []int
		for i, f := range batch.Frames {
			if f.Missing {
				keys, at = append(keys, f.Key), append(at, i)
			}
		}
		if len(keys) == 0 {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, formerTimeout)
		found, err := cluster.Get(ctx, keys...)
		if err == nil {
			err = db.fillLocal(ctx, now, cluster, found)
		}
		cancel()
		if err != nil {
			r.suspend(cluster)
			db.log.Info("cannot read from the source's former cluster", "source", source, "cluster", cluster.Name(), "err", err)
			continue
		}
		batch.Take(found, at)
	}
}

// FramesResult is the result of one [FrameDB.GetFramesAsync] call.
type FramesResult struct {
	Source wire.SourceID
	// Keys are the requested keys.
	Keys []string
	// Frames are as for GetFramesFrom. Their Data is valid only until the callback returns.
	Frames []frames.Frame
	// Err is set if the read failed. Frames is then nil.
	Err error
	// Extra is the value passed to GetFramesAsync.
	Extra any
}

// FramesCallback receives the result of an asynchronous read. A channel runs its callbacks
// one at a time in request order, so a slow one delays the rest. A callback must not call
// Close or block on adding a read to its own channel.
type FramesCallback func(FramesResult)

// framesChannel reads for one source in the background. One goroutine reads and another
// runs the callbacks, so that the two overlap.
type framesChannel struct {
	callback FramesCallback
	requests *queue[framesRequest]
}

type framesRequest struct {
	keys     []string
	extra    any
	callback FramesCallback
}

// framesReady is a request that was read and waits for its callback.
type framesReady struct {
	framesRequest
	batch *frames.Batch
	err   error
}

// RegisterFramesChannel enables [FrameDB.GetFramesAsync] for the source and sets its
// default callback.
//
// Errors: ErrAlreadyExists, ErrInvalidArgument.
func (db *FrameDB) RegisterFramesChannel(source wire.SourceID, callback FramesCallback) error {
	if err := source.Validate(); err != nil {
		return wire.InField("source", err)
	}
	if callback == nil {
		return wire.InField("callback", wire.Errorf(wire.CodeInvalidArgument, "must not be nil"))
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	switch {
	case db.closed:
		return errDBClosed()
	case db.readers[source] != nil:
		return wire.Errorf(wire.CodeAlreadyExists, "source %q already has a frames channel", source)
	}
	ch := &framesChannel{callback: callback, requests: newQueue[framesRequest](maxWaiting)}
	db.readers[source] = ch
	ready := make(chan framesReady, maxRead)
	db.work.Go(func() { db.readAll(source, ch, ready) })
	db.work.Go(func() { callAll(source, ready) })
	return nil
}

// GetFramesAsync queues a [FrameDB.GetFramesFrom] and passes its result to callback, or to
// the channel's default if callback is nil. It blocks while 1,024 reads are queued. If
// GetFramesAsync returns nil, the callback runs exactly once, even if the read fails or db
// is closed.
//
// Errors: ErrConflict (the source has no frames channel), ErrOverloaded (ctx ended while
// the queue was full), ErrUnavailable (db is closed).
func (db *FrameDB) GetFramesAsync(ctx context.Context, source wire.SourceID, keys []string, extra any, callback FramesCallback) error {
	db.mu.Lock()
	ch := db.readers[source]
	db.mu.Unlock()
	if ch == nil {
		return wire.Errorf(wire.CodeConflict, "source %q has no frames channel: register one first", source)
	}
	if callback == nil {
		callback = ch.callback
	}
	return ch.requests.put(ctx, framesRequest{keys: slices.Clone(keys), extra: extra, callback: callback})
}

// readAll runs until the queue is closed and empty. After Close, reads fail immediately,
// so the queue drains quickly.
func (db *FrameDB) readAll(source wire.SourceID, ch *framesChannel, ready chan<- framesReady) {
	defer close(ready)
	for {
		r, more := ch.requests.take()
		if !more {
			return
		}
		batch, err := db.GetFramesFrom(db.ctx, source, r.keys)
		if err != nil && db.ctx.Err() != nil {
			err = errDBClosed()
		}
		ready <- framesReady{r, batch, err}
	}
}

func callAll(source wire.SourceID, ready <-chan framesReady) {
	for r := range ready {
		result := FramesResult{Source: source, Keys: r.keys, Err: r.err, Extra: r.extra}
		if r.batch != nil {
			result.Frames = r.batch.Frames
		}
		r.callback(result)
		if r.batch != nil {
			r.batch.Release()
		}
	}
}
