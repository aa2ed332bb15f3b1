package client

import (
	"context"
	"errors"
	"net/http"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// fillMissing looks for the frames that a source's cluster lacks: at the agent that keeps them
// if the source is or was local, and on its former clusters. It releases the batch on an error.
func (db *FrameDB) fillMissing(ctx context.Context, source wire.SourceID, t target, batch *frames.Batch) error {
	if err := db.fillLocal(ctx, t, t.cluster, batch); err != nil {
		batch.Release()
		return err
	}
	db.fillFromFormer(ctx, source, t, batch)
	return nil
}

// fillLocal fetches the missing frames that have a descriptor on a cluster.
func (db *FrameDB) fillLocal(ctx context.Context, t target, on *frames.Cluster, batch *frames.Batch) error {
	var missing []*frames.Frame
	var names []wire.FrameKey
	for i := range batch.Frames {
		if f := &batch.Frames[i]; f.Missing {
			if name, _, isData := wire.ParseDataKey(f.Key); isData {
				missing, names = append(missing, f), append(names, name)
			}
		}
	}
	if len(missing) == 0 || !wire.HasGroups(t.Metadata) {
		return nil
	}
	found, err := on.Descriptors(ctx, names...)
	for i, d := range found {
		f := missing[i]
		if !d.Has(f.Key) {
			continue
		}
		r := newRequest(http.MethodGet, framesPath).at(names[i].Source()).key(f.Key).with("local", d.ID).with("holder", string(d.Node))
		if data, err := db.client.send(ctx, r); err == nil {
			f.Data, f.Missing = data, false
		} else if !errors.Is(err, wire.ErrNotFound) {
			return err
		}
	}
	return err
}
