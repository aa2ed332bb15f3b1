package client

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// OutputSerializer converts outputs to the values to store. It must not modify its
// argument.
type OutputSerializer func(outputs map[string][]byte) (map[string][]byte, error)

// SetOutputSerializer sets the conversion that PushSync applies. With nil, outputs are
// stored unchanged.
func (db *FrameDB) SetOutputSerializer(f OutputSerializer) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.serializer = f
}

// PushSync atomically stores outputs under their keys in the source's cluster for this
// node. It adds no reference counts; see [FrameDB.PutFrame] for that.
//
// Errors: those of the serializer (nothing was stored) and of [frames.Cluster.Put].
func (db *FrameDB) PushSync(ctx context.Context, source wire.SourceID, outputs map[string][]byte) error {
	if err := db.checkOpen(); err != nil {
		return err
	}
	db.mu.Lock()
	serialize := db.serializer
	db.mu.Unlock()
	if serialize != nil {
		var err error
		if outputs, err = serialize(outputs); err != nil {
			return err
		}
	}
	pairs := make([]frames.Pair, 0, len(outputs))
	for _, key := range slices.Sorted(maps.Keys(outputs)) {
		pairs = append(pairs, frames.Pair{Key: key, Value: outputs[key]})
	}
	return db.withRoute(ctx, source, func(ts targets) error {
		t := ts.best(db.tags)
		return wrapTargetError(t, t.cluster.Put(ctx, pairs, frames.PutOptions{}))
	})
}

// sizesOf returns the sizes in a mapping's metadata. It ignores the other fields, so that
// an error in them does not block decrements.
func sizesOf(t target) ([]string, error) {
	m := metadata.Parse(t.Metadata)
	return m.Sizes, metadata.Unusable(t.NodeTag, m.SizesErr)
}

// PutFrame stores a frame on every node tag that its source is mapped to. The write is
// atomic on each tag. The sizes argument maps each size to its data. A mapping's metadata
// selects the sizes to store ("sizes", default all) and the reference count ("ref_count",
// default 1). Tags with ref_count 0 are skipped.
//
// It returns the mappings where the frame was stored. If some tags fail, the error names
// them, and errors.Is matches each of their codes.
//
// Errors before anything is stored: ErrInvalidArgument (a required size is missing or
// fails [frames.CheckSizes]), ErrConflict (the metadata is invalid, opts.Meta is set
// for a source without consumer groups, or opts.Replicas for a local source). Other errors
// are those of [frames.Cluster.Put].
func (db *FrameDB) PutFrame(ctx context.Context, frame wire.FrameKey, sizes map[string][]byte, opts frames.PutOptions) ([]wire.Mapping, error) {
	if err := db.checkOpen(); err != nil {
		return nil, err
	}
	f := framewrite.Frame{Key: frame, Sizes: make([]framewrite.Size, 0, len(sizes)), Time: opts.Time, Format: opts.Format, Meta: opts.Meta}
	for name, data := range sizes {
		f.Sizes = append(f.Sizes, framewrite.Size{Name: name, Data: data})
	}
	slices.SortFunc(f.Sizes, func(a, b framewrite.Size) int { return cmp.Compare(a.Name, b.Name) })
	w := &tagWriter{db: db, source: frame.Source(), opts: opts, frames: []plannedFrame{{Frame: f}}}
	err := w.write(ctx)
	return w.done, cmp.Or(w.frames[0].refused, err)
}

// tagWriter writes frames to each node tag of their source. It holds the state of one call
// across moves of the source.
type tagWriter struct {
	db     *FrameDB
	source wire.SourceID
	opts   frames.PutOptions
	once   bool // see framewrite.Options; a local source's pixels then go to Redis
	frames []plannedFrame
	done   []wire.Mapping
	failed map[wire.NodeTag]error // permanent failures, which are not retried
}

// plannedFrame is a frame, and what has become of it.
type plannedFrame struct {
	framewrite.Frame
	token    framewrite.FrameToken
	id       wire.RequestID     // for the agent's ingestion
	writes   []framewrite.Write // by target; nil if the frame is refused
	refused  error
	original string // for a duplicate, the frame that was stored
}

