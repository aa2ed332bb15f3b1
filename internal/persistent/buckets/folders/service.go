// Package folders keeps the files of buckets on this node's disk: their bodies and records, and the lock and
// the claim that say whose folder it is. See ../DESIGN.md.
package folders

import (
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/objectcache"
	"github.com/framedb/framedb/raftstore/state"
)

// Config configures a Service. buckets.Config describes the fields that it has too.
type Config struct {
	Node        wire.NodeName
	Dir         string
	DiskLimit   func() (minFree int64, whyFull string)
	View        func() *state.View
	Deployment  func() string
	ReceiptsDir string
	AddrFlag    string
	Cache       *objectcache.Cache
	Catalogs    bodies.Catalogs
	Buffers     *buffers.Pool
	Logger      *slog.Logger
}

// Service has the folders in a bodies_dir. It is safe for concurrent use.
type Service struct {
	cfg  Config
	disk hang.Guard

	incoming    incoming
	unrecorded  unrecorded
	folderSyncs folderSyncs
	ownership
	// unsynced has an *unsynced for the path of each folder.
	unsynced sync.Map
}

func noDiskLimit() (minFree int64, whyFull string) { return 0, "" }

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	if cfg.DiskLimit == nil {
		cfg.DiskLimit = noDiskLimit
	}

	s := &Service{cfg: cfg, disk: hang.Guard{Limit: diskLimit}}
	s.receipts = receipts(cfg.ReceiptsDir)
	return s
}

// Dir returns the folder of a bucket whose bodies are on this node, and otherwise nil.
func (s *Service) Dir(p *wire.PersistentInstance) *Dir {
	if !HasFilesOn(p, s.cfg.Node) {
		return nil
	}

	path := filepath.Join(s.cfg.Dir, NameOf(p))
	return &Dir{
		path:   path,
		marker: MarkerOf(p),
		id:     p.ID, node: s.cfg.Node, limit: s.cfg.DiskLimit, buffers: s.cfg.Buffers, cache: s.cfg.Cache,
		addrFlag: s.cfg.AddrFlag, unrecorded: &s.unrecorded, guard: func() error { return s.checkFolder(p, path) },
		folderSyncs: &s.folderSyncs, incoming: &s.incoming, isMember: p.Layout().Kind == wire.FilesOnMembers,
		unsynced: s.unsyncedOf(path), catalogs: s.cfg.Catalogs,
	}
}
