// Package moves takes a bucket with one copy to another node, and lets its calls finish before a pause. See ../DESIGN.md.
package moves

import (
	"context"
	"log/slog"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/buckets/peers"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/raftstore/state"
)

// Config configures a Service. buckets.Config describes the fields that it has too.
type Config struct {
	Node       wire.NodeName
	View       func() *state.View
	Alive      func() map[wire.NodeName]bool
	Raft       links.Raft
	Catalogs   bodies.Catalogs
	Drain      func(context.Context, wire.FrameDBID) error
	HasMariaDB func() bool
	Folders    *folders.Service
	Peers      *peers.Client
	Checks     *checks.Service
	Logger     *slog.Logger
}

// Service is safe for concurrent use.
type Service struct {
	cfg Config
	// moveProgress has a *moveProgress for the ID of each bucket that moves.
	moveProgress sync.Map
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// CheckMoveHere refuses to move a bucket to this node if that could not end well. It changes nothing.
//
// Errors: ErrConflict, and those of bodies.Catalogs.
func (s *Service) CheckMoveHere(ctx context.Context, p *wire.PersistentInstance) error {
	if err := s.cfg.Folders.CheckDisk(); err != nil {
		return err
	}
	if !s.cfg.Folders.TakesDatabases() {
		return wire.Errorf(wire.CodeConflict, "the bodies_dir of node %s is on a network file system, where no database runs: choose another node", s.cfg.Node)
	}
	if s.cfg.HasMariaDB != nil && !s.cfg.HasMariaDB() {
		return wire.Errorf(wire.CodeConflict, "node %s has no MariaDB for the bucket's database: install mariadb-server-core there", s.cfg.Node)
	}

	folder := s.cfg.Folders.FolderOf(p.ID, p.Bodies.Identity)
	if err := folder.CheckIsNoBucket(); err != nil {
		return err
	}

	return s.cfg.Catalogs(ctx, p.ID, func(catalog bodies.Catalog) error {
		size, err := catalog.Bytes(ctx)
		if err != nil {
			return err
		}

		room, err := folder.RoomBeforeCopy()
		if err == nil && room+folder.Bytes(ctx) < size {
			return wire.Errorf(wire.CodeConflict, "node %s has room for %s, and the bucket has %s: free space there, or choose another node",
				s.cfg.Node, units.FormatSize(room), units.FormatSize(size))
		}
		return err
	})
}
