package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// ViewOptions holds the options of [FrameDB.ViewFrames].
type ViewOptions struct {
	// Fresh guarantees that the frames reflect all writes before the call. It costs one more
	// round trip between the agent and Redis.
	Fresh bool
}

// View holds the result of ViewFrames, in key order.
type View struct {
	// Frames are as for GetFramesFrom, but their Data is read-only and valid until Release.
	// Writing to it crashes the program ("unexpected fault address"); append makes a copy.
	Frames []frames.Frame
	// Shared counts the frames in shared memory. The others were copied from Redis.
	Shared int

	shared []sharedmem.View
	copied *frames.Batch
}

// Release frees the view and invalidates all Data. It is safe to call twice. The agent
// keeps a frame until its last view is released. A program that holds a quarter of the
// shared memory gets copies instead of views.
func (v *View) Release() {
	for i := range v.shared {
		v.shared[i].Release()
	}
	if v.copied != nil {
		v.copied.Release()
	}
	v.shared, v.copied, v.Frames = nil, nil, nil
}

// ViewFrames is like [FrameDB.GetFramesFrom], but avoids copies. The local agent reads
// each frame from Redis once, into memory that all programs on the node share. This helps
// for large frames and for frames with several readers. Release the view when done.
//
// A frame may be stale by up to 0.6 s, unless opts.Fresh is set.
//
// ViewFrames falls back to Redis if there is no local agent, or if shared memory is full
// or fails.
func (db *FrameDB) ViewFrames(ctx context.Context, source wire.SourceID, keys []string, opts ViewOptions) (*View, error) {
	if err := db.checkOpen(); err != nil {
		return nil, err
	}
	keys = withSizes(keys, db.requiredSizes())
	var view *View
	err := db.withRoute(ctx, source, func(ts targets) error {
		t := ts.best(db.tags)
		v := &View{Frames: make([]frames.Frame, len(keys))}
		db.viewShared(ctx, t, keys, opts, v)
		if err := db.viewCopied(ctx, source, t, keys, v); err != nil {
			v.Release()
			return err
		}
		view = v
		return nil
	})
	return view, err
}

// viewShared requests the frames from shared memory. Frames that it cannot get are left
// for viewCopied to read.
func (db *FrameDB) viewShared(ctx context.Context, t target, keys []string, opts ViewOptions, v *View) {
	agent := db.views.client(ctx, db.client.agents)
	if agent == nil {
		return
	}
	master, _, err := t.cluster.Master(ctx)
	if err != nil {
		return
	}
	v.shared = make([]sharedmem.View, 0, len(keys))
	for batch := range slices.Chunk(keys, sharedmem.MaxKeys) {
		request := sharedmem.Request{Fresh: opts.Fresh, Cluster: t.cluster.Name(), Master: master, Keys: batch}
		if v.shared, err = agent.Views(ctx, request, v.shared); err != nil {
			db.log.Debug("frames are copied from Redis", "cluster", t.Cluster, "err", err)
			return
		}
	}
}

// viewCopied reads the remaining frames from Redis.
func (db *FrameDB) viewCopied(ctx context.Context, source wire.SourceID, t target, keys []string, v *View) error {
	var rest []string
	var at []int
	for i, key := range keys {
		if i < len(v.shared) && v.shared[i].Status == sharedmem.InMemory {
			v.Frames[i] = frames.Frame{Key: key, Data: v.shared[i].Data}
			v.Shared++
			continue
		}
		rest, at = append(rest, key), append(at, i)
	}
	if len(rest) == 0 {
		return nil
	}
	batch, err := db.readKeys(ctx, source, t, rest)
	if err != nil {
		return err
	}
	v.copied = batch
	for i, to := range at {
		v.Frames[to] = batch.Frames[i]
	}
	return nil
}

// localAgentRetry is the interval between attempts to find a local agent.
const localAgentRetry = 5 * time.Second

// views connects lazily to the local agent's shared memory.
type views struct {
	mu     sync.Mutex
	agent  *sharedmem.Client // guarded by mu: nil where there is none
	next   time.Time         // guarded by mu: when to look for it again
	closed bool              // guarded by mu
}

// client returns the client for the agent of this machine, or nil.
func (v *views) client(ctx context.Context, agents *agents) *sharedmem.Client {
	v.mu.Lock()
	known := v.agent
	search := known == nil && !v.closed && sharedmem.Supported && !time.Now().Before(v.next)
	if search {
		v.next = time.Now().Add(localAgentRetry) // concurrent callers skip the search, which may take a second
	}
	v.mu.Unlock()
	if !search {
		return known
	}
	local, err := agents.current(ctx)
	if err != nil || local.socket == "" {
		return nil
	}
	return v.use(local.socket, agents)
}

// cachedClient is like client, but never waits for a search.
func (v *views) cachedClient(agents *agents) *sharedmem.Client {
	return v.use(agents.activeSocket(), agents)
}

// use returns the client, which it first makes if there is a socket.
func (v *views) use(socket string, agents *agents) *sharedmem.Client {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.agent == nil && !v.closed && socket != "" && sharedmem.Supported {
		v.agent = sharedmem.New(socket, agents.token.Now)
	}
	return v.agent
}

func (v *views) close() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closed = true
	if v.agent != nil {
		v.agent.Close()
	}
}
