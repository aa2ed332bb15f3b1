package sqlstore

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/storage/bodies"
)

const (
	// sweepBodies is how many bodies share the statements and the syncs of one step.
	sweepBodies = 256
	// bodyAbandoned is how long the upload of a body may be silent; see touchInterval.
	bodyAbandoned = 15 * time.Minute
)

// sweepBucket replaces sweepUploads in a bucket. It removes a body only after the dead mark of its
// version is committed, and forgets the version only after the body is gone.
func (b *Backend) sweepBucket(ctx context.Context, rules sweepRules, s *objects.Swept) error {
	if rules.trusted != 0 {
		if err := b.giveUpUploads(ctx, min(rules.Abandoned, bodyAbandoned)); err != nil {
			return err
		}
	}

	for {
		dead, err := b.versionsOlder(ctx, true, min(rules.Replaced, b.bucket.Keep))
		if err != nil || len(dead) == 0 {
			return err
		}
		if err := b.removeBodies(ctx, b.bucket.Store, dead, s); err != nil {
			return err
		}
	}
}

// giveUpUploads marks silent uploads as dead. Their commits fail from then on.
func (b *Backend) giveUpUploads(ctx context.Context, age time.Duration) error {
	silent, err := b.versionsOlder(ctx, false, age)
	if err != nil || len(silent) == 0 {
		return err
	}

	query := "UPDATE framedb_uploads SET dead = 1, touched = 0 WHERE version " + inList(silent) + " AND dead = 0 AND touched <= " + nowMS + " - ?"
	_, err = b.change(ctx, query, append(silent, milliseconds(age))...)
	return err
}

// versionsOlder returns versions of framedb_uploads, as arguments for a statement.
func (b *Backend) versionsOlder(ctx context.Context, dead bool, age time.Duration) ([]any, error) {
	const query = "SELECT version FROM framedb_uploads WHERE dead = ? AND touched <= " + nowMS + " - ? ORDER BY touched LIMIT ?"
	return list[any](ctx, b, query, dead, milliseconds(age), sweepBodies)
}

func (b *Backend) removeBodies(ctx context.Context, store bodies.Store, versions []any, s *objects.Swept) error {
	names := make([]bodies.Name, len(versions))
	for i, v := range versions {
		column, _ := v.([]byte)
		copy(names[i][:], column)
	}
	if err := store.Remove(ctx, names); err != nil {
		return err
	}

	extents, err := b.change(ctx, "DELETE FROM framedb_chunks WHERE version "+inList(versions), versions...)
	if err != nil {
		return err
	}
	s.Chunks += int(extents)

	uploads, err := b.change(ctx, "DELETE FROM framedb_uploads WHERE dead = 1 AND version "+inList(versions), versions...)
	s.Uploads += int(uploads)
	return err
}
