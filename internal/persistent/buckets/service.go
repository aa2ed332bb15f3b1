// Package buckets is the agent's part of buckets. It knows where the bodies of each bucket lie, and
// gives its database the store that reaches them from this node. See DESIGN.md.
package buckets

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/lag"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/persistent/objectcache"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/persistent/unreadable"
	"github.com/framedb/framedb/raftstore/state"
)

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
	Stores *Stores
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

// Service is safe for concurrent use.
type Service struct {
	cfg      Config
	peers    *peerauth.Transport
	buffers  buffers.Pool
	verified verified
	holds    holds
	links    *links.Service
	judge    unreadable.Judge // of bodies, by their bucket's identity

	verifications, fetches *flights
	disk                   hang.Guard

	incoming         incoming
	unrecorded       unrecorded
	folderSyncs      folderSyncs
	damagedDatabases damagedDatabases
	ownership
	// refused has the IDs of the buckets whose stores have failed to take a body.
	refused sync.Map
	// unsynced has an *unsynced for the path of each folder.
	unsynced sync.Map
	// moveProgress has a *moveProgress for the ID of each bucket that moves.
	moveProgress sync.Map
}

const (
	// dialTimeout limits one attempt to connect to another agent.
	dialTimeout = 3 * time.Second
	// maxIdle is how many idle connections to each agent are kept, and idleTimeout for how long.
	maxIdle     = maxFetches
	idleTimeout = time.Minute
)

func noDiskLimit() (minFree int64, whyFull string) { return 0, "" }

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	if cfg.DiskLimit == nil {
		cfg.DiskLimit = noDiskLimit
	}

	s := &Service{cfg: cfg, disk: hang.Guard{Limit: diskLimit}}
	s.peers = &peerauth.Transport{Prover: cfg.Prover, Next: &http.Transport{
		DialContext: s.dial, MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: idleTimeout, DisableCompression: true,
		ExpectContinueTimeout: 2 * stallLimit, // the watchdog comes first
	}}
	s.verifications, s.fetches = newFlights(maxVerifications), newFlights(maxFetches)
	s.holds.byKey = map[holdKey]*hold{}
	s.links = s.newLinks()
	s.receipts = receipts(cfg.ReceiptsDir)
	return s
}

// Close syncs the records, ends the verifications and fetches, and closes the idle connections to other
// agents and stores.
func (s *Service) Close() {
	s.syncRecords()
	s.fetches.close()
	s.verifications.close()
	s.peers.CloseIdleConnections()
	s.cfg.Stores.close()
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
		return nil, transient("instance %q has just been removed", id)
	}
	if IsBeingRebuilt(p) { // connections that are open already would not look at the stamp again
		return nil, wire.Errorf(wire.CodeUnavailable, "bucket %s is being rebuilt: framedb bucket list shows the progress", id)
	}
	if err := s.CheckOwner(p); err != nil {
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
	bucket.CreateIndex, bucket.Judge, bucket.Pages = p.CreateIndex, &s.judge, pages{s, p.ID}
	bucket.Standbys = pages{s, p.ID}

	if p.Bodies.Store == "" { // a store has no records, and each unused version would cost a request
		bucket.SpareLife = func() time.Duration { return spareLife }
	}

	if p.HasFilesOnMembers() {
		var err error
		bucket.Members, err = s.membersOf(p)
		bucket.ForcedAt = func() time.Time { return s.currentRow(p).Status.ForcedAt }
		return bucket, err
	}

	switch node := p.Bodies.Node; node {
	case "":
		folder, err := s.storeFolder(p)
		if err != nil {
			return nil, err
		}
		folder.onRefusal = func() { s.refused.Store(p.ID, true) }
		bucket.Store, bucket.Keep = folder.watched(), storeKeep
		bucket.Lag = lag.NewWaiter(lag.Limit)
	case s.cfg.Node:
		dir := s.Dir(p)
		bucket.Store, bucket.Recorder, bucket.Linker = dir, dir, dir
		bucket.Recorded = dir.Recorded
	default:
		peer := s.remoteOf(p, node)
		bucket.Store, bucket.Recorder, bucket.Linker = peer.watched(), peer, peer
	}

	bucket.Store = s.cached(p, bucket.Store)
	return bucket, nil
}

// Dir returns the folder of a bucket whose bodies are on this node, and otherwise nil.
func (s *Service) Dir(p *wire.PersistentInstance) *Dir {
	if !HasFilesOn(p, s.cfg.Node) {
		return nil
	}

	path := filepath.Join(s.cfg.Dir, folderName(p))
	return &Dir{
		path:   path,
		marker: markerOf(p),
		id:     p.ID, node: s.cfg.Node, limit: s.cfg.DiskLimit, buffers: &s.buffers, cache: s.cfg.Cache,
		addrFlag: s.cfg.AddrFlag, unrecorded: &s.unrecorded, guard: func() error { return s.checkFolder(p, path) },
		folderSyncs: &s.folderSyncs, incoming: &s.incoming, isMember: p.HasFilesOnMembers(),
		unsynced: s.unsyncedOf(path), catalogs: s.cfg.Catalogs,
	}
}

func folderName(p *wire.PersistentInstance) string {
	return fmt.Sprintf("%s.%s", p.ID, p.Bodies.Identity)
}
func markerOf(p *wire.PersistentInstance) string {
	return fmt.Sprintf("%s %s\n", p.ID, p.Bodies.Identity)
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
