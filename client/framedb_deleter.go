package client

import (
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// gatherKeys and gatherWindow bound the batches of a delete channel. Larger batches are no
// faster and block the master for longer.
const (
	gatherKeys   = 1000
	gatherWindow = 5 * time.Millisecond
)

// deleteChannel gathers and applies the decrements of one source.
type deleteChannel struct {
	db     *FrameDB
	source wire.SourceID
	queue  *queue[[]wire.Decrement]
	unsent int // decrements abandoned by Close; valid after run returns
}

// run applies queued decrements until the queue is closed and empty.
func (d *deleteChannel) run() {
	for {
		first, more := d.queue.take()
		if !more {
			return
		}
		for batch := range mergeDecrements(d.gather(first)) {
			d.apply(batch)
		}
	}
}

// gather appends the decrements that arrive within gatherWindow.
func (d *deleteChannel) gather(first []wire.Decrement) []wire.Decrement {
	window := time.NewTimer(gatherWindow)
	defer window.Stop()
	for len(first) < gatherKeys {
		select {
		case next, more := <-d.queue.items:
			if !more {
				return first
			}
			<-d.queue.slots
			first = append(first, next...)
		case <-window.C:
			return first
		}
	}
	return first
}

// mergeDecrements sums the decrements of each key and yields valid batches. Decrements
// without sizes get separate batches, because their default sizes may turn out to be
// invalid.
func mergeDecrements(all []wire.Decrement) iter.Seq[[]wire.Decrement] {
	return func(yield func([]wire.Decrement) bool) {
		for len(all) > 0 {
			var batch, rest []wire.Decrement
			at := make(map[string]int, len(all))
			for _, d := range all {
				i, known := at[d.Key]
				switch {
				case len(batch) > 0 && hasNoSizes(d) != hasNoSizes(batch[0]):
					rest = append(rest, d)
				case known:
					if sum := mergePair(batch[i], d); sum.By <= wire.MaxDecrementBy && frames.CheckSizes(sum.Sizes...) == nil {
						batch[i] = sum
					} else {
						rest = append(rest, d)
					}
				case len(batch) == wire.MaxDecrements:
					rest = append(rest, d)
				default:
					at[d.Key] = len(batch)
					batch = append(batch, d)
				}
			}
			if !yield(batch) {
				return
			}
			all = rest
		}
	}
}

// mergePair merges two decrements of the same key.
func mergePair(a, b wire.Decrement) wire.Decrement {
	sizes := slices.Clip(a.Sizes)
	for _, s := range b.Sizes {
		if !slices.Contains(sizes, s) {
			sizes = append(sizes, s)
		}
	}
	return wire.Decrement{Key: a.Key, By: a.By + b.By, Sizes: sizes}
}

// unknownRetryFor bounds the retries of a batch with an unknown outcome. They must end
// before Redis forgets the token.
const unknownRetryFor = frames.TokenLife - time.Minute

// apply retries a batch until it is applied, fails permanently or Close gives up. It keeps
// the token as long as the batch may have been applied.
func (d *deleteChannel) apply(batch []wire.Decrement) {
	token := NewRequestID()
	pauses := newBackoff(forever, maxWatchPause)
	var unknownSince time.Time // time of the first unknown outcome
	for len(batch) > 0 {
		if d.db.lastCtx.Err() != nil {
			d.unsent += len(batch)
			return
		}
		_, err := d.db.decrement(d.db.lastCtx, d.source, token, batch, frames.DecrementOptions{})
		if err == nil {
			return
		}
		if rest := dropRejected(batch, err); len(rest) < len(batch) {
			d.db.log.Error("dropping decrements that cannot be applied", "source", d.source, "keys", len(batch)-len(rest), "err", err)
			batch, token, unknownSince = rest, NewRequestID(), time.Time{}
			continue
		}
		if unknownSince.IsZero() && errors.Is(err, wire.ErrOutcomeUnknown) {
			unknownSince = time.Now()
		}
		if !unknownSince.IsZero() && time.Since(unknownSince) > unknownRetryFor {
			d.db.log.Error("giving up on decrements with an unknown outcome", "source", d.source, "keys", len(batch), "err", err)
			return
		}
		d.db.log.Warn("retrying decrements", "source", d.source, "keys", len(batch), "err", err)
		pauses.next(d.db.lastCtx, 1, 0)
	}
}

// dropRejected removes the decrements that err rejects permanently: one whose count is not an
// integer, or all that depend on invalid default sizes.
func dropRejected(batch []wire.Decrement, err error) []wire.Decrement {
	field := wire.AsError(err).Field
	switch {
	case errors.Is(err, wire.ErrInvalidArgument) && field != "sizes":
		return slices.DeleteFunc(slices.Clone(batch), func(d wire.Decrement) bool { return d.Key == field })
	case errors.Is(err, wire.ErrInvalidArgument), errors.Is(err, wire.ErrConflict) && field == "metadata":
		return slices.DeleteFunc(slices.Clone(batch), hasNoSizes)
	}
	return batch
}
