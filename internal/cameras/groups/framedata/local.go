package framedata

import (
	"context"
	"errors"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// copyLocal reads a key that Redis lacks from the agent that keeps it, if the frame belongs to
// a local source. The data is valid until all is released.
func (r *Reader) copyLocal(ctx context.Context, all *Batch, from *frames.Cluster, del groupstore.Delivery, key string) (data []byte, isCurrent bool, err error) {
	if r.ReadLocal == nil {
		return nil, false, nil
	}
	batch, current, err := from.GetMarked(ctx, []string{frames.DescriptorKey(del.Frame)}, marksOf([]groupstore.Delivery{del}))
	if err != nil {
		return nil, false, ignoreLost(err, wire.ErrTooLarge)
	}
	d := frames.ParseDescriptor(batch.Frames[0].Data)
	batch.Release()
	if !current[0] || !d.Has(key) {
		return nil, false, nil
	}
	data, release, err := r.ReadLocal(ctx, d.Node, d.ID, key)
	if err != nil {
		return nil, false, ignoreLost(err, wire.ErrNotFound)
	}
	all.releases = append(all.releases, release)
	return data, true, nil
}

// ignoreLost returns nil for an error that means that the frame is lost.
func ignoreLost(err, lost error) error {
	if errors.Is(err, lost) {
		return nil
	}
	return err
}
