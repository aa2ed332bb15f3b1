package bodies

import (
	"context"
	"errors"

	"github.com/framedb/framedb/client/objects"
)

// ErrNotRelinked is returned when Relink has changed nothing, and a copy of the object may succeed.
var ErrNotRelinked = errors.New("the body cannot be linked to a new version")

// Linker gives a body a second name, without writing its bytes. Without one, a change of metadata
// rewrites the object: with three copies, in an S3 store, and on a disk without hard links.
type Linker interface {
	// Link returns nil only if the new name survives a power failure. Store.Remove takes either name
	// away, and leaves the other. After an error, the new name may exist until Remove.
	Link(ctx context.Context, from, to Name) error
}

// Relinker is the part of a Catalog that changes the metadata of an object with a body.
type Relinker interface {
	// Relink is like a put of the object's own bytes. It reads and verifies the body, and makes it that
	// of a new version. It ignores the size and the checksum in opts. progress gets the size of each piece.
	//
	// Errors: ErrNotRelinked, also if the key has another version by now; ErrCorrupt; those of objects.Store.Put.
	Relink(ctx context.Context, current Entry, opts objects.PutOptions, progress func(bytes int64)) (objects.Info, error)
}
