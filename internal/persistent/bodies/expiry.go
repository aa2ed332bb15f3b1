package bodies

import (
	"context"
	"time"
)

// Expirer is the part of a Catalog that expiry rules use.
type Expirer interface {
	// Now returns the time of the database, by which objects are stamped.
	Now(ctx context.Context) (time.Time, error)
	// Expire deletes those of the objects that still have the listed versions, in one transaction, and
	// returns their number. confirm is called before each attempt to commit, and must not block. Its
	// error leaves all objects in place.
	//
	// Errors: those of objects.Store.Delete, and confirm's.
	Expire(ctx context.Context, due []Due, confirm func() error) (int, error)
}

// Due is an object for Expirer.Expire.
type Due struct {
	Entry
	// Derived are deleted only if the object is, and if they too have their listed versions.
	Derived []Entry
}

// Deriver knows which objects of a bucket are derived from others.
type Deriver interface {
	// AddDerived fills in Due.Derived.
	AddDerived(ctx context.Context, due []Due) error
}
