package httpapi

import (
	"bufio"
	"context"
	"io"
	"net"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/backup"
	"github.com/framedb/framedb/raftstore/state"
)

// This file describes the parts of the agent that the handlers use.

// Store is the part of raftstore.Store that the handlers use.
type Store interface {
	Propose(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error)
	View() *state.View
	Deployment() string
	Subscribe(index uint64, tables ...wire.Table) *state.Subscription
	// CatchUp waits until View contains all changes that any agent acknowledged before the
	// call.
	CatchUp(ctx context.Context) error
	// Staleness returns the time since the last contact with the leader.
	Staleness() time.Duration
}

// Raft provides the operator's Raft actions.
type Raft interface {
	RaftStatus() wire.RaftStatus
	// TransferLeadership makes a voter the leader. If to is empty, it picks the most
	// up-to-date one.
	TransferLeadership(ctx context.Context, to wire.NodeName) error
	// Forget removes a permanently lost agent from Raft.
	Forget(ctx context.Context, name wire.NodeName) error
}

// Synchronizer is the part of actors.Actors that the handlers use.
type Synchronizer interface {
	Synchronize(ctx context.Context, adopt bool) ([]wire.ClusterName, error)
	SynchronizeCluster(ctx context.Context, name wire.ClusterName) error
	// Failover promotes a member to master. If to is empty, any replica may be chosen.
	Failover(ctx context.Context, name wire.ClusterName, to wire.FrameDBID) error
	Degraded() []string
}

// Specs reports which cluster specs the deployment supports. If it also has the method
// CheckName(context.Context, wire.ClusterName, *wire.ClusterSpec) error, it can refuse the name of a new cluster.
type Specs interface {
	// Check returns an error that names a field if the driver cannot deploy the spec.
	Check(*wire.ClusterSpec) error
}

// Nodes gives access to the nodes, labels and pods that Kubernetes keeps outside the
// store.
type Nodes interface {
	// Nodes lists all nodes by name, also those without an agent.
	Nodes(ctx context.Context) ([]KubeNode, error)
	// LabelNode sets a node's tag, or removes it if tag is empty. The node's agent copies the
	// change into the store.
	LabelNode(ctx context.Context, name wire.NodeName, tag wire.NodeTag) (KubeNode, error)
	// PodsOn lists the members on a node by name, with their addresses.
	PodsOn(ctx context.Context, name wire.NodeName) ([]KubePod, error)
}

// KubeNode is a Kubernetes node. Tag is derived from Labels.
type KubeNode struct {
	Name              wire.NodeName
	Tag               wire.NodeTag
	Labels, Info      map[string]string
	Address, Hostname string
}

// KubePod is a member's pod.
type KubePod struct {
	Name wire.FrameDBID
	IP   string
}

// Objects opens the object stores of instances. pool.Pool implements it.
type Objects interface {
	// Store returns an instance's object store. It never fails; the store's methods report an
	// invalid or unknown ID.
	Store(wire.FrameDBID) *objects.Store
	// Usage estimates the bytes that a persistent instance uses.
	Usage(context.Context, wire.FrameDBID) (int64, error)
}

// Backups gives access to the agent's configured backup targets.
type Backups interface {
	// Targets describes the targets, without secrets.
	Targets() []wire.BackupTarget
	// Repository returns the repository of a target.
	//
	// Errors: ErrNotFound with Field "target"; the message lists the known targets.
	Repository(wire.BackupTargetName) (*backup.Repository, error)
}

// Ingest is the ingestion service as the handlers use it.
type Ingest interface {
	// Known returns ErrNotFound in Field "source" for an unknown source.
	Known(source wire.SourceID) error
	// Hold reserves memory for n bytes of frames before they are read.
	//
	// Errors: ErrOverloaded with RetryAfter, ErrUnavailable.
	Hold(n int64) (Hold, error)
	// Take ingests frames, returns one result for each, and releases hold. See
	// ingest.Service.Ingest.
	Take(ctx context.Context, source wire.SourceID, frames []ingest.Frame, level ingest.Level, hold Hold) ([]ingest.Result, error)
	// FromStream and FromImages ingest the frames in r and pass every frame's result to the
	// callback. See ingest.Service.
	FromStream(ctx context.Context, source wire.SourceID, r io.Reader, level ingest.Level, each func(ingest.Result) error) error
	FromImages(ctx context.Context, source wire.SourceID, r io.Reader, level ingest.Level, each func(ingest.Result) error) error
	IngestStatus() wire.IngestStatus
}

// Hold is memory reserved for frames.
type Hold interface {
	// Buffer returns the n reserved bytes, uninitialized. They are valid until Release.
	Buffer(n int) []byte
	// Grow returns a buffer with the contents of b and a capacity of at least n. b is nil or
	// an earlier result, and is invalid after a successful call. Errors: those of Ingest.Hold.
	Grow(b []byte, n int) ([]byte, error)
	// Free releases one result of Grow. b may be nil.
	Free(b []byte)
	// Release frees all of the memory. Further calls do nothing.
	Release()
}

// Consumers is the part of groups.Hub that the handlers use.
type Consumers interface {
	// Serve runs the consumer protocol until conn closes or ctx ends. It closes conn.
	Serve(ctx context.Context, conn net.Conn, in *bufio.Reader)
	// Each calls f for count frames, or indefinitely if count is 0. It acknowledges each frame
	// for which f returns nil.
	Each(ctx context.Context, in wire.Consume, count int, f func(frame wire.ConsumedFrame, data []byte) error) error
	// PrepareMove copies the groups of a source to the cluster that it is about to move to.
	PrepareMove(ctx context.Context, source wire.SourceID, tag wire.NodeTag, to wire.ClusterName) error
}

// Counters records the results of decrement batches per cluster and transport ("http" or
// "socket").
type Counters interface {
	Decremented(cluster wire.ClusterName, by string, results []wire.Decremented)
	// Forget drops the series of a removed cluster.
	Forget(cluster wire.ClusterName, by ...string)
}

// Groups is the part of groups.Hub that maintains recorded groups.
type Groups interface {
	// Committed returns when the consumer groups have the subscriptions that result from cmd.
	Committed(ctx context.Context, cmd state.Command, index uint64)
	// RemoveGroup releases the frames of a group that has no consumers. It calls unrecord to
	// delete the group's record.
	RemoveGroup(ctx context.Context, name wire.GroupName, unrecord func() error) (wire.RemovedGroup, error)
}
