package sqlstore

import (
	"context"
	"database/sql"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// createRebuild makes a table without rows. It says that the objects of a database without a stamp
// come from a rebuild that was interrupted.
const createRebuild = "CREATE TABLE IF NOT EXISTS framedb_rebuild (id TINYINT NOT NULL PRIMARY KEY)"

// Rebuilder fills the empty database of a bucket from records. Nobody else can open the database
// before Finish, because it has no stamp. A rebuild that has not finished can be begun again.
type Rebuilder struct{ b *Backend }

// OpenRebuilder connects to the database of cfg.Bucket, and creates its tables.
//
// Errors: those of OpenServer, ErrConflict (the database has a stamp, or objects from elsewhere).
func OpenRebuilder(ctx context.Context, s Server, cfg Config) (*Rebuilder, error) {
	cfg.rebuilding = true
	b, err := OpenServer(ctx, s, cfg)
	if err != nil {
		return nil, err
	}
	return &Rebuilder{b}, nil
}

// beginRebuild takes the place of checkStamp.
func (b *Backend) beginRebuild(ctx context.Context) error {
	found, err := b.readStamp(ctx)
	if err != nil {
		return err
	}
	hasObjects, err := b.hasRows(ctx, visibleTables.rows, visibleTables.metadata)
	if err != nil {
		return err
	}
	_, err = b.db.ExecContext(ctx, "SELECT 1 FROM "+tableOf(createRebuild)+" LIMIT 0")
	if err != nil && !noSuchTable(err) {
		return err
	}

	hasBegun := err == nil
	if found.claim != bodies.Unclaimed || (hasObjects && !hasBegun) {
		return wire.Errorf(wire.CodeConflict, "the database for bucket %s is in use: a rebuild needs an empty one", b.bucket.ID)
	}

	if err := b.createMissing(ctx, createRebuild); err != nil {
		return err
	}
	return b.createBucketTables(ctx)
}

// Close closes the connections.
func (r *Rebuilder) Close() error { return r.b.Close() }

// Add stores the objects of up to objects.MaxPage records. Of several records of a key, the newest
// wins, whichever call brings it.
func (r *Rebuilder) Add(ctx context.Context, records []Record) error {
	var visible, hidden []Record
	for _, record := range records {
		if record.isHidden {
			hidden = append(hidden, record)
		} else {
			visible = append(visible, record)
		}
	}

	if err := r.b.addRecords(ctx, visible); err != nil || len(hidden) == 0 {
		return err
	}

	space, err := r.b.Hidden(ctx)
	if err != nil {
		return err
	}
	return space.(*Backend).addRecords(ctx, hidden)
}

func (b *Backend) addRecords(ctx context.Context, records []Record) error {
	if len(records) == 0 {
		return nil
	}

	newest := map[objects.Key]*Record{}
	for i := range records {
		record := &records[i]
		if other := newest[record.key]; other == nil || record.replaces(&other.meta) {
			newest[record.key] = record
		}
	}
	keys := slices.Collect(maps.Keys(newest))

	return b.inTx(ctx, b.keepWaiting(ctx), "rebuild", func(ctx context.Context, tx *sql.Tx, _ bool) error {
		var stored []listed
		for some := range keyLists(keys) {
			args := keyArguments[[]byte](some)
			found, _, err := b.selectMeta(ctx, tx, "k "+inList(args), args)
			if err != nil {
				return err
			}
			stored = append(stored, found...)
		}

		stays := map[objects.Key]bool{}
		for _, old := range stored {
			key := objects.Key(old.key)
			if !newest[key].replaces(&old.meta) {
				stays[key] = true
			} else if err := b.forgetVersion(ctx, tx, &old); err != nil {
				return err
			}
		}

		var added []*Record
		for key, record := range newest {
			if !stays[key] {
				added = append(added, record)
			}
		}
		return b.insertRecords(ctx, tx, added)
	})
}

// forgetVersion leaves no mark for the sweep, so the body stays as a stray.
func (b *Backend) forgetVersion(ctx context.Context, tx *sql.Tx, old *listed) error {
	if _, err := tx.ExecContext(ctx, "DELETE FROM framedb_chunks WHERE version = ?", old.version[:]); err != nil {
		return err
	}

	_, err := tx.StmtContext(ctx, b.stmt.dropMeta).ExecContext(ctx, []byte(old.key))
	return err
}

func (b *Backend) insertRecords(ctx context.Context, tx *sql.Tx, records []*Record) error {
	var metas, extents []any
	for _, r := range records {
		m := &r.meta
		metas = append(metas, []byte(r.key), m.version[:], m.expires, m.encode())
		for n, sums := range slices.Collect(slices.Chunk(r.sums, extentSums)) {
			extents = append(extents, m.version[:], n, m.extentSum(n, sums), sums)
		}
	}

	if err := b.insertMany(ctx, tx, insertMetas, metaColumns, metas); err != nil {
		return err
	}
	return b.insertMany(ctx, tx, b.putChunks, chunkColumns, extents)
}

// Unknown is like bodies.Checker.Unknown.
func (r *Rebuilder) Unknown(ctx context.Context, names []bodies.Name) ([]bodies.Name, error) {
	return catalog{r.b}.Unknown(ctx, names)
}

// Count sets the bucket's count of bytes, and returns the totals. Call it after the last Add.
func (r *Rebuilder) Count(ctx context.Context) (bodies.Totals, error) {
	return catalog{r.b}.Recount(ctx)
}

// Finish stamps the database, after which it is served.
func (r *Rebuilder) Finish(ctx context.Context) error {
	b := r.b
	insert := b.dialect.insertIgnore + " INTO framedb_bucket VALUES (?, ?, ?)"
	if _, err := b.change(ctx, insert, stampInUse, string(b.bucket.ID), b.bucket.Identity); err != nil {
		return err
	}

	_, err := b.change(ctx, "DROP TABLE IF EXISTS "+tableOf(createRebuild))
	return err
}
