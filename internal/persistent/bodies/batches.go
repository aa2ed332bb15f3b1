package bodies

import (
	"context"
	"io"

	"github.com/framedb/framedb/client/objects"
)

// Batches is the part of a Catalog that jobs use. It handles many objects in one statement, and
// knows their versions. It leaves out expired objects.
type Batches interface {
	// List returns the first objects that have the prefix, and whose keys are from or follow it. Only
	// the last page has fewer than limit.
	List(ctx context.Context, prefix, from string, limit int) ([]Entry, error)
	// Skim is like List, but may leave out the objects of a folder after its first. That entry may have only its key.
	Skim(ctx context.Context, prefix, delimiter, from string, limit int) ([]Entry, error)
	// FindAll returns those of the objects that exist. It takes up to objects.MaxPage keys.
	FindAll(ctx context.Context, keys []objects.Key) (map[objects.Key]Entry, error)
	// ReadRows returns the bytes of those of the objects that are in the database, and not on a damaged
	// page. The caller must verify them.
	ReadRows(ctx context.Context, keys []objects.Key) (map[objects.Key][]byte, error)
	// ReadRowsInto is like ReadRows, but the results lie in room as far as they fit.
	ReadRowsInto(ctx context.Context, keys []objects.Key, room []byte) (map[objects.Key][]byte, error)
	// Swap is like objects.Store.Put, on the condition that the key still has a version.
	//
	// Errors: those of Put. ErrPrecondition means that the key has another version.
	Swap(ctx context.Context, key objects.Key, r io.Reader, opts SwapOptions) (objects.Info, error)
	// DeleteVersions is like objects.Backend.DeleteBatch. A key that has another version gets ErrPrecondition.
	DeleteVersions(ctx context.Context, versions map[objects.Key]Name) map[objects.Key]error
	Swapper
}

// Swapper stores many objects at once. Every persistent instance has one.
type Swapper interface {
	// SwapAll is like Batches.Swap for objects with different keys. It stores all in one transaction, or none.
	// After an error, Swap tells which of them cannot be stored.
	//
	// Errors: those of Swap. ErrPrecondition may also mean that an object needs a transaction of its own.
	SwapAll(ctx context.Context, swaps []SmallSwap) error
}

// SmallSwap is an object for Batches.SwapAll.
type SmallSwap struct {
	Key  objects.Key
	Data []byte
	SwapOptions
}

// SwapOptions configures Batches.Swap.
type SwapOptions struct {
	// PutOptions must have no condition. Only SwapAll takes a TTL.
	objects.PutOptions
	// Old is the version to replace. The zero value demands that there is no object.
	Old Name
}
