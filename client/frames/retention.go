package frames

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// Retention limits the frames of a source on one cluster. A zero field means no limit. The
// oldest frames are deleted first, regardless of counts and leases.
//
// Frames have no timestamp, so age is measured from when the Sweeper first saw a frame.
// The age can be too low by the interval between rounds, and it restarts at zero with a
// new Sweeper. Frames first seen in the same round are ordered by the counters and numbers
// in their keys.
type Retention struct {
	Age    time.Duration
	Bytes  int64
	Frames int64
}

// Kept reports a source's frames after a round.
type Kept struct {
	Frames, Bytes int64
	// Retired and RetiredBytes count the frames that this round deleted.
	Retired, RetiredBytes int64
	// Untracked counts the frames beyond the Sweeper's limit of 250,000. They are included in
	// Bytes, but are not deleted until there is room to track them.
	Untracked int64
}

// maxTracked limits a Sweeper's frame records to about 20 MB.
const maxTracked = 250_000

// retireBatch bounds the frames deleted in one step.
const retireBatch = 64

// sourceFrames tracks the frames of a source that has a retention limit.
type sourceFrames struct {
	keep Retention
	seen map[wire.FrameKey]*seenFrame
	bits map[string]int // bit position of each size in seenFrame.sizes
	kept Kept           // of this round
}

type seenFrame struct {
	since time.Time // end of the round that first saw the frame
	// The remaining fields are reset at the start of each round.
	round bool
	bytes int64
	sizes uint64 // bit set, because SCAN may return a key twice
}

// beginKept resets the tracking for a new round and applies the current rules.
func (r *round) beginKept() {
	r.tracked = 0
	for source := range r.kept {
		if r.rules[source].Keep == (Retention{}) {
			delete(r.kept, source)
		}
	}
	for source, rule := range r.rules {
		if rule.Keep == (Retention{}) {
			continue
		}
		if r.kept[source] == nil {
			r.kept[source] = &sourceFrames{seen: map[wire.FrameKey]*seenFrame{}, bits: map[string]int{}}
		}
		sf := r.kept[source]
		sf.keep, sf.kept = rule.Keep, Kept{}
		for _, f := range sf.seen {
			*f = seenFrame{since: f.since}
		}
		r.tracked += len(sf.seen)
	}
}

func (r *round) noteCount(frame wire.FrameKey) {
	if sf := r.kept[frame.Source()]; sf != nil && r.note(sf, frame) == nil {
		sf.kept.Untracked++
	}
}

func (r *round) noteData(frame wire.FrameKey, size string, bytes int64) {
	sf := r.kept[frame.Source()]
	if sf == nil {
		return
	}
	f := r.note(sf, frame)
	if f == nil {
		sf.kept.Bytes += bytes
		return
	}
	bit, known := sf.bits[size]
	if !known {
		bit = len(sf.bits)
		sf.bits[size] = bit
	}
	if mask := uint64(1) << (bit % 64); f.sizes&mask == 0 {
		f.sizes |= mask
		f.bytes += bytes
		sf.kept.Bytes += bytes
	}
}

// note tracks a frame. It returns nil if maxTracked is reached.
func (r *round) note(sf *sourceFrames, frame wire.FrameKey) *seenFrame {
	f := sf.seen[frame]
	if f == nil {
		if r.tracked >= maxTracked {
			return nil
		}
		r.tracked++
		f = &seenFrame{}
		sf.seen[frame] = f
	}
	if !f.round {
		f.round = true
		sf.kept.Frames++
	}
	return f
}

// retire deletes the frames that exceed a retention limit and records each source's
// totals.
func (r *round) retire(ctx context.Context) error {
	for source, sf := range r.kept {
		err := r.retireOf(ctx, sf)
		r.done.Sources[source] = sf.kept
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *round) retireOf(ctx context.Context, sf *sourceFrames) error {
	now := r.cfg.Now()
	for frame, f := range sf.seen {
		if !f.round {
			delete(sf.seen, frame)
		} else if f.since.IsZero() {
			f.since = now
		}
	}
	for part := range slices.Chunk(sf.excess(now), retireBatch) {
		var keys []string
		for _, frame := range part {
			keys = append(append(keys, frame.Count()), r.dataKeys(frame)...)
		}
		if r.cfg.DryRun {
			sf.kept.Retired += int64(len(part))
			continue
		}
		if err := r.c.unlink(ctx, keys); err != nil {
			return err
		}
		for _, frame := range part {
			sf.kept.Retired++
			sf.kept.RetiredBytes += sf.seen[frame].bytes
			sf.kept.Frames--
			sf.kept.Bytes -= sf.seen[frame].bytes
			delete(sf.seen, frame)
		}
		if !retry.Sleep(ctx, r.cfg.Pause) {
			return ctx.Err()
		}
	}
	return nil
}

// excess returns the frames to delete, oldest first.
func (sf *sourceFrames) excess(now time.Time) []wire.FrameKey {
	frames := make([]wire.FrameKey, 0, len(sf.seen))
	for frame := range sf.seen {
		frames = append(frames, frame)
	}
	slices.SortFunc(frames, func(a, b wire.FrameKey) int {
		return cmp.Or(sf.seen[a].since.Compare(sf.seen[b].since), framekeys.CompareWritten(a, b))
	})
	left, bytes, n := sf.kept.Frames, sf.kept.Bytes, 0
	for _, frame := range frames {
		f := sf.seen[frame]
		old := sf.keep.Age > 0 && now.Sub(f.since) >= sf.keep.Age
		many := sf.keep.Frames > 0 && left > sf.keep.Frames
		large := sf.keep.Bytes > 0 && bytes > sf.keep.Bytes
		if !old && !many && !large {
			break
		}
		left, bytes, n = left-1, bytes-f.bytes, n+1
	}
	return frames[:n]
}

// unlink deletes keys atomically.
func (c *Cluster) unlink(ctx context.Context, keys []string) error {
	return c.client().DoTracked(ctx, true, func(cn *redismaster.Conn) error {
		reply, err := cn.Do(append([]string{"UNLINK"}, keys...)...)
		if _, isNumber := reply.(int64); err == nil && !isNumber {
			return resp.ErrProtocol
		}
		return err
	})
}
