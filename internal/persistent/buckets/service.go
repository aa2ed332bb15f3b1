// Package buckets is the agent's part of buckets. It knows where the bodies of each bucket lie, and
// gives its database the store that reaches them from this node. See DESIGN.md.
package buckets

import (
	"context"
	"log/slog"
	"net"
	"os"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/buckets/members"
	"github.com/framedb/framedb/internal/persistent/buckets/moves"
	"github.com/framedb/framedb/internal/persistent/buckets/peers"
	"github.com/framedb/framedb/internal/persistent/buckets/s3store"
	"github.com/framedb/framedb/internal/persistent/lag"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/persistent/objectcache"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/raftstore/state"
)

// spareLife is the result of bodies.Bucket.SpareLife.
const spareLife = 5 * time.Second

// Config configures a Service.
type Config struct {
	Node wire.NodeName
	// Dir is the setting bodies_dir. Each bucket of this node has a folder in it.
	Dir string
	// DiskLimit returns the disk space in bytes that bodies leave free now, and what has filled the disk if
	// that is known. It must not block. Nil leaves nothing free.
	DiskLimit func() (minFree int64, whyFull string)
	View      func() *state.View
	// Deployment returns the ID of this agent's deployment. ReceiptsDir, in its data directory, remembers
	// which folders it has claimed. Only an agent needs them.
	Deployment  func() string
	ReceiptsDir string
	// AddrFlag ends each command that an error of a link or of a database advises.
	AddrFlag string
	// IsIdle reports whether periodic work may skip a bucket. Nil skips none.
	IsIdle func(*wire.PersistentInstance) bool
	// Stores may be nil.
	Stores *s3store.Clients
	// Prover identifies this agent to the others.
	Prover *peerauth.Prover
	// Dial connects to another agent's API.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Cache has objects whose bytes lie elsewhere. It may be nil.
	Cache *objectcache.Cache
	// Catalogs opens the databases of buckets. It comes from the pool that asks BucketOf.
	Catalogs bodies.Catalogs
	// Drain waits for the calls in progress of that pool. Only an agent needs it.
	Drain func(context.Context, wire.FrameDBID) error
	// HasDatabase reports whether the driver has the database of a bucket, in its folder or in the data
	// directory. It may be nil.
	HasDatabase func(ctx context.Context, id wire.FrameDBID, identity string, inFolder bool) (bool, error)
	// Members and HasMariaDB may be nil.
	Members    MemberDatabases
	HasMariaDB func() bool
	// Embedded returns the SQLite database in a file. It may be nil if no bucket has one.
	Embedded func(path string) *sqlstore.Embedded
	// Alive and Raft are those of links.Config.
	Alive func() map[wire.NodeName]bool
	Raft  links.Raft
	// Origins says what links may show. It and Logger may be nil.
	Origins *links.Origins
	Logger  *slog.Logger
}

// Service joins the parts of this node's buckets. It is safe for concurrent use.
type Service struct {
	cfg Config
	// creations limits how many SQLite databases are created at once.
	creations *semaphore.Weighted

	folders *folders.Service
	stores  *s3store.Service
	peers   *peers.Client
	links   *links.Service
	cache   *cache.Service
	checks  *checks.Service
	members *members.Service
	moves   *moves.Service
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	s, pool := &Service{cfg: cfg, creations: semaphore.NewWeighted(maxCreations)}, new(buffers.Pool)

	s.folders = folders.New(folders.Config{
		Node: cfg.Node, Dir: cfg.Dir, DiskLimit: cfg.DiskLimit, View: cfg.View, Deployment: cfg.Deployment,
		ReceiptsDir: cfg.ReceiptsDir, AddrFlag: cfg.AddrFlag, Cache: cfg.Cache, Catalogs: cfg.Catalogs,
		Buffers: pool, Logger: cfg.Logger,
	})
	s.stores = s3store.New(cfg.Node, cfg.View, cfg.Stores)
	s.peers = peers.New(peers.Config{View: cfg.View, Prover: cfg.Prover, Dial: cfg.Dial, Buffers: pool, MaxIdle: cache.MaxFetches})

	s.links = links.New(links.Config{
		Node: cfg.Node, View: cfg.View, Origins: cfg.Origins, Catalogs: cfg.Catalogs, Logger: cfg.Logger,
		Send: s.peers.Send, AddrFlag: cfg.AddrFlag, Alive: cfg.Alive, Raft: cfg.Raft, IsIdle: s.IsIdle,
		Cached: func(ctx context.Context, id wire.FrameDBID, info objects.Info, changed int64) *os.File {
			return s.cache.CachedLinked(ctx, id, info, changed) // s.cache is set before the first call
		},
	})
	s.cache = cache.New(cache.Config{
		Node: cfg.Node, View: cfg.View, Catalogs: cfg.Catalogs, Folders: s.folders, Links: s.links, Cache: cfg.Cache, Buffers: pool,
	})

	s.checks = checks.New(checks.Config{
		Node: cfg.Node, View: cfg.View, Catalogs: cfg.Catalogs, Folders: s.folders, Stores: s.stores,
		Members: cfg.Members, IsIdle: s.IsIdle, Probe: s.ProbeBucket,
	})
	s.members = members.New(members.Config{
		Node: cfg.Node, View: cfg.View, Alive: cfg.Alive, Catalogs: cfg.Catalogs, Folders: s.folders, Peers: s.peers, Cache: s.cache,
	})
	s.moves = moves.New(moves.Config{
		Node: cfg.Node, View: cfg.View, Alive: cfg.Alive, Raft: cfg.Raft, Catalogs: cfg.Catalogs, Drain: cfg.Drain,
		HasMariaDB: cfg.HasMariaDB, Folders: s.folders, Peers: s.peers, Checks: s.checks, Logger: cfg.Logger,
	})
	return s
}

