// Package members keeps the bodies of a bucket on three nodes: it gives the database the three folders, and
// completes the folder on this node. See ../DESIGN.md.
package members

import (
	"cmp"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/buckets/peers"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/raftstore/state"
)

// Config configures a Service.
type Config struct {
	Node wire.NodeName
	View func() *state.View
	// Alive returns the nodes that are up, or nil while that is unknown. It may be nil.
	Alive    func() map[wire.NodeName]bool
	Catalogs bodies.Catalogs
	Folders  *folders.Service
	Peers    *peers.Client
	Cache    *cache.Service
}

// Service is safe for concurrent use.
type Service struct{ cfg Config }

// New returns a Service; it starts nothing.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// Attach gives the database of a bucket the folders of its members.
//
// Errors: ErrUnavailable if the bucket has no members yet.
func (s *Service) Attach(bucket *bodies.Bucket, p *wire.PersistentInstance) (err error) {
	bucket.Members, err = s.membersOf(p)
	bucket.ForcedAt = func() time.Time { return s.currentRow(p).Status.ForcedAt }
	return err
}

// membersOf returns bodies.Bucket.Members. That follows a move, because connections outlive the row.
func (s *Service) membersOf(opened *wire.PersistentInstance) (func() []bodies.Member, error) {
	if len(opened.Members) < copies.Count {
		return nil, bodies.Transient("bucket %s has no members yet: %s", opened.ID, opened.Status.Reason)
	}

	return func() []bodies.Member { return s.nearestFirst(s.currentRow(opened)) }, nil
}

// currentRow returns the row of a bucket as it is now, or as it was opened if it no longer has its members.
func (s *Service) currentRow(opened *wire.PersistentInstance) *wire.PersistentInstance {
	p, found := s.cfg.View().Persistent(opened.ID)
	if !found || p.CreateIndex != opened.CreateIndex || len(p.Members) < copies.Count {
		return opened
	}
	return p
}

// nearestFirst returns this node, then the complete members, and the dead ones last.
func (s *Service) nearestFirst(p *wire.PersistentInstance) []bodies.Member {
	var alive map[wire.NodeName]bool
	if s.cfg.Alive != nil {
		alive = s.cfg.Alive()
	}
	isDown := func(node wire.NodeName) bool { return alive != nil && !alive[node] && node != s.cfg.Node }

	distance := func(m wire.StorageMember) int {
		switch {
		case m.Node == s.cfg.Node:
			return 0
		case isDown(m.Node):
			return 4
		case !m.Complete:
			return 3
		case m.Active: // it has the work of the database
			return 2
		}
		return 1
	}

	var members []bodies.Member
	for _, m := range slices.SortedStableFunc(slices.Values(p.Members), func(a, b wire.StorageMember) int { return cmp.Compare(distance(a), distance(b)) }) {
		member := bodies.Member{Node: m.Node, IsDown: isDown(m.Node)}
		if m.Node == s.cfg.Node {
			dir := s.cfg.Folders.Dir(p)
			member.Store, member.Recorder = s.cfg.Folders.Guarded(dir), dir
		} else {
			peer := s.cfg.Peers.Dir(p, m.Node)
			member.Store, member.Recorder = s.cfg.Cache.Wrap(p, peer.Watched()), peer
		}
		members = append(members, member)
	}
	return members
}
