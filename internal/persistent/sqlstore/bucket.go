package sqlstore

import (
	"context"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// bucketTables exist only in the database of a bucket.
var bucketTables = [...]string{
	// The bytes of all objects, as the sum of several rows. See account.
	"CREATE TABLE IF NOT EXISTS framedb_usage (slot SMALLINT NOT NULL PRIMARY KEY, bytes BIGINT NOT NULL)",

	// The objects that are known to be damaged. See bucket_damage.go.
	"CREATE TABLE IF NOT EXISTS framedb_damage (k VARBINARY(255) NOT NULL PRIMARY KEY, version BINARY(16) NOT NULL, INDEX by_version (version))",

	// The bodies.Position of the slow check, and how often the count of bytes was corrected. See also bucket_foreign.go
	// and bucket_fence.go.
	"CREATE TABLE IF NOT EXISTS framedb_check (id TINYINT NOT NULL PRIMARY KEY, last_key VARBINARY(255) NOT NULL, credit BIGINT NOT NULL, corrections BIGINT NOT NULL)",

	// The stamp. Its one row is written last, so it proves that the other tables are complete.
	"CREATE TABLE IF NOT EXISTS framedb_bucket (id TINYINT NOT NULL PRIMARY KEY, name VARCHAR(255) NOT NULL, identity CHAR(16) NOT NULL)",
}

// checkStamp makes sure that the database belongs to the bucket. It stamps that of a new bucket.
//
// Errors: ErrConflict (it belongs to another bucket or instance), ErrUnavailable (it has no stamp).
func (b *Backend) checkStamp(ctx context.Context) error {
	found, err := b.readStamp(ctx)

	switch {
	case err != nil:
		return err
	case found.claim == bodies.Unclaimed && b.bucket.Creating:
		return b.stamp(ctx)
	case found.claim == bodies.Unclaimed:
		return wire.Errorf(wire.CodeUnavailable, "the database of bucket %s is not prepared. If the bucket has been ready before, "+
			"its database was lost or replaced: restore that", b.bucket.ID)
	case found.claim == bodies.Foreign && !b.bucket.Creating:
		return wire.Errorf(wire.CodeConflict, "the database of bucket %s belongs to another bucket, %.100q with the identity %.100q. %s",
			b.bucket.ID, found.name, found.identity, bodies.RemedyForReplacedDatabase)
	case found.claim == bodies.Foreign:
		return wire.Errorf(wire.CodeConflict, "the database of bucket %s belongs to another bucket, %.100q with the identity %.100q. "+
			"Remove this one, which deletes none of that data, and choose another name or another external database. "+
			"If that bucket's deployment is lost and its database is external, --identity creates it again", b.bucket.ID, found.name, found.identity)
	case found.claim == bodies.Removing:
		return wire.Errorf(wire.CodeConflict, "the removal of bucket %s has begun to delete its data: remove it to delete the rest", b.bucket.ID)
	}
	return nil
}

func (b *Backend) stamp(ctx context.Context) error {
	if hasObjects, err := b.hasRows(ctx, visibleTables.rows, visibleTables.metadata); err != nil {
		return err
	} else if hasObjects {
		return wire.Errorf(wire.CodeConflict, "the database of bucket %s already has objects. "+
			"Remove this bucket, which deletes none of them, and choose another name or another external database", b.bucket.ID)
	}

	if err := b.createBucketTables(ctx); err != nil {
		return err
	}

	// If another bucket is stamping at this moment, the insert fails, and the next attempt names that one.
	_, err := b.db.ExecContext(ctx, "INSERT INTO framedb_bucket VALUES (?, ?, ?)", stampInUse, string(b.bucket.ID), b.bucket.Identity)
	return err
}

func (b *Backend) createBucketTables(ctx context.Context) error {
	for _, create := range bucketTables {
		if _, err := b.db.ExecContext(ctx, b.dialect.create(create)); err != nil {
			return err
		}
	}
	for _, rows := range []string{emptySlots(), "framedb_check VALUES (1, " + b.dialect.noBytes + ", 0, 0)"} {
		if _, err := b.db.ExecContext(ctx, b.dialect.insertIgnore+" INTO "+rows); err != nil {
			return err
		}
	}
	return b.saveMigration(ctx, migrationDone, "")
}

// CatalogOf returns nil unless the database is that of a bucket. It is not a method, because a public
// package exposes those of Backend.
func CatalogOf(b *Backend) bodies.Catalog {
	if b.bucket == nil {
		return nil
	}
	return catalog{b}
}

// catalog implements bodies.Catalog.
type catalog struct{ b *Backend }

func (c catalog) Find(ctx context.Context, key objects.Key) (bodies.Entry, error) {
	f, err := c.b.statRow(ctx, key)
	if err != nil {
		return bodies.Entry{}, err
	}

	switch resolve(&f.meta, f.row, f.now) {
	case stateAbsent:
		return bodies.Entry{}, notFound(key)
	case stateRow, stateParts:
		return bodies.Entry{Info: f.meta.info(key), Name: bodies.Name(f.meta.version), HasBody: f.meta.hasBody()}, nil
	case stateBroken:
		return bodies.Entry{}, flawError(&f)
	}
	return bodies.Entry{}, c.b.noteDamage(ctx, key, f.meta.version, errChangedRow(key))
}
