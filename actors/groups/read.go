package groups

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/internal/groupstore"
)

// read fetches the data of a membership's deliveries, and appends the frames to all.List. The group skips
// a frame whose data is gone or that lacks the requested size. The caller must not hold c.mu.
func (c *Consumer) read(ctx context.Context, all *Frames, m *membership, got []delivery) error {
	var keys []string
	var readable, unreadable []delivery
	for _, d := range got {
		size := pickSize(d.Sizes, c.spec.Size)
		if size == "" {
			c.sizes.lacks(d, c.spec.Size)
			unreadable = append(unreadable, d)
			continue
		}
		readable, keys = append(readable, d), append(keys, d.Frame.Data(size))
	}

	rest, remoteKeys := c.lend(ctx, all, m, readable, keys)
	lost, err := c.copy(ctx, all, m, rest, remoteKeys)
	if err != nil {
		return err
	}
	sortForDelivery(all.List, readable)

	return errors.Join(c.skip(ctx, m, groupstore.Lost, lost), c.skip(ctx, m, groupstore.WithoutSize, unreadable))
}

// sortForDelivery sorts frames into delivery order.
func sortForDelivery(list []Frame, got []delivery) {
	at := make(map[string]int, len(got))
	for i, d := range got {
		at[d.id()] = i
	}
	slices.SortFunc(list, func(a, b Frame) int { return at[a.ID] - at[b.ID] })
}

// copy reads frames from Redis and appends them to all.List. It returns the deliveries
// whose data is gone or too large.
func (c *Consumer) copy(ctx context.Context, all *Frames, m *membership, got []delivery, keys []string) (lost []delivery, err error) {
	if len(keys) == 0 {
		return nil, nil
	}
	batch, current, err := m.cluster.GetMarked(ctx, keys, marksOf(got))
	if errors.Is(err, wire.ErrTooLarge) {
		if i := slices.Index(keys, wire.AsError(err).Field); i >= 0 {
			lost, err = c.copy(ctx, all, m, slices.Concat(got[:i], got[i+1:]), slices.Concat(keys[:i], keys[i+1:]))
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
			if data, isCurrent, err = c.copyLocal(ctx, all, d, keys[i]); err != nil {
				return nil, err
			}
		}
		if isCurrent {
			all.List = append(all.List, Frame{ConsumedFrame: describe(&d, keys[i], data), Data: data})
		} else {
			lost = append(lost, d)
		}
	}
	return lost, nil
}

func marksOf(got []delivery) []frames.Marked {
	marks := make([]frames.Marked, len(got))
	for i, d := range got {
		marks[i] = frames.Marked{Frame: d.Frame, Mark: d.Mark}
	}
	return marks
}

// skip finishes frames without showing them to the consumer.
func (c *Consumer) skip(ctx context.Context, m *membership, reason groupstore.Outcome, got []delivery) error {
	if len(got) == 0 {
		return nil
	}
	marks := make([]groupstore.Mark, len(got))
	for i, d := range got {
		marks[i] = d.Mark
	}
	if _, err := clusterpool.Groups(m.cluster).EndFrames(ctx, c.self, reason, marks); err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range got {
		delete(c.held, d.id())
	}

	return nil
}

// pickSize returns want if the frame has that size, and "" if not. An empty want selects the
// largest size.
func pickSize(sizes []string, want string) string {
	if want != "" {
		if slices.Contains(sizes, want) {
			return want
		}
		return ""
	}
	best, maxPixels := "", -1
	for _, size := range sizes {
		if w, h := dimensions(size); w*h > maxPixels {
			best, maxPixels = size, w*h
		}
	}
	return best
}

// describe returns the description of a frame.
func describe(g *delivery, key string, data []byte) wire.ConsumedFrame {
	format, width, height := identify(g, key, data)
	return wire.ConsumedFrame{
		ID: g.id(), Source: g.Frame.Source(), Origin: groupstore.OriginOf(&g.Delivery), Key: key, Time: g.Time, Width: width, Height: height, Format: format,
		Meta: g.Meta, Dropped: g.Dropped, DroppedBefore: g.DroppedBefore, Deliveries: g.Deliveries, Restarted: g.Restarted, Length: int64(len(data)),
		Names: groupstore.NamesOf(&g.Delivery), Largest: largestForBoxes(g, key),
	}
}

// largestForBoxes returns the value for wire.ConsumedFrame.Largest.
func largestForBoxes(g *delivery, key string) string {
	if len(g.Sizes) < 2 || !bytes.Contains(g.Meta, []byte(`"boxes"`)) {
		return ""
	}
	if largest := pickSize(g.Sizes, ""); g.Frame.Data(largest) != key {
		return largest
	}
	return ""
}
