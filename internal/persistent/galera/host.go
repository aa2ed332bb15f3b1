// Package galera has what a member of an instance with three copies needs beside a plain MariaDB: its
// options, its files, its state as SQL shows it, and the transfer of a full copy. It decides nothing:
// see internal/persistent/copies.
package galera

import (
	"context"

	"github.com/framedb/framedb/client/wire"
)

// Folder names the directory of one member on a node.
type Folder struct {
	ID       wire.FrameDBID
	Identity string
}

// Host runs the servers of members on this machine. Its methods are safe for concurrent use.
type Host interface {
	// Folders lists the members that have a directory.
	Folders() ([]Folder, error)
	// Place creates a member's directory and reserves its ports, unless it has them.
	Place(ctx context.Context, f Folder) error
	// Adopt stops the instance's single server on this machine, and moves its database into the member's
	// directory. It succeeds if that is done already. bucket is the identity of a bucket, or empty.
	Adopt(ctx context.Context, f Folder, bucket string) error
	// HasDatabaseOf reports whether a member of the bucket with this identity has a database that was complete.
	HasDatabaseOf(id wire.FrameDBID, bucket string) bool
	// Release is the reverse of Adopt, for a bucket. It does nothing if the single server has a database, or no member has.
	Release(ctx context.Context, id wire.FrameDBID, bucket string, inFolder bool) error
	// Observe returns a Server without ports if the directory is missing.
	Observe(ctx context.Context, f Folder) (Server, error)
	// Version returns that of the program which the next start would run, or "" if it cannot be run.
	Version(ctx context.Context) Version
	// Create initializes a database. The member must have none.
	Create(ctx context.Context, f Folder) error
	// Recover finishes InnoDB's recovery of a stopped server, and returns the last write that it has.
	Recover(ctx context.Context, f Folder, spec wire.StorageSpec) (GTID, error)
	// Start starts the server, and does not wait until it answers. The server executes setup first.
	Start(ctx context.Context, f Folder, spec wire.StorageSpec, options Options, setup string) error
	// Stop returns when the server has ended.
	Stop(ctx context.Context, f Folder) error
	// Kill sends SIGKILL, without a write to the disk and without waiting for another call.
	Kill(ctx context.Context, f Folder) error
	// Remove stops the server and deletes the directory, and what Adopt has left of the single server.
	Remove(ctx context.Context, f Folder) error
}

// Server is the observed state of a member's process.
type Server struct {
	Dir     Dir
	Host    string
	Ports   Ports
	Running bool
	// Reason says why the server has ended by itself.
	Reason string
}

// IsPlaced reports whether the member has a directory.
func (s *Server) IsPlaced() bool { return s.Ports.SQL != 0 }

// Ports are the ports of one member.
type Ports struct {
	SQL int `json:"sql"`
	// Group carries the writes, Incremental those that a member has missed, and Transfer a full copy.
	Group       int `json:"group"`
	Incremental int `json:"incremental"`
	Transfer    int `json:"transfer"`
}
