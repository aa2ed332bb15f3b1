package buckets

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/galera"
)

// MemberDatabases is the driver of the databases of members on this node. See galera.Host.
type MemberDatabases interface {
	HasDatabaseOf(id wire.FrameDBID, bucket string) bool
	Release(ctx context.Context, id wire.FrameDBID, bucket string, inFolder bool) error
	Observe(ctx context.Context, f galera.Folder) (galera.Server, error)
}

// CheckDatabase makes sure that this node has the database of FrameDB's own that belongs to a folder.
//
// Errors: ErrConflict, ErrUnavailable.
func (s *Service) CheckDatabase(ctx context.Context, f folders.Folder) error {
	if s.cfg.Members != nil && s.cfg.Members.HasDatabaseOf(f.ID(), f.Identity) {
		return nil
	}
	if s.cfg.HasDatabase != nil {
		found, err := s.cfg.HasDatabase(ctx, f.ID(), f.Identity, f.HasDatabase())
		if err != nil {
			return f.Unreadable(err)
		}
		if found {
			return nil
		}
	}

	return wire.Errorf(wire.CodeConflict, "node %s has the bodies of bucket %s, but not its database. %s", s.cfg.Node, f.ID(), f.RemedyForLostDatabase())
}

// ReleaseMember gives an adopted folder the database that this node has had as one of three members.
// It does nothing for another bucket, and may be repeated.
func (s *Service) ReleaseMember(ctx context.Context, p *wire.PersistentInstance) error {
	if s.cfg.Members == nil || p.Status.Adoption != wire.AdoptionAsIs || s.folders.Dir(p) == nil {
		return nil
	}
	return s.cfg.Members.Release(ctx, p.ID, p.Bodies.Identity, s.folders.TakesDatabases() || s.folders.Dir(p).HasDatabase())
}
