package buckets

import (
	"context"
	"errors"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// Fate is what a removal may do with the server of FrameDB's own that has an instance's name.
type Fate string

const (
	// Delete means that the database is the instance's own.
	Delete Fate = "delete"
	// Keep means that it belongs to another bucket or instance, and stays where it is.
	Keep Fate = "keep"
	// SetAside means that it is probably the bucket's own, but nothing proves that.
	SetAside Fate = "set aside"
)

// FateOfDatabase decides for a bucket. isLabeled says that its driver has created the database for this
// identity. running is nil if the server does not run. Call it after RemoveBucket.
func (s *Service) FateOfDatabase(ctx context.Context, p *wire.PersistentInstance, isLabeled bool, running *sqlstore.Server) Fate {
	found, err := inspect(ctx, p, running)

	switch {
	case err != nil && folders.IsNew(p):
		dir := s.folders.Dir(p)
		return deleteIf(isLabeled && (dir == nil || !dir.HasBodies()))
	case err != nil && !isLabeled && !errors.Is(err, wire.ErrForbidden):
		return SetAside // a damaged database of format 6 must not block the name
	case err != nil, found.Claim == bodies.Unclaimed:
		return deleteIf(isLabeled)
	case found.Claim == bodies.Own && folders.IsNew(p):
		return deleteIf(!found.HasObjects && !found.HasBodies) // they are from before it was created again
	}
	return deleteIf(found.Claim != bodies.Foreign)
}

// FateOfPlainDatabase decides for an instance that is not a bucket, if the database has no label.
// Only its stamp shows that a TiDB belongs to a bucket of format 6.
func FateOfPlainDatabase(ctx context.Context, id wire.FrameDBID, running *sqlstore.Server) Fate {
	anyBucket := &wire.PersistentInstance{ID: id}
	anyBucket.Bodies = &wire.Bodies{}

	found, err := inspect(ctx, anyBucket, running)
	return deleteIf(err != nil || found.Claim == bodies.Unclaimed)
}

func deleteIf(isOwn bool) Fate {
	if isOwn {
		return Delete
	}
	return Keep
}

// inspect reads the stamp of a database.
func inspect(ctx context.Context, p *wire.PersistentInstance, at *sqlstore.Server) (found bodies.Contents, err error) {
	if at == nil {
		return found, wire.Errorf(wire.CodeUnavailable, "its server is not running")
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	err = withTables(ctx, p, *at, func(_ bodies.Tables, contents bodies.Contents) error {
		found = contents
		return nil
	})
	return found, err
}
