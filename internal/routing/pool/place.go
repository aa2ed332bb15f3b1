package pool

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Place holds the address and credentials of an instance.
type Place struct {
	// ID identifies the instance. For a cluster member the pool uses only Cluster, because all
	// calls go to the master.
	ID   wire.FrameDBID
	Kind wire.Kind
	// Passwords are tried in order. There are two during a password change.
	Passwords []string
	// Exclusive declares that no other program writes to the instance.
	Exclusive bool

	// Cluster and Members are set for an in-memory instance. A member's Socket is used if it
	// leads to the same Redis process as the member's TCP address.
	Cluster wire.ClusterName
	Members []wire.Instance

	// The remaining fields are set for a persistent instance.

	Address string // host:port
	// Addresses lists all addresses, separated by commas, if the database has several. Address is
	// then the active one, and calls in progress follow it.
	Addresses string
	// Socket is the server's unix socket on this machine; "" for TCP.
	Socket         string
	User, Database string
	TLS            bool
	CA             string // see wire.ExternalStorage
	// File is the SQLite database of a bucket, in place of an address. Only an agent opens it.
	File string

	bucket  *bodies.Bucket // set by Pool.locate
	managed bool           // see SetManaged
}

// SetManaged says whether FrameDB runs the database at a place. If so, each new connection checks its identity.
// It is not a method, because Place is public.
func SetManaged(p *Place, managed bool) { p.managed = managed }

// Locator finds instances. It is asked on every call, so it should answer from memory.
//
// Errors: ErrNotFound with Field "framedb_id", ErrUnavailable (no address yet),
// ErrConflict (being removed), ErrForbidden (no password available), or ctx's error.
type Locator interface {
	Locate(ctx context.Context, id wire.FrameDBID) (Place, error)
}

// Converting marks the ErrUnavailable of a Locator for a database that is moving to another engine or node, or to
// three copies. A call then waits, as for one that restarts.
func Converting(err error) error { return converting{err} }

type converting struct{ error }

func (c converting) Unwrap() error { return c.error }

// Doubter is implemented by a Locator with a cache. The pool calls Doubt when a call to
// the instance has failed; the next Locate should then refresh the entry.
type Doubter interface {
	Doubt(id wire.FrameDBID)
}

// name returns the ID of the whole instance, which outlasts any member.
func (p *Place) name() wire.FrameDBID {
	if p.Kind == wire.KindMemory {
		return wire.FrameDBID(p.Cluster)
	}
	return p.ID
}

// key returns the place's key in the pool. Places with the same key share connections.
func (p *Place) key() string {
	if p.Kind == wire.KindMemory {
		return "memory/" + string(p.Cluster)
	}
	return "storage/" + string(p.ID)
}

// same reports whether connections opened for p also serve q. It ignores Members, because
// an open cluster is updated in place.
func (p *Place) same(q *Place) bool {
	return slices.Equal(p.Passwords, q.Passwords) && p.Exclusive == q.Exclusive && p.bucket.Same(q.bucket) && p.managed == q.managed &&
		p.sameServers(q) && p.File == q.File && p.Socket == q.Socket && p.User == q.User && p.Database == q.Database && p.TLS == q.TLS && p.CA == q.CA
}

// sameServers ignores which of several addresses is active, because open connections follow that.
func (p *Place) sameServers(q *Place) bool {
	return p.Addresses == q.Addresses && (p.Addresses != "" || p.Address == q.Address)
}
