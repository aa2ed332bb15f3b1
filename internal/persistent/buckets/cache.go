package buckets

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/objectcache"
)

// scopeOf names a bucket in the cache. The scope of any other instance is its ID, which has no "+".
func scopeOf(p *wire.PersistentInstance) string { return string(p.ID) + "+" + p.Bodies.Identity }

// cached puts the node's cache in front of the bodies of a bucket that lie elsewhere.
func (s *Service) cached(p *wire.PersistentInstance, origin bodies.Store) bodies.Store {
	if s.cfg.Cache == nil || p.Bodies.Node == s.cfg.Node {
		return origin
	}
	return objectcache.Store{Origin: origin, Cache: s.cfg.Cache, Scope: scopeOf(p), Fills: p.Bodies.Store != ""}
}

// Cache returns the node's cache, which may be nil.
func (s *Service) Cache() *objectcache.Cache { return s.cfg.Cache }

// PruneCache deletes the cached objects of instances that have been removed. The view must have
// caught up since the agent's start.
//
// A deleted object may stay on the cache's disk until it is evicted or pruned, but no call can request it.
func (s *Service) PruneCache() {
	view := s.cfg.View()

	s.cfg.Cache.Retain(func(scope string) bool {
		id, _, ofBucket := strings.Cut(scope, "+")
		p, isPersistent := view.Persistent(wire.FrameDBID(id))
		if ofBucket {
			return isPersistent && p.Bodies != nil && scopeOf(p) == scope
		}

		_, isMember := view.Instance(wire.FrameDBID(id))
		_, isCluster := view.Cluster(wire.ClusterName(id))
		return isPersistent || isMember || isCluster
	})
}
