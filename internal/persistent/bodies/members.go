package bodies

import (
	"context"
	"io"

	"github.com/framedb/framedb/client/wire"
)

// Member is one of the three nodes that each keep all bodies of a bucket.
type Member struct {
	Node     wire.NodeName
	Store    Store
	Recorder Recorder
	// IsDown says that its agent is probably dead, so a put should not wait for it.
	IsDown bool
}

// Roster is the part of a bucket's database that says what one member has to do to its folder.
// A member is *listed* there, and is then told of each body that it has missed, or has to delete.
type Roster interface {
	// Enlist lists the member, and forgets those that are not among all. The member must then call Walk,
	// because it is told only of the puts that have not committed yet.
	Enlist(ctx context.Context, all []wire.NodeName) error
	IsListed(ctx context.Context) (bool, error)
	// Walk adds a debt for each body for which has returns false. That includes the hidden objects.
	Walk(ctx context.Context, has func(name Name, size int64) bool) error

	// Debts returns the member's next debts, in the order of their names.
	Debts(ctx context.Context, after Name, limit int) ([]Debt, error)
	// Settle forgets debts. It keeps one whose body has died since Debts.
	Settle(ctx context.Context, debts []Debt) error
	// Count returns about how many bodies the member lacks.
	Count(ctx context.Context) (int64, error)

	// Checker is like that of the Catalog, but for the member's own files. Verify adds a debt for a bad
	// file, calls replacing, and then judges the object by the other copies. The slow check has its own position.
	Checker(replacing func(Entry)) Checker
	// Owe adds a debt for a listed object.
	Owe(ctx context.Context, listed Entry) error
}

// Debt is a file that a member has to look at.
type Debt struct {
	Name Name
	// IsDead says that the member must delete the file.
	IsDead bool
	// IsPending says that the put has neither committed nor failed yet.
	IsPending bool
	// Body is set if the member must have the file.
	Body OwedBody
}

// OwedBody is the body of an object, as one member sees it.
type OwedBody interface {
	Size() int64
	// IsDamaged reports whether all copies have been found bad.
	IsDamaged() bool
	// VerifyOwn reads the member's own file, and marks nothing. progress gets the size of each piece.
	VerifyOwn(ctx context.Context, progress func(bytes int64)) error
	// Fetch calls write with the verified bytes of the other members. It does not wait for one that is down.
	//
	// Errors: ErrCorrupt (all copies are bad), ErrNotFound (the object has another version or none),
	// ErrUnavailable, and write's.
	Fetch(ctx context.Context, write func(io.Reader) error) error
	Record(ctx context.Context) ([]byte, error)
}
