package deploy

import (
	"context"

	"github.com/framedb/framedb/client/wire"
)

// StorageDriver deploys persistent instances. All methods are idempotent and safe for
// concurrent use, even on the same instance. They return when the work is done or ctx
// ends. An error means that an observation or action failed, never that the instance is
// unhealthy.
type StorageDriver interface {
	// ObserveStorage returns the current state of an instance. If the instance does not exist,
	// it returns a zero Storage and no error.
	ObserveStorage(ctx context.Context, id wire.FrameDBID) (Storage, error)
	// ApplyStorage runs the instance's servers with the given spec and password. It never
	// deletes data and does not wait until they are ready.
	//
	// Errors: ErrInvalidArgument (the driver does not support the part of the spec in Field),
	// ErrConflict (a foreign object has the instance's name), ErrDiskFull, ErrUnavailable,
	// ErrOperatorMissing (TiDB Operator v2 is not installed), ctx.Err().
	ApplyStorage(ctx context.Context, id wire.FrameDBID, spec wire.StorageSpec, password StoragePassword) error
	// RemoveStorage stops an instance and deletes its data. It succeeds if the instance does
	// not exist.
	RemoveStorage(ctx context.Context, id wire.FrameDBID) error
	// StorageNodeBound reports whether instances and their data are tied to this machine, so
	// that no other node can take them over.
	StorageNodeBound() bool
}

// StorageKeeper is a StorageDriver that can remove an instance and keep its data.
type StorageKeeper interface {
	// SetAsideStorage is like RemoveStorage, but moves the data to a directory on this machine,
	// which only an operator deletes. It returns that directory, or "" if there was nothing.
	SetAsideStorage(ctx context.Context, id wire.FrameDBID) (dir string, err error)
}

// DatabaseFolder is the name of the directory in a bucket's folder that has its database.
const DatabaseFolder = "database"

// FolderStorage is a StorageDriver whose instances are directories of this machine.
type FolderStorage interface {
	StorageDriver
	StorageKeeper
	// StopStorage returns when an instance's server has ended. Its files stay where they are, and
	// ApplyStorage starts it again. It succeeds if the instance does not exist.
	StopStorage(ctx context.Context, id wire.FrameDBID) error
}

// FolderDriver is a FolderStorage that can also keep the database of a bucket in that bucket's folder.
// Such a database ends when the driver is closed, and may get another port at each start.
type FolderDriver interface {
	FolderStorage
	// InFolder returns the driver for the database in the folder of the bucket with this identity.
	InFolder(identity string) FolderStorage
	// StopFolders stops the databases in all folders of buckets with this name.
	StopFolders(ctx context.Context, id wire.FrameDBID) error
}

// StoragePassword is the desired password of a database. An empty password stands for the
// deployment's.
type StoragePassword struct {
	Password string
	// Former is the previous password. While Changing is true, the database may still use it.
	Former   string
	Changing bool
}

// Storage is the observed state of a persistent instance.
type Storage struct {
	// Exists is true if any part of the instance exists.
	Exists bool
	// Running is true if a running server was observed.
	Running bool
	Host    string
	Port    int
	Socket  string        // unix socket, on Node; empty where there is none
	Node    wire.NodeName // set if the instance is on a single node
	// File is the database of wire.EngineSQLite, which has no address. It is empty during a conversion.
	File string
	// Engine and Version come from the server or its operator. They are empty while unknown.
	Engine  wire.Engine
	Version string
	// Wanted and Ready count the servers of each kind.
	Wanted wire.StorageReplicas
	Ready  wire.StorageReplicas
	// NeedsApply is true if the instance has changed since the last ApplyStorage, for example
	// because a server died or a file or Kubernetes object was deleted.
	NeedsApply bool
	// Reason explains in one sentence why the instance is not ready. It is empty otherwise.
	Reason string
	// Data is zero while the instance has no data.
	Data StorageData
}

// StorageData describes the data that a driver has under an instance's name. After the loss of the
// Raft log, that may be the data of an earlier instance.
type StorageData struct {
	// Place says where the data is, for messages.
	Place string
	// Bucket is the identity of the bucket for which the data was created. It never changes. It is
	// empty for an instance that is not a bucket. For a bucket of data format 6, it is empty or
	// UnknownBucket.
	Bucket string
}

// UnknownBucket is the StorageData.Bucket of a bucket whose identity only its database knows.
const UnknownBucket = "unknown"
