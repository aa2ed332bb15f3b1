package groups

import (
	"context"
	"errors"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// copyLocal reads a key that Redis lacks from the agent that keeps it, if the frame belongs to
// a local source. The data is valid until all is released.
func (c *Consumer) copyLocal(ctx context.Context, all *Frames, g delivery, key string) (data []byte, present bool, err error) {
	if c.hub.cfg.ReadLocal == nil {
		return nil, false, nil
	}
	batch, current, err := g.membership.to.GetMarked(ctx, []string{frames.DescriptorKey(g.Frame)}, marksOf([]delivery{g}))
	if err != nil {
		return nil, false, ignoring(err, wire.ErrTooLarge)
	}
	d := frames.ParseDescriptor(batch.Frames[0].Data)
	batch.Release()
	if !current[0] || !d.Has(key) {
		return nil, false, nil
	}
	data, release, err := c.hub.cfg.ReadLocal(ctx, d.Node, d.ID, key)
	if err != nil {
		return nil, false, ignoring(err, wire.ErrNotFound)
	}
	all.releases = append(all.releases, release)
	return data, true, nil
}

// ignoring returns nil for an error that means that the frame is lost.
func ignoring(err, lost error) error {
	if errors.Is(err, lost) {
		return nil
	}
	return err
}