// Close syncs the records, ends the verifications and fetches, and closes the idle connections to other
// agents and stores.
func (s *Service) Close() {
	s.folders.SyncRecords()
	s.cache.Close()
	s.peers.Close()
	s.stores.Close()
	s.links.Close()
}

// IsIdle is that of Config. s may be nil.
func (s *Service) IsIdle(p *wire.PersistentInstance) bool {
	return s != nil && s.cfg.IsIdle != nil && s.cfg.IsIdle(p)
}

// Catalog calls f while the database of a bucket is open.
//
// Errors: those of bodies.Catalogs.
func (s *Service) Catalog(ctx context.Context, id wire.FrameDBID, f func(bodies.Catalog) error) error {
	return s.cfg.Catalogs(ctx, id, f)
}

// BucketOf is like Bucket, for the instance with this ID.
func (s *Service) BucketOf(id wire.FrameDBID) (*bodies.Bucket, error) {
	p, found := s.cfg.View().Persistent(id)
	if !found {
		return nil, bodies.Transient("instance %q has just been removed", id)
	}
	if folders.IsBeingRebuilt(p) { // connections that are open already would not look at the stamp again
		return nil, wire.Errorf(wire.CodeUnavailable, "bucket %s is being rebuilt: framedb bucket list shows the progress", id)
	}
	if err := s.folders.CheckOwner(p); err != nil {
		return nil, err
	}
	return s.Bucket(p)
}

// Bucket returns what the database of an instance needs to serve as a bucket. It returns nil for
// an instance that is no bucket. It does no I/O.
//
// Errors: ErrUnavailable if this agent does not know the bucket's store.
func (s *Service) Bucket(p *wire.PersistentInstance) (*bodies.Bucket, error) {
	if p.Bodies == nil {
		return nil, nil
	}

	bucket := &bodies.Bucket{ID: p.ID, Identity: p.Bodies.Identity, Node: p.Bodies.Node, Limit: Limit(p), Overlay: s.links.Overlay(p.ID)}
	bucket.CreateIndex = p.CreateIndex
	s.checks.Attach(bucket)

	if p.Layout().Kind != wire.FilesInStore { // a store has no records, and each unused version would cost a request
		bucket.SpareLife = func() time.Duration { return spareLife }
	}

	if p.Layout().Kind == wire.FilesOnMembers {
		return bucket, s.members.Attach(bucket, p)
	}

	switch node := p.Bodies.Node; node {
	case "":
		store, err := s.stores.StoreOf(p)
		if err != nil {
			return nil, err
		}
		bucket.Store, bucket.Keep = store, s3store.Keep
		bucket.Lag = lag.NewWaiter(lag.Limit)
	case s.cfg.Node:
		dir := s.folders.Dir(p)
		bucket.Store, bucket.Recorder, bucket.Linker = dir, dir, dir
		bucket.Recorded = dir.Recorded
	default:
		peer := s.peers.Dir(p, node)
		bucket.Store, bucket.Recorder, bucket.Linker = peer.Watched(), peer, peer
	}

	bucket.Store = s.cache.Wrap(p, bucket.Store)
	return bucket, nil
}

// Limit returns the bytes of objects that a bucket may hold, or 0 if it has no size.
func Limit(p *wire.PersistentInstance) int64 {
	if p.Bodies == nil || p.Bodies.Size == "" {
		return 0
	}

	n, err := units.ParseSize(p.Bodies.Size)
	if err != nil {
		return 0 // the size has been validated, so it is beyond all disks
	}
	return n
}
