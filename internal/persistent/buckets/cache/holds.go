package cache

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/links"
)

const (
	// maxJoined is the size up to which any read of an object waits for its prefetch. The reader of a larger one may
	// want only a few ranges, so it waits only if it asks for the whole file.
	maxJoined = 64 << 20
	// joinPatience is how long a get waits for a prefetch, before it reads beside it. It is below the clients' timeouts.
	joinPatience = 20 * time.Second
)

// Version is one version of an object.
type Version struct {
	ID   wire.FrameDBID
	Key  objects.Key
	Sum  objects.Sum
	Size int64
}

// holdKey is a Version as a request names it.
type holdKey struct {
	id  wire.FrameDBID
	key objects.Key
	sum objects.Sum
}

// hold is a version of a distant object that the workers of jobs on this node hold.
type hold struct {
	size   int64
	linked *links.Held
	// isPrefetched is true from the promise of a prefetch until a fetch has failed.
	isPrefetched atomic.Bool

	holders int // guarded by the mu of holds
}

// holds is safe for concurrent use.
type holds struct {
	mu    sync.Mutex
	byKey map[holdKey]*hold // guarded by mu
}

// Hold says that a job's worker holds a distant object, until release is called once. A request that names this version
// with If-Match then does not ask a link's origin for the stamp. With isPrefetched, it also shares the fetch of
// Prefetch, whichever comes first. Neither Hold nor release blocks.
func (s *Service) Hold(v Version, isPrefetched bool) (release func()) {
	all, key := &s.holds, holdKey{v.ID, v.Key, v.Sum}
	all.mu.Lock()
	defer all.mu.Unlock()

	h := all.byKey[key]
	if h == nil {
		h = &hold{size: v.Size, linked: links.NewHeld(v.Key, v.Sum)}
		all.byKey[key] = h
	}
	h.holders++
	if isPrefetched {
		h.isPrefetched.Store(true)
	}

	return func() {
		all.mu.Lock()
		defer all.mu.Unlock()

		h.holders--
		if h.holders == 0 {
			delete(all.byKey, key)
			h.linked.Close()
		}
	}
}

// find returns nil unless the checksums name one version, which is held.
func (all *holds) find(id wire.FrameDBID, key objects.Key, sums ...objects.Sum) *hold {
	if len(sums) != 1 {
		return nil
	}

	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byKey[holdKey{id, key, sums[0]}]
}

// in returns a context whose lookups find the held version. h may be nil, as for the other methods.
func (h *hold) in(ctx context.Context) context.Context {
	if h == nil {
		return ctx
	}
	return links.WithHeld(ctx, h.linked)
}

func (h *hold) awaitsPrefetch() bool { return h != nil && h.isPrefetched.Load() }

// isJoined reports whether each read waits for the prefetch.
func (h *hold) isJoined() bool { return h.awaitsPrefetch() && h.size <= maxJoined }

// WithHold returns the context for a stat of an object. See Hold. s may be nil.
func (s *Service) WithHold(ctx context.Context, req LocalRequest) context.Context {
	if s == nil {
		return ctx
	}
	return s.holds.find(req.ID, req.Key, req.IfMatch...).in(ctx)
}

// Join is like WithHold, for a get. It first waits for the object's prefetch, so that the get reads the copy.
func (s *Service) Join(ctx context.Context, req LocalRequest) context.Context {
	if s != nil && s.holds.find(req.ID, req.Key, req.IfMatch...).isJoined() {
		req.Patience = joinPatience
		_ = s.Prefetch(ctx, req) // the get meets the same error
	}
	return s.WithHold(ctx, req)
}
