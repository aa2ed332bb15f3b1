package deploy

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Host is a node-bound Driver that can also run members of a cluster whose other members
// are on other nodes. It decides nothing: the cluster's owner sends it orders.
type Host interface {
	// Parts returns the members of such clusters that are on this node.
	Parts(ctx context.Context) ([]Part, error)
	// Execute carries out an order and returns the member's state afterwards. The zero Order
	// only observes.
	//
	// Errors: ErrConflict (this node has other data under the cluster's name), and those of
	// Driver.Apply.
	Execute(ctx context.Context, p Part, o Order) (PartState, error)
	// ServePart runs this node's forwarder for the cluster. It links the cluster's socket if
	// the member is the master, and otherwise removes the link.
	//
	// Errors: those of Driver.ServeMaster.
	ServePart(ctx context.Context, p Part, r Routes) error
	// Remove is Driver.Remove, which also removes a Part.
	Remove(ctx context.Context, name wire.ClusterName) error
	Keeper
}

// Part identifies a member that a node runs for a cluster across nodes.
type Part struct {
	Cluster wire.ClusterName `json:"cluster"`
	// Created is the cluster's CreateIndex, which distinguishes clusters that reuse a name.
	Created uint64 `json:"created"`
	Ordinal int    `json:"ordinal"`
	// Deployment is the deployment that created the member. It is not part of the identity,
	// because a recovery of Raft changes it.
	Deployment string `json:"deployment"`
}

// Is reports whether p and other are the same member.
func (p Part) Is(other Part) bool {
	p.Deployment = other.Deployment
	return p == other
}

// ID returns the member's ID.
func (p Part) ID() wire.FrameDBID { return p.Cluster.Member(p.Ordinal) }

// Address holds the addresses of one member.
type Address struct {
	Ordinal         int
	Redis, Sentinel wire.Endpoint
}

// Order tells a Host what to do with its member. The steps run in the order of the fields.
type Order struct {
	// Spec makes the host create or repair the member's files, and ask its Redis for its role.
	// All other steps require it.
	Spec *wire.ClusterSpec
	// Neighbors are the ordinals of the other members that are placed on this node. The host takes
	// any further member for an earlier one.
	Neighbors []int
	// Retire ends the member and deletes its files, and leaves its neighbors. No other step follows.
	Retire bool

	StopSentinel, StopRedis bool
	// Sentinel starts a stopped Sentinel with this master, unless its saved state is newer. It
	// knows Members from the start.
	Sentinel *Claim
	Members  []Address
	// Redis starts a stopped Redis.
	Redis *Boot
}

// PartState is the observed state of a Part.
type PartState struct {
	// Exists is false if the member has neither files nor processes. The rest is then zero.
	Exists    bool
	FilesLost bool // see Deployment
	Member    Member
	// Claim is the master in the Sentinel's saved state, which a running Sentinel keeps current.
	// It is nil if there is no such state.
	Claim *Claim
	// Forwarder is the address of the running forwarder, or zero.
	Forwarder wire.Endpoint

	// The following fields are set only after an order with a Spec.

	// Follows is the master of the running Redis, or its own address if it is a master. It is
	// zero if Redis did not answer.
	Follows wire.Endpoint
	// Synced is true for a replica that is connected to its master and has the data.
	Synced bool
	// Empty is true for a replica without data beyond its backup; see NeverSynced.
	Empty bool
	// BackedUp is when the append-only files last changed, or zero if there are none.
	BackedUp time.Time
	// BackupTorn says that those files end in zeros, and BackupIntact that they hold data and do not.
	BackupTorn, BackupIntact bool
	// Copy describes the member's data.
	Copy Copy
}

// Routes describes a cluster across nodes as the store knows it.
type Routes struct {
	Members []Address
	Master  wire.FrameDBID
	// Healthy is true if the master answers, so that a silent forwarder must be frozen.
	Healthy bool
}
