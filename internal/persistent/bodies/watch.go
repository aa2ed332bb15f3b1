package bodies

import (
	"context"

	"github.com/framedb/framedb/client/objects"
)

// WatchPosition is a place among the puts of a bucket. The zero value is before all existing objects.
type WatchPosition struct {
	// Epoch and Tick name the state of the database in which the position was read.
	Epoch, Tick int64
	// Batch is the first batch that is left, and After is the last key that was read from it.
	Batch int64
	After objects.Key
}

// Put is an object at the version that its latest put has stored.
type Put struct {
	objects.Info
	Position WatchPosition
}

// Puts is what follows a position.
type Puts struct {
	Puts []Put
	Next WatchPosition
	// HasMore is true if a call with Next may find further puts at once.
	HasMore bool
	// IsRestart is true if the database does not descend from the state that the position names.
	// The puts then follow the zero position.
	IsRestart bool
}

// Watcher reads the puts below a prefix. A position is valid only for the prefix that it was read with.
type Watcher interface {
	// WatchFromNow returns the position after the objects that exist.
	WatchFromNow(ctx context.Context, prefix string) (WatchPosition, error)
	// PutsAfter returns some of the objects that were put after a position, and still exist.
	// It does not wait, and is cheap if there are none.
	PutsAfter(ctx context.Context, prefix string, from WatchPosition) (Puts, error)
}
