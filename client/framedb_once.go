package client

import (
	"cmp"
	"context"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
)

// StoreOnce is an idempotent batch form of [FrameDB.PutFrame]. It skips a frame if the
// same data was stored with the same ID (by default, its key) in the last ten minutes,
// directly or through an agent, even if that frame has since been deleted. Any process may
// therefore repeat the call after any error.
//
// Frames of a source with consumer groups are announced to them in the same step. The Time,
// Format and Meta of opts apply to frames that lack their own. Consumers on this machine get
// the first four frames in shared memory. The pixels of a local source go to Redis.
//
// Every frame needs a key. A frame's Count overrides the mapping's metadata. The write is
// atomic on each node tag and limited to 10,000 values and 512 MiB. Compared with PutFrame,
// it costs one more round trip, and 140 bytes of Redis memory per frame for ten minutes.
//
// The results are in frame order. An invalid frame gets an error in its result and does
// not affect the others. If only some node tags fail, the error names them.
//
// Errors: ErrConflict (invalid metadata, so nothing was stored; or repeated conflicts with
// other writers of the same frames), and those of [frames.Cluster.Put] for each tag. Errors in
// results: those of [ingest.Frame.Check], ErrInvalidArgument (no key, a size that the metadata
// require is missing, or a TTL with raw pixels other than bgr24), ErrConflict (Meta for a source
// without consumer groups).
func (db *FrameDB) StoreOnce(ctx context.Context, source wire.SourceID, fs []ingest.Frame, opts frames.PutOptions) ([]ingest.Result, error) {
	if err := db.checkOpen(); err != nil {
		return nil, err
	}
	w := &tagWriter{db: db, source: source, opts: opts, once: true, frames: make([]plannedFrame, 0, len(fs))}
	results := make([]ingest.Result, len(fs))
	var pending []*ingest.Result // of w.frames
	for i, f := range fs {
		if f.Time.IsZero() {
			f.Time = opts.Time
		}
		f.Format, f.Meta = cmp.Or(f.Format, opts.Format), cmp.Or(f.Meta, opts.Meta)
		if f.Key == (wire.FrameKey{}) {
			results[i].Error = wire.AsError(wire.InField("frame", wire.Errorf(wire.CodeInvalidArgument, "the key is missing: set one, or use Ingest to have an agent assign it")))
			continue
		}
		if results[i] = (ingest.Result{Frame: f.Key.String(), Error: wire.AsError(f.Check(source))}); results[i].Error == nil {
			frame := framewrite.Frame{Key: f.Key, Sizes: f.Sizes, Count: f.Count, TTL: f.TTL, Time: f.Time, Format: f.Format, Meta: f.Meta}
			w.frames, pending = append(w.frames, plannedFrame{Frame: frame, token: f.Token(source), id: f.ID}), append(pending, &results[i])
		}
	}
	err := w.write(ctx)
	for i, r := range pending {
		f := &w.frames[i]
		if r.Error = wire.AsError(f.refused); f.writes != nil {
			r.Level, r.Duplicate, r.Frame = levelOf(opts), f.original != "", cmp.Or(f.original, r.Frame)
		}
	}
	return results, err
}

func levelOf(opts frames.PutOptions) ingest.Level {
	if opts.Replicas > 0 {
		return ingest.Level{Promise: ingest.Replicated, Replicas: opts.Replicas}
	}
	return ingest.Level{Promise: ingest.Master}
}
