// Package runs is the agent's side of runs. It applies a writer's requests on the clusters of
// the source, chooses the awaited groups, and reports writers that fall silent. DESIGN.md describes
// the states of a run, and where its other parts are.
package runs

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// clusterTimeout is how long a cluster may take to answer.
const clusterTimeout = 3 * time.Second

// Store is the agent's copy of the replicated state.
type Store interface {
	View() *state.View
}

// Control answers the questions that concern other agents.
type Control interface {
	// ViewWith returns the local view. If isPresent is false in it, it first catches up with the leader.
	ViewWith(ctx context.Context, isPresent func(*state.View) bool) *state.View
}

// Config configures a Service. All fields are required.
type Config struct {
	Node     wire.NodeName // of this agent
	Store    Store
	Control  Control
	Clusters *clusterpool.Pool
	// Stopping ends when the agent shuts down. Requests then stop waiting, and no silence is reported.
	Stopping context.Context
}

// Service serves the writers of runs. It is safe for concurrent use.
type Service struct {
	cfg     Config
	writers writers
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, writers: writers{
		timers:   map[wire.SourceID]*time.Timer{},
		progress: map[wire.SourceID]map[wire.ClusterName]groupstore.Progress{},
	}}
}
