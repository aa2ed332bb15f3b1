// Package agentparts has the parts that the agent gives to public packages, and that programs cannot
// give them. A public Config has at most one field for them. Each part may be nil.
package agentparts

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
	"github.com/framedb/framedb/internal/routing/placement"
)

// API is the field Agent of httpapi.Config.
type API struct {
	// Prover identifies the agents to each other. Without it, nobody counts as an agent.
	Prover  *peerauth.Prover
	Buckets *buckets.Service
	// GiveUpNode replaces httpapi.Config.GiveUpNode. It calls clearing before it changes anything.
	GiveUpNode func(ctx context.Context, name wire.NodeName, clearing placement.Clearing) error
	// CheckPodDatabase is set on Kubernetes. It refuses another database in the pod of a node's
	// agent, which has that many already.
	CheckPodDatabase func(node wire.NodeName, existing int) error
	// CopyNodes returns the nodes for the members of instances with three copies.
	CopyNodes func() copies.Nodes
	// ActivityTimeout limits the query for the activity of a cluster. 0 means the default. Tests set it.
	ActivityTimeout time.Duration
	// ThumbnailTimeout limits the time of ffmpeg for one thumbnail. 0 means the default. Tests set it.
	ThumbnailTimeout time.Duration
	// JobWarning, if not empty, is one line that each run of a job shows to its user.
	JobWarning string
	// IsPersonal is true for a user's own agent, which shows other users not even its metrics.
	IsPersonal bool
	// Connected is called for each new connection to the API, and its result when that is closed.
	Connected func() (closed func())
}

// Access is the parameter of httpapi.OpenAccess.
type Access struct {
	TokensFile, NarrowTokensFile string // empty for none
	// AnonymousRole is the setting anonymous_role. Empty means none.
	AnonymousRole string
	// AdmitsOwnUser makes the agent's user an admin on loopback.
	AdmitsOwnUser bool
}

type thumbnailTimeoutKey struct{}

// WithThumbnailTimeout lets a test that calls agent.Run set API.ThumbnailTimeout. A field of the agent's Config
// would be public.
func WithThumbnailTimeout(ctx context.Context, timeout time.Duration) context.Context {
	return context.WithValue(ctx, thumbnailTimeoutKey{}, timeout)
}

// ThumbnailTimeoutOf returns what WithThumbnailTimeout has set, or 0.
func ThumbnailTimeoutOf(ctx context.Context) time.Duration {
	timeout, _ := ctx.Value(thumbnailTimeoutKey{}).(time.Duration)
	return timeout
}

// Actors is the field Agent of actors.Config.
type Actors struct {
	Buckets *buckets.Service
	// Outages learns which restarts of this agent's clusters were planned.
	Outages *placement.Outages
	Copies  *Copies
}

// Copies has the parts for persistent instances with three copies.
type Copies struct {
	Host    galera.Host
	Buckets *buckets.Service
	Nodes   func() copies.Nodes
	// Passwords returns the deployment's password, followed by the previous one during a rotation.
	Passwords func() []string
	// Joined is called while this node's member of an instance is complete.
	Joined func(wire.FrameDBID)
}

// Ingest is the field Parts of ingest.Config.
type Ingest struct {
	// PostFindings replaces the findings of a part, such as what a queue has left in its cluster.
	PostFindings func(part any, list []wire.Finding)
}
