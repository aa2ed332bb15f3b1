// Package cache gives programs objects as verified files on this node: a body itself, a linked original, or a
// copy in the node's objectcache. See ../DESIGN.md.
package cache

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/persistent/objectcache"
	"github.com/framedb/framedb/raftstore/state"
)

// Config configures a Service.
type Config struct {
	Node     wire.NodeName
	View     func() *state.View
	Catalogs bodies.Catalogs
	Folders  *folders.Service
	Links    *links.Service
	// Cache has objects whose bytes lie elsewhere. It may be nil.
	Cache   *objectcache.Cache
	Buffers *buffers.Pool
}

// Service is safe for concurrent use.
type Service struct {
	cfg      Config
	verified verified
	holds    holds

	verifications, fetches *flights
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, verifications: newFlights(maxVerifications), fetches: newFlights(MaxFetches)}
	s.holds.byKey = map[holdKey]*hold{}
	return s
}

// Close ends the fetches and verifications, and waits for them.
func (s *Service) Close() {
	s.fetches.close()
	s.verifications.close()
}

// scopeOf names a bucket in the cache. The scope of any other instance is its ID, which has no "+".
func scopeOf(p *wire.PersistentInstance) string { return string(p.ID) + "+" + p.Bodies.Identity }

// Wrap puts the node's cache in front of the bodies of a bucket that lie elsewhere.
func (s *Service) Wrap(p *wire.PersistentInstance, origin bodies.Store) bodies.Store {
	if s.cfg.Cache == nil || p.Bodies.Node == s.cfg.Node {
		return origin
	}
	return objectcache.Store{Origin: origin, Cache: s.cfg.Cache, Scope: scopeOf(p), Fills: p.Layout().Kind == wire.FilesInStore}
}

// Objects returns the node's cache, which may be nil.
func (s *Service) Objects() *objectcache.Cache { return s.cfg.Cache }

// Prune deletes the cached objects of instances that have been removed. The view must have
// caught up since the agent's start.
//
// A deleted object may stay on the cache's disk until it is evicted or pruned, but no call can request it.
func (s *Service) Prune() {
	view := s.cfg.View()

	s.cfg.Cache.Retain(func(scope string) bool {
		id, _, ofBucket := strings.Cut(scope, "+")
		p, isPersistent := view.Persistent(wire.FrameDBID(id))
		if ofBucket {
			return isPersistent && p.Layout().IsBucket() && scopeOf(p) == scope
		}

		_, isMember := view.Instance(wire.FrameDBID(id))
		_, isCluster := view.Cluster(wire.ClusterName(id))
		return isPersistent || isMember || isCluster
	})
}
