// Package bodies keeps the bytes of a bucket's large objects outside its database. A body is
// written once, under a new name, and never changes. The database decides which bodies are
// visible, and holds their checksums. internal/persistent/buckets/DESIGN.md shows how the parts work together.
package bodies

import (
	"context"
	"encoding/hex"
	"io"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/lag"
	"github.com/framedb/framedb/internal/persistent/unreadable"
)

// MaxInline is the size of the largest object that stays in the database.
const MaxInline = 128 << 10

// Name names a body. It is the random version of its object.
type Name [16]byte

// ParseName is the inverse of Name.String.
//
// Errors: ErrInvalidArgument.
func ParseName(text string) (Name, error) {
	var name Name
	if len(text) == 2*len(name) {
		if _, err := hex.Decode(name[:], []byte(text)); err == nil && name.String() == text {
			return name, nil
		}
	}

	return Name{}, wire.Errorf(wire.CodeInvalidArgument, "%.100q is not the name of a body: give 32 lower-case hexadecimal digits", text)
}

func (n Name) String() string { return hex.EncodeToString(n[:]) }

// Section is a range of a body.
type Section struct {
	Name           Name
	Size           int64 // of the whole body
	Offset, Length int64
	// Doubt is true if an earlier read has returned wrong bytes. A cached copy must then be dropped.
	Doubt bool
	// Check asks for the bytes of the disk or the store. Caches are neither used nor changed.
	Check bool
	// IsLast says that the bytes will probably not be read again, so the page cache need not keep them.
	IsLast bool
}

// MissingError wraps the ErrCorrupt of a store that does not show a body. See Bucket.Lag.
type MissingError struct{ Err error }

func (e MissingError) Error() string { return e.Err.Error() }
func (e MissingError) Unwrap() error { return e.Err }

// Store is a place for bodies. It is safe for concurrent use.
//
// Each method, and each reader, may return ErrUnavailable. If that has a RetryAfter, the caller
// may wait and call again.
type Store interface {
	// Write returns nil only if all of r survives a power failure. size is -1 if it is unknown.
	// Write does not use r after it has returned. If it fails before it has read from r, it may be
	// repeated. Otherwise it may leave bytes behind, until Remove.
	//
	// Errors: ErrDiskFull, and r's error.
	Write(ctx context.Context, name Name, r io.Reader, size int64) error
	// Open returns a reader that begins with the section's bytes, which the caller must verify. Any
	// error of the reader but ErrUnavailable means that the body is damaged.
	//
	// Errors: ErrCorrupt if the body is known to be missing, or has another size.
	Open(ctx context.Context, s Section) (io.ReadCloser, error)
	// Remove deletes bodies for good. It succeeds for those that are known to be missing.
	Remove(ctx context.Context, names []Name) error
}

// Bucket is what a database needs to serve as a bucket.
type Bucket struct {
	ID wire.FrameDBID
	// Identity is stamped on the database, so that no other bucket can use it.
	Identity string
	// CreateIndex is that of the bucket's row. Each adoption and each move changes it.
	CreateIndex uint64
	// Creating allows to stamp an empty database. Later, a missing stamp means that data was lost.
	Creating bool

	// Node has the bodies, unless they are in a store. An adoption changes it.
	Node  wire.NodeName
	Store Store
	// Members takes the place of Store and Recorder if three nodes each keep all bodies. It returns
	// at least two, the nearest first, and does no I/O.
	Members func() []Member
	// ForcedAt returns the time of the last forced move of a member, or zero. It is nil without Members.
	ForcedAt func() time.Time
	// Recorder is nil if the bodies have no records.
	Recorder Recorder
	// Recorded returns those of the bodies that have a record. It is nil unless this node alone has the bodies.
	Recorded func([]Name) ([]Name, error)
	// SpareLife returns how long before its put a version may be announced. Nil is like 0. An older copy of the
	// database has the announcements of those later puts, so each sweep must then know Recorded or ForcedAt.
	SpareLife func() time.Duration
	// Linker is nil if a body cannot get a second name.
	Linker Linker
	// Limit bounds the bytes of all objects. 0 means no limit.
	Limit int64
	// Keep is how long the body of a deleted object stays for its readers.
	Keep time.Duration
	// Lag decides when a MissingError is damage. If it is nil, that is so at once.
	Lag *lag.Waiter
	// Judge tells a body that cannot be read from an outage of the Store. It may be nil.
	Judge *unreadable.Judge
	// Overlay may be nil.
	Overlay Overlay
	// Pages and Standbys may be nil.
	Pages    Pages
	Standbys Standbys
}

// Same reports whether connections that were opened for b also serve other. Either may be nil.
func (b *Bucket) Same(other *Bucket) bool {
	if b == nil || other == nil {
		return b == other
	}

	return b.Identity == other.Identity && b.CreateIndex == other.CreateIndex && b.Node == other.Node && b.Limit == other.Limit
}

// Entry is an object with the name of its version.
type Entry struct {
	objects.Info
	// Name is also set for an object without a body.
	Name    Name
	HasBody bool
	// Node alone has the bytes of a linked file. It is empty if each agent reads them itself.
	Node wire.NodeName
	// InDirectory is true for a linked file whose stamp does not follow its bytes, as an ETag does.
	InDirectory bool
	// Changed and Content are those of LinkedFile.
	Changed int64
	Content objects.Sum
	// Source is the object with which a chain of jobs has begun. Only jobs set it, for their results.
	Source *Entry
}

// Catalog is what the agent asks of a bucket's database, beyond the methods of objects.Store. Its
// methods can return the errors of objects.Backend.
type Catalog interface {
	Batches
	Checker
	Expirer
	Fencer
	Relinker
	Watcher

	// Find returns an object's current version, and reads none of its bytes.
	//
	// Errors: ErrNotFound, ErrCorrupt.
	Find(ctx context.Context, key objects.Key) (Entry, error)
	// Links returns the tables of the bucket's links. It does no I/O.
	Links() LinkTables
	// Roster returns what concerns one member of a bucket with three copies. It does no I/O.
	Roster(node wire.NodeName) Roster
}

// Catalogs calls f while the database of a bucket is open.
//
// Errors: those of objects.Store, ErrInvalidArgument (the instance is no bucket), and f's.
type Catalogs func(ctx context.Context, id wire.FrameDBID, f func(Catalog) error) error
