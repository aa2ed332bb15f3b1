// Package checks looks for damage in the objects and the database of a bucket, and reports it as findings. See ../DESIGN.md.
package checks

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/buckets/s3store"
	"github.com/framedb/framedb/internal/persistent/galera"
	"github.com/framedb/framedb/internal/persistent/unreadable"
	"github.com/framedb/framedb/raftstore/state"
)

// Observer is the driver of the databases of members on this node. See galera.Host.
type Observer interface {
	Observe(ctx context.Context, f galera.Folder) (galera.Server, error)
}

// Config configures a Service.
type Config struct {
	Node     wire.NodeName
	View     func() *state.View
	Catalogs bodies.Catalogs
	Folders  *folders.Service
	Stores   *s3store.Service
	// Members may be nil.
	Members Observer
	// IsIdle reports whether periodic work may skip a bucket.
	IsIdle func(*wire.PersistentInstance) bool
	// Probe returns why the bodies of a bucket cannot be reached, or nil.
	Probe func(context.Context, *wire.PersistentInstance) error
}

// Service is safe for concurrent use.
type Service struct {
	cfg              Config
	judge            unreadable.Judge // of bodies, by their bucket's identity
	damagedDatabases damagedDatabases
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// Attach lets the database of a bucket report the damage that its calls meet.
func (s *Service) Attach(bucket *bodies.Bucket) {
	bucket.Judge, bucket.Pages, bucket.Standbys = &s.judge, pages{s, bucket.ID}, pages{s, bucket.ID}
}
