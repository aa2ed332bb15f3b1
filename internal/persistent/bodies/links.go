package bodies

import (
	"context"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/objects"
)

// Overlay adds a bucket's linked files to the objects of its database.
type Overlay func(objects.Backend, Catalog) (objects.Backend, Catalog)

// LinkID names a link within its bucket. It is the link's create index.
type LinkID uint64

// LinkedFile is what a scan has seen of a file.
type LinkedFile struct {
	Key  objects.Key
	Size int64
	// Modified is in microseconds since 1970.
	Modified int64
	Stamp    objects.Sum
	// Changed is the file's ctime in nanoseconds since 1970. It is 0 if that is the time of its last write, or unknown.
	// Behind a symlink, it is the value of WithTarget. Only its equality has a meaning.
	Changed int64
	// Content is the true checksum of the file with this Stamp and Changed. It is zero until somebody has asked for it.
	Content objects.Sum
}

// WithTarget returns the Changed of a file behind a symlink. The files of a tar share a few ctimes, so the ctime
// alone misses a symlink that gets another target. The value has the sign bit, 31 bits of the target's hash, and
// 32 bits that also follow the ctime.
func WithTarget(ctime int64, target string) int64 {
	return int64(1<<63 | xxh3.HashString(target)<<32 | xxh3.HashStringSeed(target, uint64(ctime))>>32)
}

// TargetOf returns the part of a Changed that stands for the target of a symlink, or 0 for any other file.
func TargetOf(changed int64) uint32 {
	if changed >= 0 {
		return 0
	}
	return uint32(changed >> 32)
}

// FileState tells apart the files that may have one name and one stamp. It is zero for a file in S3.
type FileState struct {
	// Changed is that of LinkedFile.
	Changed int64  `json:"changed,omitempty"`
	Inode   uint64 `json:"inode,omitempty"`
}

// LinkTables keeps the names of linked files apart from those of objects, so that no sweep, expiry or
// removal ever sees one. Each method may be repeated. Before Prepare, the tables read as empty.
type LinkTables interface {
	// Prepare creates the tables, unless they exist.
	Prepare(ctx context.Context) error

	// Files is like Batches.List, for the files of one link.
	Files(ctx context.Context, link LinkID, prefix, from string, limit int) ([]LinkedFile, error)
	// SkimFiles is like Batches.Skim, for the files of one link.
	SkimFiles(ctx context.Context, link LinkID, prefix, delimiter, from string, limit int) ([]LinkedFile, error)
	// FindFiles returns those of a link's files that exist.
	FindFiles(ctx context.Context, link LinkID, keys []objects.Key) ([]LinkedFile, error)
	// PutFiles adds or replaces files, without their Changed and Content.
	PutFiles(ctx context.Context, link LinkID, files []LinkedFile) error
	// PutChanges stores the Changed of files.
	PutChanges(ctx context.Context, link LinkID, files []LinkedFile) error
	// PutContents stores the Content of files. It is listed while they have the given Stamp and Changed.
	PutContents(ctx context.Context, link LinkID, files []LinkedFile) error
	DeleteFiles(ctx context.Context, link LinkID, keys []objects.Key) error

	// States returns what SaveState has stored for each link.
	States(ctx context.Context) (map[LinkID][]byte, error)
	SaveState(ctx context.Context, link LinkID, state []byte) error
	// Forget deletes a link's files, and then its state.
	Forget(ctx context.Context, link LinkID) error
}
