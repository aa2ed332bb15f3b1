package client

import (
	"context"
	"errors"
	"net/http"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/reach"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// A FrameDB goes through its agent if only that reaches a cluster. It learns of this from the error of the
// direct call, which has sent nothing. So a program that reaches Redis pays nothing for the check.

// lacksRoute reports whether a call must go through the agent.
func lacksRoute(err error) bool { return errors.Is(err, reach.ErrNoRoute) }

// probingDirectory is the directory of a FrameDB.
type probingDirectory struct{ directory }

var _ redismaster.Prober = probingDirectory{}

// Probe asks for a lease, because that names the cluster itself, and a source may move meanwhile.
func (d probingDirectory) Probe(ctx context.Context, name wire.ClusterName) error {
	r := newRequest(http.MethodGet, leasesPath).with("cluster", string(name)).withInt("limit", 1)
	_, err := d.client.sendFor(ctx, r, -1)
	return err
}

// readKeys reads keys from a target, and looks elsewhere for those that it lacks.
func (db *FrameDB) readKeys(ctx context.Context, source wire.SourceID, t target, keys []string) (*frames.Batch, error) {
	batch, err := t.cluster.Get(ctx, keys...)
	if lacksRoute(err) && areFrameKeys(source, keys) {
		batch, err = db.readThroughAgent(ctx, source, t.NodeTag, keys)
		return batch, wrapTargetError(t, err)
	}
	if err != nil {
		return nil, wrapTargetError(t, err)
	}

	if err := db.fillMissing(ctx, source, t, batch); err != nil {
		return nil, err
	}
	return batch, nil
}

// areFrameKeys reports whether all keys are data or count keys of the source. An agent reads no others.
func areFrameKeys(source wire.SourceID, keys []string) bool {
	for _, key := range keys {
		frame, _, found := wire.ParseDataKey(key)
		if !found {
			frame, found = wire.ParseCountKey(key)
		}
		if !found || frame.Source() != source {
			return false
		}
	}
	return true
}

func (db *FrameDB) readThroughAgent(ctx context.Context, source wire.SourceID, tag wire.NodeTag, keys []string) (*frames.Batch, error) {
	batch := &frames.Batch{Frames: make([]frames.Frame, len(keys))}
	for i, key := range keys {
		data, err := db.client.ReadFrame(ctx, source, tag, key)
		missing := errors.Is(err, wire.ErrNotFound)
		if err != nil && !missing {
			return nil, err
		}

		batch.Frames[i] = frames.Frame{Key: key, Data: data, Missing: missing}
	}
	return batch, nil
}

// ingest hands the frames to the agent, which writes them to all targets.
func (w *tagWriter) ingest(ctx context.Context, ts targets) error {
	var sent []ingest.Frame
	var owners []*plannedFrame
	for i := range w.frames {
		f := &w.frames[i]
		if f.refused != nil {
			continue
		}
		if !w.once && f.id == "" {
			f.id = NewRequestID() // PutFrame stores a frame again that was stored before
		}

		sent = append(sent, ingest.Frame{Key: f.Key, ID: f.id, Count: f.Count, TTL: f.TTL, Sizes: f.Sizes, Time: f.Time, Format: f.Format, Meta: f.Meta})
		owners = append(owners, f)
	}

	level := levelOf(w.opts)
	level.NoSpool = true
	results, err := w.db.client.Ingest(ctx, w.source, sent, IngestOptions{Level: level})
	if err != nil {
		return err
	}

	for i, result := range results {
		switch f := owners[i]; {
		case result.Error != nil && isTemporary(result.Error):
			err = result.Error
		case result.Error != nil:
			f.writes, f.refused = nil, result.Error
		case result.Duplicate && w.once:
			f.original = result.Frame
		}
	}
	if err != nil {
		return err
	}

	for i, t := range ts {
		if writes, _ := w.writesOf(i); len(writes) > 0 {
			w.done = append(w.done, t.Mapping)
		}
	}
	return nil
}
