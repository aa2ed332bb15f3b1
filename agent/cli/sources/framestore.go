package sources

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/reach"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// frameStore gives access to a source's frames on one node tag.
type frameStore interface {
	// put stores the sizes of one frame and its reference count atomically.
	put(ctx context.Context, w framewrite.Write) error
	// get returns ErrNotFound for a missing key.
	get(ctx context.Context, key string) ([]byte, error)
	decrement(ctx context.Context, batch []wire.Decrement) ([]wire.Decremented, error)
	list(ctx context.Context, cursor string, limit int) ([]wire.FrameInfo, string, error)
	// remove deletes one key and reports whether it existed.
	remove(ctx context.Context, key string) (found bool, err error)
}

// openFrames connects directly to Redis if the environment or the local agent provides the
// password and there is a route, and goes through the agent otherwise. The session closes the store.
func openFrames(ctx context.Context, s *command.Session, m wire.Mapping) (frameStore, error) {
	cfg := s.Config()
	cfg.NodeTags = []wire.NodeTag{m.NodeTag}
	if os.Getenv(client.EnvPasswordFile) == "" {
		password, err := s.Client.Credentials(ctx)
		if errors.Is(err, wire.ErrForbidden) {
			return &routedFrames{client: s.Client, mapping: m}, nil
		}
		if err != nil {
			return nil, err
		}
		cfg.Password = password
	}
	if routed := (&routedFrames{client: s.Client, mapping: m}); routed.isOnlyRoute(ctx) {
		routed.noRoute = reach.NoRoute(m.Cluster)
		return routed, nil
	}
	db, err := client.Open(ctx, cfg)
	if err != nil {
		return nil, err
	}
	s.Closers = append(s.Closers, db.Close)
	cluster, _, err := db.Cluster(ctx, m.Source)
	return &directFrames{cluster, m, &routedFrames{client: s.Client, mapping: m}, sharedMemory(ctx, s)}, err
}

// sharedMemory returns a client for the shared memory of the session's agent, or nil if that is
// on another machine. It connects on first use.
func sharedMemory(ctx context.Context, s *command.Session) *sharedmem.Client {
	addr, _ := s.Client.Addr(ctx)
	socket, isLocal := strings.CutPrefix(addr, "unix://")
	tokenFile, err := s.Token()
	if !isLocal || !sharedmem.Supported || err != nil {
		return nil
	}
	memory := sharedmem.New(socket, tokenFile.Now)
	s.Closers = append(s.Closers, func() error { memory.Close(); return nil })
	return memory
}

// openSource looks up the source's mapping on the tag and calls openFrames with it.
func openSource(ctx context.Context, s *command.Session, source wire.SourceID, tag wire.NodeTag) (frameStore, error) {
	m, err := findMapping(ctx, s, source, tag)
	if err != nil {
		return nil, err
	}
	return openFrames(ctx, s, m)
}

// directFrames talks to Redis.
type directFrames struct {
	cluster *frames.Cluster
	mapping wire.Mapping
	agent   *routedFrames     // for the pixels of a local source
	memory  *sharedmem.Client // may be nil
}

var _ frameStore = (*directFrames)(nil)

func (d *directFrames) put(ctx context.Context, w framewrite.Write) error {
	master, options := (*redismaster.Client)(d.cluster), framewrite.Options{}
	switch isLocal := metadata.IsLocal(d.mapping.Metadata); {
	case isLocal && d.memory == nil && len(w.Sizes) == 1: // the agent may be the one that keeps the pixels
		return d.agent.put(ctx, w)
	case isLocal:
		options.Sharer = framewrite.ToAgent(d.memory, master, sharedmem.ForKeeping)
	case w.Announce:
		options.Sharer = framewrite.ToAgent(d.memory, master, sharedmem.ForConsumers)
	}
	_, err := framewrite.Store(ctx, master, []framewrite.Write{w}, options)
	return err
}

