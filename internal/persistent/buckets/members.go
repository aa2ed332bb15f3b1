package buckets

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
)

// MemberDatabases is the driver of the databases of members on this node. See galera.Host.
type MemberDatabases interface {
	HasDatabaseOf(id wire.FrameDBID, bucket string) bool
	Release(ctx context.Context, id wire.FrameDBID, bucket string, inFolder bool) error
	Observe(ctx context.Context, f galera.Folder) (galera.Server, error)
}

// HasFilesOn reports whether a node keeps the bodies of a bucket, alone or as one of three members.
func HasFilesOn(p *wire.PersistentInstance, node wire.NodeName) bool {
	if p.HasFilesOnMembers() {
		_, isMember := copies.MemberOn(p, node)
		return isMember
	}
	return p.Bodies != nil && p.Bodies.Node == node
}

// membersOf returns bodies.Bucket.Members. That follows a move, because connections outlive the row.
func (s *Service) membersOf(opened *wire.PersistentInstance) (func() []bodies.Member, error) {
	if len(opened.Members) < copies.Count {
		return nil, transient("bucket %s has no members yet: %s", opened.ID, opened.Status.Reason)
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
			dir := s.Dir(p)
			member.Store, member.Recorder = ownCopy{Store: dir, guard: &s.disk, buffers: &s.buffers}, dir
		} else {
			peer := s.remoteOf(p, m.Node)
			member.Store, member.Recorder = s.cached(p, peer.watched()), peer
		}
		members = append(members, member)
	}
	return members
}

func (s *Service) remoteOf(p *wire.PersistentInstance, node wire.NodeName) remote {
	return remote{service: s, id: p.ID, identity: p.Bodies.Identity, node: node, isMember: p.HasFilesOnMembers()}
}

func (r remote) watched() watched {
	return watched{store: r, what: fmt.Sprintf("node %s, which has the files of bucket %s,", r.node, r.id), limit: stallLimit}
}

// ReleaseMember gives an adopted folder the database that this node has had as one of three members.
// It does nothing for another bucket, and may be repeated.
func (s *Service) ReleaseMember(ctx context.Context, p *wire.PersistentInstance) error {
	if s.cfg.Members == nil || p.Status.Adoption != wire.AdoptionAsIs || s.Dir(p) == nil {
		return nil
	}
	return s.cfg.Members.Release(ctx, p.ID, p.Bodies.Identity, s.TakesDatabases() || s.Dir(p).HasDatabase())
}
