// Package framedata reads and describes the data of the frames that Redis has delivered to a consumer.
// The data comes from shared memory, from Redis, or from the agent that keeps a local source.
package framedata

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// Reader reads frames for one consumer. It is safe for concurrent use.
type Reader struct {
	Spec *wire.Consume
	// Memory and ReadLocal are as in groups.Config. Each may be nil.
	Memory    *framecache.Server
	ReadLocal func(ctx context.Context, holder wire.NodeName, id, key string) (data []byte, release func(), err error)

	loans loans
	notes sizeNotes
}

// Frame is a frame with its data, which is either in Data or in shared memory.
type Frame struct {
	wire.ConsumedFrame
	Data []byte
	Loan *framecache.Loan // nil unless the frame is in shared memory
}

// Batch holds frames that were read together.
type Batch struct {
	Frames []Frame
	// Lost and WithoutSize list the frames that the group must skip: their data is gone or too
	// large, or they lack the requested size.
	Lost, WithoutSize []groupstore.Delivery

	releases []func()
}

// Release frees the frames' Data. It does not end their loans.
func (b *Batch) Release() {
	for _, release := range b.releases {
		release()
	}
	b.releases = nil
}

// Read returns the data of a cluster's deliveries, in their order. After an error, the batch has what
// was read until then, and must be released too.
func (r *Reader) Read(ctx context.Context, from *frames.Cluster, got []groupstore.Delivery) (all *Batch, err error) {
	all = &Batch{}
	var keys []string
	var readable []groupstore.Delivery
	for _, d := range got {
		size := PickSize(d.Sizes, r.Spec.Size)
		if size == "" {
			r.notes.lacks(d, r.Spec.Size)
			all.WithoutSize = append(all.WithoutSize, d)
			continue
		}
		readable, keys = append(readable, d), append(keys, d.Frame.Data(size))
	}

	rest, remoteKeys := r.lend(ctx, all, from.Name(), readable, keys)
	all.Lost, err = r.copy(ctx, all, from, rest, remoteKeys)
	if err != nil {
		return all, err
	}
	sortForDelivery(all.Frames, readable)

	return all, nil
}

// TakeNotes returns the notes about missing sizes that the program has not had yet.
func (r *Reader) TakeNotes() []string { return r.notes.take() }

// sortForDelivery sorts frames into delivery order.
func sortForDelivery(list []Frame, got []groupstore.Delivery) {
	at := make(map[string]int, len(got))
	for i, d := range got {
		at[groupstore.ID(&d)] = i
	}
	slices.SortFunc(list, func(a, b Frame) int { return at[a.ID] - at[b.ID] })
}

// copy reads frames from Redis and appends them to all.Frames. It returns the deliveries
// whose data is gone or too large.
func (r *Reader) copy(ctx context.Context, all *Batch, from *frames.Cluster, got []groupstore.Delivery, keys []string) (lost []groupstore.Delivery, err error) {
	if len(keys) == 0 {
		return nil, nil
	}
	batch, current, err := from.GetMarked(ctx, keys, marksOf(got))
	if errors.Is(err, wire.ErrTooLarge) {
		if i := slices.Index(keys, wire.AsError(err).Field); i >= 0 {
			lost, err = r.copy(ctx, all, from, slices.Concat(got[:i], got[i+1:]), slices.Concat(keys[:i], keys[i+1:]))
			return append(lost, got[i]), err
		}
	}
	if err != nil {
		return nil, err
	}
	all.releases = append(all.releases, batch.Release)
	for i, d := range got {
		data, isCurrent := batch.Frames[i].Data, current[i]
		if isCurrent && batch.Frames[i].Missing {
			if data, isCurrent, err = r.copyLocal(ctx, all, from, d, keys[i]); err != nil {
				return nil, err
			}
		}
		if isCurrent {
			all.Frames = append(all.Frames, Frame{ConsumedFrame: describe(&d, keys[i], data), Data: data})
		} else {
			lost = append(lost, d)
		}
	}
	return lost, nil
}

func marksOf(got []groupstore.Delivery) []frames.Marked {
	marks := make([]frames.Marked, len(got))
	for i, d := range got {
		marks[i] = frames.Marked{Frame: d.Frame, Mark: d.Mark}
	}
	return marks
}

// PickSize returns want if the frame has that size, and "" if not. An empty want selects the
// largest size.
func PickSize(sizes []string, want string) string {
	if want != "" {
		if slices.Contains(sizes, want) {
			return want
		}
		return ""
	}
	best, maxPixels := "", -1
	for _, size := range sizes {
		if w, h := Dimensions(size); w*h > maxPixels {
			best, maxPixels = size, w*h
		}
	}
	return best
}

// describe returns the description of a frame.
func describe(g *groupstore.Delivery, key string, data []byte) wire.ConsumedFrame {
	format, width, height := identify(g, key, data)
	return wire.ConsumedFrame{
		ID: groupstore.ID(g), Source: g.Frame.Source(), Origin: groupstore.OriginOf(g), Key: key, Time: g.Time, Width: width, Height: height, Format: format,
		Meta: g.Meta, Dropped: g.Dropped, DroppedBefore: g.DroppedBefore, Deliveries: g.Deliveries, Restarted: g.Restarted, Length: int64(len(data)),
		Names: groupstore.NamesOf(g), Largest: largestForBoxes(g, key),
	}
}

// largestForBoxes returns the value for wire.ConsumedFrame.Largest.
func largestForBoxes(g *groupstore.Delivery, key string) string {
	if len(g.Sizes) < 2 || !bytes.Contains(g.Meta, []byte(`"boxes"`)) {
		return ""
	}
	if largest := PickSize(g.Sizes, ""); g.Frame.Data(largest) != key {
		return largest
	}
	return ""
}
