package bodies

import "context"

// Claim says whose a database is.
type Claim int

const (
	// Unclaimed means that the database has no stamp.
	Unclaimed Claim = iota
	// Foreign means that it has the stamp of another bucket.
	Foreign
	// Own means that it has this bucket's stamp.
	Own
	// Removing means that it has this bucket's stamp, and that BeginRemoval was called.
	Removing
)

// RemedyForReplacedDatabase is for a bucket that may have objects, and finds another bucket's database.
const RemedyForReplacedDatabase = "Put its own database back, if it has had one. " +
	"Removing this bucket deletes its own large objects, and none of the other's data"

// Contents is what Inspect finds. Only a database with the bucket's stamp is searched for data.
type Contents struct {
	Claim Claim
	// HasObjects counts the visible objects, and HasBodies all versions that may have a body.
	HasObjects, HasBodies bool
}

// Tables is a database as the owner of a bucket finds it, before the bucket's creation or during its
// removal. Each method may be repeated, and can return the errors of objects.Backend.
type Tables interface {
	Inspect(ctx context.Context) (Contents, error)
	// BeginRemoval changes the bucket's own stamp so that nobody opens the database any more.
	BeginRemoval(ctx context.Context) error
	// RemoveBodies removes a batch of bodies from store, whether they are announced, visible or dead,
	// and then forgets them. It returns 0 when none is left.
	RemoveBodies(ctx context.Context, store Store) (int, error)
	// Drop drops the bucket's tables, the stamp last. Call it only for the claim Removing.
	Drop(ctx context.Context) error
	// Close closes the connection.
	Close() error
}
