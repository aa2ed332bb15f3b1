// Package intake connects package ingest to the replicated state. It resolves the route of
// each source, runs the inputs of this node, and has an actor for each destination.
package intake

import (
	"log/slog"
	"sync"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/raftstore/state"
)

// Config holds the dependencies of an Intake. All fields are required.
type Config struct {
	Node     wire.NodeName
	Password string // of Redis
	// View returns the latest state.
	View      func() *state.View
	Sentinels *sentinel.Client
	// Memory gets the frames that the consumers of this node read; nil for none.
	Memory *framecache.Server
	// Objects returns the object store of a persistent instance.
	Objects func(wire.FrameDBID) *objects.Store
	// Swapper lets the small frames for such an instance share a transaction; nil for none.
	Swapper func(wire.FrameDBID) bodies.Swapper
	Groups  Groups // nil for none
	Logger  *slog.Logger

	// Kinds are the kinds of inputs besides queues and directories; nil for none.
	Kinds []Kind
}

// Intake is an ingest.Router over the store. Safe for concurrent use.
type Intake struct {
	cfg          Config
	destinations *destinations

	mu       sync.Mutex
	fetchers map[Fetcher]bool // guarded by mu: the running fetchers
}

var _ ingest.Router = (*Intake)(nil)

// New returns an Intake. It opens no connections.
func New(cfg Config) *Intake {
	return &Intake{cfg: cfg, destinations: newDestinations(cfg), fetchers: map[Fetcher]bool{}}
}

// Close closes all connections. Stop the ingest.Service first.
func (i *Intake) Close() { i.destinations.close() }
