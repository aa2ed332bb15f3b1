package bodies

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/objects"
)

// Checker is the part of a Catalog that finds damage, and remembers it.
type Checker interface {
	// Entries returns up to limit objects whose keys follow after, and reads none of their bytes.
	Entries(ctx context.Context, after objects.Key, limit int) ([]Entry, error)
	// Verify reads the current version of a listed object, past all caches. It marks a damaged object,
	// and clears the mark of an intact one. It calls progress with the size of each piece.
	//
	// Errors: ErrCorrupt if the object is damaged, ErrNotFound if it was deleted meanwhile.
	// Any other error says nothing about the object.
	Verify(ctx context.Context, listed Entry, progress func(bytes int64)) error
	// RecordOf returns the record of a listed object that has a body.
	//
	// Errors: ErrNotFound if it was deleted or replaced meanwhile, ErrCorrupt.
	RecordOf(ctx context.Context, listed Entry) ([]byte, error)
	// Damaged returns the first keys of the objects that are marked. It reads no other object's row.
	Damaged(ctx context.Context, limit int) ([]objects.Key, error)

	// CheckDatabase reads the pages of all tables. It does nothing on TiDB.
	//
	// Errors: ErrCorrupt if one is damaged.
	CheckDatabase(ctx context.Context) error
	// Unknown returns those names that belong to no object, upload or dead version. The body of such
	// a name may have been swept just now.
	Unknown(ctx context.Context, names []Name) ([]Name, error)
	// Recount adds up the objects, and corrects the bucket's count of bytes. Puts and deletes go on.
	Recount(ctx context.Context) (Totals, error)

	// Position and SavePosition keep the state of the slow check.
	Position(ctx context.Context) (Position, error)
	SavePosition(ctx context.Context, p Position) error
	// Bytes returns the bucket's count of bytes.
	Bytes(ctx context.Context) (int64, error)
}

// Totals is the result of Checker.Recount.
type Totals struct {
	Objects, Bytes int64
	// Correction is what was added to the count of bytes. It may be negative.
	Correction int64
	// LastCreated is when the newest key was created. A key with a later time was not counted.
	LastCreated time.Time
}

// Position says how far the slow check has come.
type Position struct {
	// After is the last key that was checked in this pass.
	After objects.Key
	// Credit is the bytes that are due for checking. It is negative after a large object.
	Credit int64
}

// EntryPage is how many objects a check lists at once.
const EntryPage = 256

// EachEntry calls f for each object, until it fails.
func EachEntry(ctx context.Context, catalog Checker, f func(Entry) error) error {
	for after := objects.Key(""); ; {
		entries, err := catalog.Entries(ctx, after, EntryPage)
		if err != nil || len(entries) == 0 {
			return err
		}

		for _, entry := range entries {
			if err := f(entry); err != nil {
				return err
			}
			after = entry.Key
		}
	}
}