func (d *directFrames) get(ctx context.Context, key string) ([]byte, error) {
	batch, err := d.cluster.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	if _, _, isData := wire.ParseDataKey(key); batch.Frames[0].Missing && isData && wire.HasGroups(d.mapping.Metadata) { // the source may have been local
		return d.agent.get(ctx, key)
	}
	if batch.Frames[0].Missing {
		return nil, wire.Errorf(wire.CodeNotFound, "there is no key %s", key)
	}
	return batch.Frames[0].Data, nil // the batch is not released, because the caller keeps its data
}

func (d *directFrames) decrement(ctx context.Context, batch []wire.Decrement) ([]wire.Decremented, error) {
	return d.cluster.Decrement(ctx, client.NewRequestID(), batch)
}

func (d *directFrames) list(ctx context.Context, cursor string, limit int) ([]wire.FrameInfo, string, error) {
	return d.cluster.List(ctx, d.mapping.Source, cursor, limit)
}

func (d *directFrames) remove(ctx context.Context, key string) (bool, error) {
	redis, err := d.cluster.Redis(ctx)
	if err != nil {
		return false, err
	}
	n, err := redis.Unlink(ctx, key).Result()
	if err != nil {
		return false, wire.Errorf(wire.CodeUnavailable, "deleting %s: %v", key, err)
	}
	return n == 1, nil
}

// routedFrames goes through the agent.
type routedFrames struct {
	client  *client.Client
	mapping wire.Mapping
	noRoute error // set if the command has the password, but does not reach Redis
}

var _ frameStore = (*routedFrames)(nil)

// isOnlyRoute reports whether the agent reaches the source's cluster, and this program does not.
func (r *routedFrames) isOnlyRoute(ctx context.Context) bool {
	source, err := r.client.Source(ctx, r.mapping.Source)
	i := slices.IndexFunc(source.Routes, func(route wire.Route) bool { return route.NodeTag == r.mapping.NodeTag })
	if err != nil || i < 0 {
		return false
	}

	return reach.ThroughAgent == reach.Find(ctx, reach.Sentinels(source.Routes[i].Members), func(ctx context.Context) error {
		_, err := r.get(ctx, string(r.mapping.Source)+"?0?0__0__1x1") // the frame need not exist
		if errors.Is(err, wire.ErrNotFound) {
			return nil
		}
		return err
	})
}

func (r *routedFrames) put(ctx context.Context, w framewrite.Write) error {
	if len(w.Sizes) != 1 {
		return r.needsRedis(wire.CodeInvalidArgument, "storing several sizes atomically")
	}
	options := frames.PutOptions{Time: w.Time, Format: w.Format, Meta: w.Meta}
	_, err := r.client.WriteFrameTelling(ctx, w.Key, w.Sizes[0].Name, r.mapping.NodeTag, w.Count, w.Sizes[0].Data, options)
	return err
}

func (r *routedFrames) get(ctx context.Context, key string) ([]byte, error) {
	return r.client.ReadFrame(ctx, r.mapping.Source, r.mapping.NodeTag, key)
}

func (r *routedFrames) decrement(ctx context.Context, batch []wire.Decrement) ([]wire.Decremented, error) {
	return r.client.DecrementFrames(ctx, r.mapping.Source, wire.DecrementFrames{NodeTag: r.mapping.NodeTag, Decrements: batch})
}

func (r *routedFrames) list(ctx context.Context, cursor string, limit int) ([]wire.FrameInfo, string, error) {
	page, err := r.client.ListFrames(ctx, r.mapping.Source, r.mapping.NodeTag, cursor, limit)
	return page.Frames, page.Next, err
}

func (r *routedFrames) remove(context.Context, string) (bool, error) {
	return false, r.needsRedis(wire.CodeForbidden, "deleting keys")
}

// needsRedis returns the error for an action that no agent can do for the command.
func (r *routedFrames) needsRedis(code wire.Code, action string) error {
	if r.noRoute != nil {
		return wire.Errorf(code, "%s needs direct access to Redis, but %v", action, r.noRoute)
	}
	return wire.Errorf(code, "%s needs direct access to Redis: run this on a node, or set %s", action, client.EnvPasswordFile)
}