// write returns the errors of the node tags. Those of single frames are in w.frames.
func (w *tagWriter) write(ctx context.Context) error {
	err := w.db.withRoute(ctx, w.source, func(ts targets) error { return w.run(ctx, ts) })
	return errors.Join(append(slices.Collect(maps.Values(w.failed)), err)...)
}

// run writes to each tag that has neither succeeded nor failed permanently. It returns an
// error if a master is unavailable.
func (w *tagWriter) run(ctx context.Context, ts targets) error {
	planned, err := w.plan(ts)
	if err != nil {
		return err
	}
	var retryErr error
	for i, t := range ts {
		if w.failed[t.NodeTag] != nil || slices.ContainsFunc(w.done, func(m wire.Mapping) bool { return m.NodeTag == t.NodeTag }) {
			continue
		}
		switch err := wrapTargetError(t, w.store(ctx, ts, i, &planned[i].Metadata)); {
		case err == nil:
		case lacksRoute(err) && len(w.done) == 0 && len(w.failed) == 0: // no tag may get a frame twice
			return w.ingest(ctx, ts)
		case unreachable(err):
			retryErr = err
		case w.failed == nil:
			w.failed = map[wire.NodeTag]error{t.NodeTag: err}
		default:
			w.failed[t.NodeTag] = err
		}
	}
	return retryErr
}

// plan plans each frame, or returns the error for which all are refused.
func (w *tagWriter) plan(ts targets) ([]framewrite.Target, error) {
	planned := make([]framewrite.Target, len(ts))
	for i, t := range ts {
		planned[i] = framewrite.Target{Tag: t.NodeTag, Metadata: metadata.Parse(t.Metadata)}
	}
	var rules framewrite.Rules
	if !w.once {
		rules.Replicas = w.opts.Replicas
	}
	if err := rules.Check(w.source, planned); err != nil {
		return nil, err
	}
	for i := range w.frames {
		f := &w.frames[i]
		f.writes, f.refused = framewrite.Plan(f.Frame, planned, rules)
	}
	return planned, nil
}

// writesOf returns the writes of target i, each with its frame.
func (w *tagWriter) writesOf(i int) (writes []framewrite.Write, owners []*plannedFrame) {
	for j := range w.frames {
		if f := &w.frames[j]; f.refused == nil && !f.writes[i].Skipped() {
			f.writes[i].Token = f.token
			writes, owners = append(writes, f.writes[i]), append(owners, f)
		}
	}
	return writes, owners
}

// store writes the frames of target i, if it has any.
func (w *tagWriter) store(ctx context.Context, ts targets, i int, m *metadata.Fields) error {
	writes, owners := w.writesOf(i)
	if len(writes) == 0 {
		return nil
	}
	stored, err := framewrite.Store(ctx, (*redismaster.Client)(ts[i].cluster), writes, framewrite.Options{
		Replicas: w.opts.Replicas, ReplicaTimeout: w.opts.ReplicaTimeout, Once: w.once, Sharer: w.sharer(ctx, ts, i, m),
	})
	if err != nil {
		return err
	}
	for j, result := range stored {
		if result.Duplicate {
			owners[j].original = result.Frame
		}
	}
	w.done = append(w.done, ts[i].Mapping)
	return nil
}

// sharer returns how the frames of target i get to the agent of this machine, or nil if that is
// of no use.
func (w *tagWriter) sharer(ctx context.Context, ts targets, i int, m *metadata.Fields) framewrite.Sharer {
	offers, agents, master := &w.db.offers, w.db.client.agents, (*redismaster.Client)(ts[i].cluster)
	switch {
	case m.Local && !w.once:
		return framewrite.ToAgent(offers.client(ctx, agents), master, sharedmem.ForKeeping)
	case w.opts.NoShare:
	case w.opts.Share && !w.once && ts[i].NodeTag == ts.best(w.db.tags).NodeTag: // programs of this machine read that copy
		return framewrite.ToAgent(offers.client(ctx, agents), master, sharedmem.ForReaders)
	case m.Groups:
		return framewrite.ToAgent(offers.cachedClient(agents), master, sharedmem.ForConsumers)
	}
	return nil
}
