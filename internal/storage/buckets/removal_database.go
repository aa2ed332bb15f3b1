package buckets

import (
	"context"
	"errors"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/bodies"
	"github.com/framedb/framedb/internal/storage/sqlstore"
)

// OwnsDatabase reports whether a removal may delete the server of FrameDB's own that has the bucket's
// name. isLabeled says that its driver has created it for this identity. running is nil if the server
// does not run. Call it after RemoveBucket.
func (s *Service) OwnsDatabase(ctx context.Context, p *wire.PersistentInstance, isLabeled bool, running *sqlstore.Server) bool {
	found, err := inspect(ctx, p, running)

	switch {
	case err != nil && isNew(p):
		dir := s.Dir(p)
		return isLabeled && (dir == nil || !dir.hasBodies())
	case err != nil:
		// A bucket whose database is damaged must be removable, also if it is too old for a label.
		return isLabeled || !errors.Is(err, wire.ErrForbidden)
	case found.Claim == bodies.Unclaimed:
		return isLabeled
	case found.Claim == bodies.Own && isNew(p):
		return !found.HasObjects && !found.HasBodies // they are from before it was created again
	}
	return found.Claim != bodies.Foreign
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
