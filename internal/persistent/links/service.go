// Package links shows the files of a directory or of an S3 prefix as objects of a bucket, without a
// copy. Reads ask the origin, and listings show the last scan. Nothing in this package can change an
// origin. See DESIGN.md.
package links

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/netfs"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/unreadable"
	"github.com/framedb/framedb/raftstore/state"
)

// Config configures a Service.
type Config struct {
	Node wire.NodeName
	View func() *state.View
	// Alive returns the nodes that are up, or nil while that is unknown. It and Raft serve to take over
	// shared links. Both may be nil.
	Alive func() map[wire.NodeName]bool
	Raft  Raft
	// Origins says what this agent may read. Nil allows nothing.
	Origins  *Origins
	Catalogs bodies.Catalogs
	// Send sends a request to another agent, with the proof that this one may open the bucket.
	Send func(ctx context.Context, node wire.NodeName, method, uri string) (*http.Response, error)
	// Cached returns a verified copy of a file whose bytes are not on this node, or nil. changed is that of
	// bodies.LinkedFile. Cached may be nil.
	Cached func(ctx context.Context, bucket wire.FrameDBID, info objects.Info, changed int64) *os.File
	// AddrFlag ends each command that an error advises.
	AddrFlag string
	// IsIdle reports whether the upkeep may skip a bucket. Nil skips none.
	IsIdle func(*wire.PersistentInstance) bool
	// StallLimit is how long one call to an origin may take. The default leaves a NAS the time to wake its disks.
	StallLimit time.Duration
	Logger     *slog.Logger // nil is silent
}

const defaultStallLimit = 15 * time.Second

// Service is safe for concurrent use. A nil Service has no links.
type Service struct {
	cfg     Config
	guards  guards // of directories
	servers guards // of origins in S3
	peers   guards // of other nodes
	judge   unreadable.Judge
	turns   turns
	wake    chan struct{} // see Nudge

	admissions admissions
	listings   *listings
	mounts     mounts
	// onDemand has the argument of ScanOnDemand for each bucket. It counts until the link has a memory.
	onDemand sync.Map

	mu       sync.Mutex
	problems map[linkKey]string // why the links that this node scans are unavailable; guarded by mu
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	cfg.StallLimit = cmp.Or(cfg.StallLimit, defaultStallLimit)
	cfg.Origins = cmp.Or(cfg.Origins, &Origins{})
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))

	return &Service{
		cfg: cfg, guards: guards{limit: cfg.StallLimit}, peers: guards{limit: cfg.StallLimit + cfg.StallLimit/3},
		servers: guards{limit: cfg.StallLimit, canInterrupt: true},
		wake:    make(chan struct{}, 1), problems: map[linkKey]string{},
		admissions: admissions{admitted: map[linkKey]rootState{}, checked: map[string]*grant{}}, listings: newListings(),
		mounts: mounts{isRemote: netfs.IsRemote, remote: map[linkKey]bool{}},
	}
}

// Close closes the idle connections to origins in S3.
func (s *Service) Close() { s.cfg.Origins.close() }

// link is a link of a bucket as this agent uses it.
type link struct {
	wire.Link
	service *Service
	bucket  wire.FrameDBID
	// scanner is the node that scans it: its own, or for S3 the bucket's owner.
	scanner wire.NodeName
}

// linkKey names a link among those of all buckets.
type linkKey struct {
	bucket wire.FrameDBID
	id     bodies.LinkID
}

func (l *link) id() bodies.LinkID { return bodies.LinkID(l.CreateIndex) }
func (l *link) key() linkKey      { return linkKey{l.bucket, l.id()} }

// String returns the link as the commands take it.
func (l *link) String() string { return string(l.bucket) + "/" + l.Folder }

func (l *link) isS3() bool {
	_, _, isS3 := l.S3()
	return isS3
}

// isHere reports whether what this agent sees in the origin is the truth.
func (l *link) isHere() bool { return l.isS3() || l.Node == l.service.cfg.Node }

// nameOf returns the path of a key below the origin.
func (l *link) nameOf(key objects.Key) string { return strings.TrimPrefix(string(key), l.Folder) }

// overlaps reports whether a key with this prefix can lie in the link.
func overlaps(l *wire.Link, prefix string) bool {
	return strings.HasPrefix(l.Folder, prefix) || strings.HasPrefix(prefix, l.Folder)
}

// linksIn returns the links of a bucket that a prefix overlaps, in the order of their keys.
func (s *Service) linksIn(p *wire.PersistentInstance, prefix string) (found []*link) {
	for i := range p.Links {
		if l := &p.Links[i]; overlaps(l, prefix) {
			found = append(found, &link{Link: *l, service: s, bucket: p.ID, scanner: cmp.Or(l.Node, p.Status.Owner)})
		}
	}
	return found
}

// linksOf is like linksIn, for the bucket with this ID.
func (s *Service) linksOf(bucket wire.FrameDBID, prefix string) []*link {
	if s == nil {
		return nil
	}

	p, found := s.cfg.View().Persistent(bucket)
	if !found {
		return nil
	}
	return s.linksIn(p, prefix)
}

// linkOf returns the link in which a key lies, or nil.
func (s *Service) linkOf(bucket wire.FrameDBID, key objects.Key) *link {
	for _, l := range s.linksOf(bucket, string(key)) {
		if strings.HasPrefix(string(key), l.Folder) {
			return l
		}
	}
	return nil
}

// Has reports whether a key with this prefix can be a linked file. It does no I/O.
func (s *Service) Has(bucket wire.FrameDBID, prefix string) bool {
	return len(s.linksOf(bucket, prefix)) > 0
}

func (s *Service) exists(key linkKey) bool {
	return slices.ContainsFunc(s.linksOf(key.bucket, ""), func(l *link) bool { return l.key() == key })
}

// isCurrent reports whether the link has been neither changed nor removed.
func (l *link) isCurrent() bool {
	now := l.service.linkOf(l.bucket, objects.Key(l.Folder))
	return now != nil && now.ModifyIndex == l.ModifyIndex
}

// withTables calls f while the database of a bucket is open.
func (s *Service) withTables(ctx context.Context, bucket wire.FrameDBID, f func(bodies.LinkTables) error) error {
	return s.cfg.Catalogs(ctx, bucket, func(catalog bodies.Catalog) error { return f(catalog.Links()) })
}
