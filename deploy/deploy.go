// Package deploy defines the drivers that run Redis clusters and databases. A driver
// starts, finds and stops processes or pods. It does not choose the master or start
// failovers: actors/memory does that, based on what Redis and Sentinel report.
//
// This package and those below it are not an API, and change freely. Programs import package client.
package deploy

import (
	"context"

	"github.com/framedb/framedb/client/wire"
)

// Driver deploys clusters. All methods are idempotent and safe for concurrent use, even on
// the same cluster. They return when the work is done or ctx ends. An error means that an
// observation or action failed, never that the cluster is unhealthy.
type Driver interface {
	// Name is "process" or "kubernetes".
	Name() string
	// Observe returns the current state of a cluster. If the cluster does not exist, it
	// returns a Deployment with Exists false and no error.
	Observe(ctx context.Context, name wire.ClusterName) (Deployment, error)
	// Apply runs members 0..spec.Replicas-1 and removes the surplus members with their data.
	// Running members keep their settings until their next start. Apply does not start a
	// member if that would endanger data, and does not remove a surplus member that is still
	// the master. In both cases Observe reports why in Process.Reason, and an Apply after the
	// failover finishes the work. Apply does not wait for replicas to sync.
	//
	// Errors: ErrInvalidArgument (name or spec breaks a rule), ErrDiskFull,
	// ErrUnavailable (a process did not start; the others were tried), ctx.Err().
	Apply(ctx context.Context, name wire.ClusterName, spec wire.ClusterSpec) error
	// Restart stops the member's Redis and starts it as a replica of the master. The caller
	// must ensure that the other members have the data.
	//
	// Errors: ErrConflict (it is the master), ErrUnavailable (the master is unknown or not
	// running, or Redis did not start again), ErrNotFound, ErrInvalidArgument (not a member's
	// ID), ErrDiskFull, ctx.Err().
	Restart(ctx context.Context, member wire.FrameDBID) error
	// Remove stops a cluster and deletes its data. It succeeds if the cluster does not exist.
	Remove(ctx context.Context, name wire.ClusterName) error
	// List returns the deployed clusters, sorted by name, each with its last applied spec. A
	// cluster whose spec is lost is omitted until it is applied again.
	List(ctx context.Context) ([]Found, error)
	// ServeTag atomically points <socket dir>/<tag>.sock at the member's socket, or removes
	// the link if member is empty.
	//
	// Errors: ErrInvalidArgument (the tag is invalid, too long for a socket path, or spelled
	// like a member's ID), ErrConflict (another file has that name), ErrDiskFull.
	ServeTag(ctx context.Context, tag wire.NodeTag, member wire.FrameDBID) error
	// ServeMaster points the cluster's stable address and <socket dir>/_<cluster>.sock at
	// master. It is called after Observe and ServeTag. If the stable address is set up,
	// ServeMaster returns it, even together with an error. Otherwise it returns the zero
	// Endpoint.
	//
	// Errors: ErrInvalidArgument (not a member's ID), ErrNotFound, ErrConflict
	// (another file has the socket's name), ErrUnavailable, ErrDiskFull, ctx.Err().
	ServeMaster(ctx context.Context, master wire.FrameDBID) (wire.Endpoint, error)
	// NodeBound reports whether clusters are tied to this machine, so that the driver of
	// another node can neither observe nor stop them.
	NodeBound() bool
	// Password returns the deployment's administrative password.
	Password() string
	// SocketDir returns the directory of the Redis sockets on this machine, or "".
	SocketDir() string
}

// Keeper is a Driver that can save a cluster's in-memory data when it removes the cluster.
type Keeper interface {
	// SetAside is like Driver.Remove, but first saves the data to a directory on this machine,
	// which only an operator deletes. It returns that directory, or "" if there was no data.
	// Servers whose data cannot be saved keep running.
	//
	// Errors: the same as for Remove. SetAside also fails if the disk is full.
	SetAside(ctx context.Context, name wire.ClusterName) (dir string, err error)
}

// Found is one cluster that a driver found.
type Found struct {
	Name wire.ClusterName
	Spec wire.ClusterSpec
}

// Deployment is the observed state of a cluster.
type Deployment struct {
	Exists bool
	// FilesLost reports that a file or object is missing or left over, or that a server's passwords or
	// address are outdated. The next Apply repairs that without a restart of Redis.
	FilesLost bool
	// Members lists the existing members by ordinal. After an interrupted Apply some may be
	// missing or surplus.
	Members []Member
}

// Member is one Redis and its Sentinel.
type Member struct {
	ID       wire.FrameDBID
	Ordinal  int
	Node     wire.NodeName
	Redis    Process
	Sentinel Process
	TLS      MemberTLS
}

// Process is one server of a member.
type Process struct {
	// Running is always the result of a successful observation: false never means unknown.
	Running bool
	Host    string
	Port    int
	Socket  string // unix socket, on Node; empty when it is not there
	// Absent reports that the driver cannot start the process now, as in a pod without a node, or
	// with a backup that cannot be read.
	Absent bool
	// Damaged reports that the process waits for a repair of its files. Reason has the remedy.
	Damaged bool
	// NeedsRestart reports that the running process has lost something that it creates only at
	// start, such as its socket. See Driver.Restart.
	NeedsRestart bool
	// Ending reports that the running process is about to be stopped, because its pod is being
	// deleted or, as Reason then says, its node is drained. A master hands over first.
	Ending bool
	// Reason explains in one sentence why the process is stopped, held back, kept although it
	// is surplus, or in need of a restart. Otherwise it is empty.
	Reason string
}
