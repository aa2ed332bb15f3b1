package sqlstore

import (
	"context"
	"database/sql"
	"io"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// The methods of this file implement bodies.Checker.

func (c catalog) Entries(ctx context.Context, after objects.Key, limit int) ([]bodies.Entry, error) {
	metas, err := c.b.metaPage(ctx, string(after), limit)
	if err != nil || len(metas) == 0 {
		return nil, err
	}

	// The index also has an object whose metadata was damaged, and has been repaired in place.
	last := metas[len(metas)-1].key
	indexed, err := list[string](ctx, c.b, "SELECT k FROM framedb_damage WHERE k > ? AND k <= ? ORDER BY k", []byte(after), []byte(last))
	if err != nil {
		return nil, err
	}

	entries := make([]bodies.Entry, len(metas))
	for i, m := range metas {
		entries[i] = bodies.Entry{Info: m.info(objects.Key(m.key)), Name: bodies.Name(m.version), HasBody: m.hasBody()}
		if _, found := slices.BinarySearch(indexed, m.key); found {
			entries[i].Damaged = true
		}
	}
	return entries, nil
}

func (c catalog) Verify(ctx context.Context, listed bodies.Entry, progress func(int64)) error {
	for lookups := 1; ; lookups++ {
		if err := c.verifyCurrent(ctx, listed, progress); err != errReplaced || lookups == maxLookups {
			return err
		}
	}
}

// verifyCurrent returns errReplaced if the version that it has found is swept before it is read.
func (c catalog) verifyCurrent(ctx context.Context, listed bodies.Entry, progress func(int64)) error {
	obj, err := c.b.lookUpVersion(ctx, listed.Key, true)
	if err != nil {
		return err
	}
	defer obj.Close()

	if body, isBody := obj.(*bodyObject); isBody {
		body.checking = true
	}

	for err == nil {
		var piece []byte
		piece, err = obj.Next(ctx)
		progress(int64(len(piece)))
	}

	switch {
	case err != io.EOF:
		return err
	case listed.Damaged:
		// If another version was read, the listed one is gone, and this changes nothing.
		return c.b.setFlaw(ctx, listed.Key, version(listed.Name), "")
	}
	return nil
}

// Unknown uses one statement, because a commit moves a version from one table to another. Each body
// has its checksums in framedb_chunks, whether its object is visible or hidden, unless it is damaged.
func (c catalog) Unknown(ctx context.Context, names []bodies.Name) ([]bodies.Name, error) {
	var unknown []bodies.Name
	for batch := range slices.Chunk(names, sweepBodies) {
		versions := versionsOf(batch)
		among := " WHERE version " + inList(versions)
		query := "SELECT version FROM framedb_chunks" + among + " UNION SELECT version FROM framedb_uploads" + among +
			" UNION SELECT version FROM framedb_damage" + among
		known, err := list[string](ctx, c.b, query, slices.Repeat(versions, 3)...)
		if err != nil {
			return nil, err
		}

		for _, name := range batch {
			if !slices.Contains(known, string(name[:])) {
				unknown = append(unknown, name)
			}
		}
	}
	return unknown, nil
}

func (c catalog) Bytes(ctx context.Context) (int64, error) { return c.b.bucketUsage(ctx) }

func (c catalog) Position(ctx context.Context) (p bodies.Position, err error) {
	err = c.b.withRetries(ctx, "check", func(ctx context.Context) error {
		return c.b.db.QueryRowContext(ctx, "SELECT last_key, credit FROM framedb_check WHERE id = 1").Scan(&p.After, &p.Credit)
	})
	return p, err
}

func (c catalog) SavePosition(ctx context.Context, p bodies.Position) error {
	_, err := c.b.change(ctx, "UPDATE framedb_check SET last_key = ?, credit = ? WHERE id = 1", []byte(p.After), p.Credit)
	return err
}

func (c catalog) Recount(ctx context.Context) (bodies.Totals, error) {
	if err := c.b.recountHidden(ctx); err != nil {
		return bodies.Totals{}, err
	}

	return c.b.recount(ctx)
}

// recountHidden does not create the tables of the hidden objects, which would fail on a full disk.
func (b *Backend) recountHidden(ctx context.Context) error {
	var isUnused bool
	err := b.withRetries(ctx, "recount", func(ctx context.Context) error {
		_, err := b.db.ExecContext(ctx, "SELECT 1 FROM "+hiddenTables.metadata+" LIMIT 0")
		if isUnused = noSuchTable(err); isUnused {
			return nil
		}
		return err
	})
	if err != nil || isUnused {
		return err
	}

	hidden, err := b.Hidden(ctx)
	if err != nil {
		return err
	}

	_, err = hidden.(*Backend).recount(ctx)
	return err
}

// recount corrects the bytes of b's key space. Later transactions change the objects and the count
// alike, so the difference in one snapshot stays right until somebody corrects it.
func (b *Backend) recount(ctx context.Context) (totals bodies.Totals, err error) {
	var corrections int64
	err = b.inSnapshot(ctx, "recount", func(ctx context.Context, snapshot querier) (err error) {
		if err := snapshot.QueryRowContext(ctx, "SELECT corrections FROM framedb_check WHERE id = 1").Scan(&corrections); err != nil {
			return err
		}
		totals, err = b.addUp(ctx, snapshot)
		return err
	})
	if err != nil || totals.Correction == 0 {
		return totals, err
	}

	return totals, b.inTx(ctx, b.keepWaiting(ctx), "recount", func(ctx context.Context, tx *sql.Tx, _ bool) error {
		res, err := tx.ExecContext(ctx, "UPDATE framedb_check SET corrections = corrections + 1 WHERE id = 1 AND corrections = ?", corrections)
		if err != nil {
			return err
		}
		if n, err := res.RowsAffected(); err != nil || n == 0 {
			return err // another check, or an earlier attempt, has made a correction since the snapshot
		}

		_, err = tx.StmtContext(ctx, b.stmt.addUsage).ExecContext(ctx, totals.Correction, b.firstSlot())
		return err
	})
}

func (b *Backend) addUp(ctx context.Context, snapshot querier) (totals bodies.Totals, err error) {
	for after := ""; ; {
		metas, _, err := b.selectMeta(ctx, snapshot, "k > ? ORDER BY k LIMIT ?", []any{[]byte(after), tallyPage})
		if err != nil {
			return totals, err
		}

		for _, m := range metas {
			totals.Objects++
			totals.Bytes += m.size
			after = m.key

			if created := time.UnixMilli(m.created); created.After(totals.LastCreated) {
				totals.LastCreated = created
			}
		}
		if len(metas) < tallyPage {
			break
		}
	}

	var counted int64
	const query = "SELECT CAST(COALESCE(SUM(bytes), 0) AS SIGNED) FROM framedb_usage WHERE slot >= ? AND slot < ?"
	err = snapshot.QueryRowContext(ctx, query, b.firstSlot(), b.firstSlot()+usageSlots).Scan(&counted)
	totals.Correction = totals.Bytes - counted
	return totals, err
}
