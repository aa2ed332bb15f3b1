package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// The values of framedb_bucket.id.
const (
	stampInUse    = 1
	stampRemoving = 2
)

// allTables returns the statements that create the lasting tables of a bucket. The stamp is the last.
func allTables() []string {
	hidden := Backend{tables: hiddenTables}
	all := []string{hidden.sql(tables[0]), hidden.sql(tables[1]), createRebuild, createWatch}
	return slices.Concat(all, tables[:], linkTables[:], bucketTables[:])
}

// stamp is the row of framedb_bucket.
type stamp struct {
	claim          bodies.Claim
	name, identity string
}

func (b *Backend) readStamp(ctx context.Context) (stamp, error) {
	var s stamp
	var id int
	err := b.db.QueryRowContext(ctx, "SELECT id, name, identity FROM framedb_bucket ORDER BY id DESC LIMIT 1").Scan(&id, &s.name, &s.identity)

	switch {
	case errors.Is(err, sql.ErrNoRows), noSuchTable(err):
		s.claim = bodies.Unclaimed
	case err != nil:
		return stamp{}, err
	case s.identity != b.bucket.Identity || s.name != string(b.bucket.ID): // both name the bodies' folder
		s.claim = bodies.Foreign
	case id == stampRemoving:
		s.claim = bodies.Removing
	default:
		s.claim = bodies.Own
	}
	return s, nil
}

// hasRows reports whether one of the tables exists and has a row.
func (b *Backend) hasRows(ctx context.Context, tables ...string) (bool, error) {
	for _, table := range tables {
		var one int
		switch err := b.db.QueryRowContext(ctx, "SELECT 1 FROM "+table+" LIMIT 1").Scan(&one); {
		case err == nil:
			return true, nil
		case !errors.Is(err, sql.ErrNoRows) && !noSuchTable(err):
			return false, err
		}
	}
	return false, nil
}

// OpenTables connects to the database of cfg.Bucket as it is: nothing is checked or created.
//
// Errors: those of OpenServer, ErrNotFound (the server lacks the database).
func OpenTables(ctx context.Context, s Server, cfg Config) (bodies.Tables, error) {
	b, err := s.bare(cfg)
	if err != nil {
		return nil, err
	}

	never := func() bool { return false }
	if err := b.retry(ctx, never, "connect", b.db.PingContext); err != nil {
		b.db.Close()
		return nil, whileOpening(err)
	}
	return bareTables{b}, nil
}

// bareTables implements bodies.Tables. Its Backend has no prepared statements.
type bareTables struct{ b *Backend }

func (t bareTables) Close() error { return t.b.Close() }

// versionTables have a row for each version that may have a body. The uploads come first, because a
// commit moves a version from there to the other.
var versionTables = [...]string{"framedb_uploads WHERE dead < 2", "framedb_chunks"}

func (t bareTables) Inspect(ctx context.Context) (found bodies.Contents, err error) {
	b := t.b
	err = b.withRetries(ctx, "inspect", func(ctx context.Context) error {
		s, err := b.readStamp(ctx)
		found = bodies.Contents{Claim: s.claim}
		if err != nil || s.claim == bodies.Unclaimed || s.claim == bodies.Foreign {
			return err
		}

		if found.HasObjects, err = b.hasRows(ctx, visibleTables.metadata); err != nil {
			return err
		}
		found.HasBodies, err = b.hasRows(ctx, versionTables[:]...)
		return err
	})
	return found, err
}

func (t bareTables) BeginRemoval(ctx context.Context) error {
	_, err := t.b.change(ctx, "UPDATE framedb_bucket SET id = ? WHERE id = ? AND identity = ?", stampRemoving, stampInUse, t.b.bucket.Identity)
	return err
}

// RemoveBodies fails for a body that the store refuses to delete only when no other is left.
func (t bareTables) RemoveBodies(ctx context.Context, store bodies.Store) (int, error) {
	removal := bodyRemoval{b: t.b, store: store, swept: &objects.Swept{}}
	for _, table := range versionTables {
		if removed, err := t.removeBatch(ctx, table, &removal); err != nil || removed > 0 {
			return removed, err
		}
	}
	return 0, removal.cause
}

// removeBatch removes the first bodies of a table that are not stuck, and returns their number.
func (t bareTables) removeBatch(ctx context.Context, table string, removal *bodyRemoval) (int, error) {
	query := "SELECT DISTINCT version FROM " + table + " ORDER BY version LIMIT ? OFFSET ?"
	for skip := 0; ; skip += sweepBodies {
		versions, err := list[any](ctx, t.b, query, sweepBodies, skip)
		if err != nil && !noSuchTable(err) {
			return 0, err
		}
		if len(versions) == 0 {
			return 0, nil
		}

		// An upload that is marked as dead cannot commit, and the sweep's step forgets only those.
		if _, err := t.b.change(ctx, "UPDATE framedb_uploads SET dead = 1 WHERE version "+inList(versions), versions...); err != nil {
			return 0, err
		}

		before := removal.stuck
		err = removal.remove(ctx, versions)
		if removed := len(versions) - (removal.stuck - before); err != nil || removed > 0 {
			return removed, err
		}
	}
}

func (t bareTables) Drop(ctx context.Context) error {
	for _, create := range slices.Concat([]string{createRoom, createCommonTrace}, allTables()) {
		if _, err := t.b.change(ctx, "DROP TABLE IF EXISTS "+tableOf(create)); err != nil {
			return err
		}
	}

	if t.b.embedded == nil {
		t.dropOwnDatabase(ctx)
	}
	return nil
}

// dropOwnDatabase drops an empty database whose name the agent has chosen. The user may lack the
// right to, and an empty database does no harm, so it reports no failure.
func (t bareTables) dropOwnDatabase(ctx context.Context) {
	const query = "SELECT DATABASE(), COUNT(*) FROM information_schema.tables WHERE table_schema = DATABASE()"

	var name string
	var left int
	err := t.b.db.QueryRowContext(ctx, query).Scan(&name, &left)
	if err == nil && left == 0 && strings.HasSuffix(name, "_"+t.b.bucket.Identity) {
		_, err = t.b.db.ExecContext(ctx, "DROP DATABASE "+backquoted(name))
	}
	if err != nil {
		t.b.log.Warn("the empty database of a bucket stays", "error", err)
	}
}
