package buckets

import (
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/buckets/members"
	"github.com/framedb/framedb/internal/persistent/buckets/moves"
	"github.com/framedb/framedb/internal/persistent/buckets/peers"
	"github.com/framedb/framedb/internal/persistent/buckets/s3store"
	"github.com/framedb/framedb/internal/persistent/links"
)

// Folders returns the folders on this node's disk. It returns nil for a nil Service.
func (s *Service) Folders() *folders.Service {
	if s == nil {
		return nil
	}
	return s.folders
}

// Stores returns the S3 stores. It returns nil for a nil Service.
func (s *Service) Stores() *s3store.Service {
	if s == nil {
		return nil
	}
	return s.stores
}

// Links returns the service of the buckets' links. It returns nil for a nil Service.
func (s *Service) Links() *links.Service {
	if s == nil {
		return nil
	}
	return s.links
}

// Cache returns the service that gives programs files. It returns nil for a nil Service.
func (s *Service) Cache() *cache.Service {
	if s == nil {
		return nil
	}
	return s.cache
}

// Peers returns the client of the other agents.
func (s *Service) Peers() *peers.Client { return s.peers }

// Checks returns the service that looks for damage.
func (s *Service) Checks() *checks.Service { return s.checks }

// Members returns the service of the buckets with three copies of their files.
func (s *Service) Members() *members.Service { return s.members }

// Moves returns the service that moves buckets.
func (s *Service) Moves() *moves.Service { return s.moves }
