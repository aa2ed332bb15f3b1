package sqlstore

import (
	"bytes"
	"context"
	"database/sql"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

var errNotTogether = wire.Errorf(wire.CodePrecondition, "these objects cannot be swapped together")

func (c catalog) SwapAll(ctx context.Context, swaps []bodies.SmallSwap) error {
	return SwapAll(ctx, c.b, swaps)
}

// SwapAll is the method of bodies.Swapper, also for an instance that is not a bucket.
func SwapAll(ctx context.Context, b *Backend, swaps []bodies.SmallSwap) error {
	rows, err := b.rowsOfSwaps(ctx, swaps)
	if err != nil || len(rows) == 0 {
		return err
	}

	var size int64
	var withBodies bodyBatch
	for _, row := range rows {
		size += int64(len(row.data)) + rowOverhead
		if row.hasBody() {
			withBodies = append(withBodies, row)
		}
	}
	if size > int64(b.limits.Row) || b.mustSparePages() {
		return errNotTogether
	}

	// The room may have been leased before the disk filled, and MariaDB aborts if it cannot roll a batch back.
	if b.cannotGrow(ctx) {
		return b.limits.diskFull(b.whyFull(ctx))
	}
	if err := b.reserve(ctx, roomForRows, size, 0); err != nil {
		return err
	}

	return b.commitWithBodies(ctx, withBodies, func() error { return b.commitSwaps(ctx, rows) })
}

func (b *Backend) commitSwaps(ctx context.Context, rows []*insertion) error {
	if err := ctx.Err(); err != nil {
		_, err = classify(err)
		return err
	}

	began, waits := time.Now(), b.keepWaiting(ctx)
	ctx, cancel := b.commitContext(ctx)
	defer cancel()

	return b.inTx(ctx, waits, "put", func(ctx context.Context, tx *sql.Tx, uncertain bool) error {
		if uncertain {
			if isDone, err := b.isCommitted(ctx, tx, rows, began); isDone || err != nil {
				return err
			}
		}
		return b.swapRows(ctx, tx, rows)
	})
}

// rowsOfSwaps checks the swaps as a put does. It sorts them, so that all transactions lock keys in the same order.
func (b *Backend) rowsOfSwaps(ctx context.Context, swaps []bodies.SmallSwap) ([]*insertion, error) {
	rows := make([]*insertion, len(swaps))
	for i := range swaps {
		s := &swaps[i]
		needsBody := b.bucket != nil && len(s.Data) > bodies.MaxInline
		if needsBody && s.Old != (bodies.Name{}) {
			return nil, errNotTogether
		}

		m := &meta{version: newVersion(), swap: swapOf(s.SwapOptions), present: s.Present, fixedExpiry: s.Expires}
		rows[i] = &insertion{key: s.Key, data: s.Data, meta: m}
		if _, err := objects.New(describer{row: rows[i]}).Put(ctx, s.Key, bytes.NewReader(s.Data), s.PutOptions); err != nil {
			return nil, err
		}

		switch {
		case needsBody:
			rows[i].data, rows[i].body = nil, &upload{b: b, key: s.Key, buf: s.Data}
		case s.Data == nil:
			rows[i].data = []byte{} // the driver would send NULL
		default:
			m.crc = crc32.ChecksumIEEE(s.Data)
		}
	}

	slices.SortFunc(rows, func(a, b *insertion) int { return strings.Compare(string(a.key), string(b.key)) })
	return rows, nil
}

// describer is a backend whose put stores nothing, and completes the object's metadata.
type describer struct {
	objects.Backend
	row *insertion
}

func (describer) CanWaitForReplicas() bool { return false }

func (d describer) Put(_ context.Context, _ objects.Key, src *objects.Source, opts objects.PutOptions) (objects.Info, error) {
	if _, err := io.Copy(io.Discard, src); err != nil {
		return objects.Info{}, err
	}

	d.row.ttl = opts.TTL
	m := d.row.meta
	m.size, m.sum, m.contentType, m.user = src.Size(), src.Sum(), opts.ContentType, opts.User
	return objects.Info{}, nil
}

// isCommitted reports whether an earlier attempt has stored the rows. One that still has its version proves that.
func (b *Backend) isCommitted(ctx context.Context, tx *sql.Tx, rows []*insertion, began time.Time) (bool, error) {
	current, err := b.lockMetas(ctx, tx, rows)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(rows, func(row *insertion) bool { return current[row.key].version == row.meta.version }) {
		return true, nil
	}

	for _, row := range rows {
		if err := b.checkNotDeleted(ctx, tx, row.key, row.meta, began); err != nil {
			return false, err
		}
	}
	return false, nil
}

// swapRows replaces only plain rows. A body, a damaged object and an expired one need what commit does.
func (b *Backend) swapRows(ctx context.Context, tx *sql.Tx, rows []*insertion) error {
	var now int64
	if err := tx.StmtContext(ctx, b.stmt.now).QueryRowContext(ctx).Scan(&now); err != nil {
		return err
	}

	var fresh, replacing []*insertion
	var added int64
	for _, row := range rows {
		b.clock.stamp(row.meta, now, row.ttl)
		added += row.meta.size
		if row.meta.swap.old == (version{}) {
			fresh = append(fresh, row)
		} else {
			replacing = append(replacing, row)
		}
	}

	former, err := b.lockMetas(ctx, tx, replacing)
	if err != nil {
		return err
	}
	for _, row := range replacing {
		old := former[row.key]
		if old.version != row.meta.swap.old || old.chunks > 0 || old.isKnownDamaged() || old.expired(now) {
			return errNotTogether
		}
		row.meta.created = old.created
		added -= old.size
	}

	if err := b.lockDataRows(ctx, tx, replacing); err != nil {
		return err
	}
	if err := b.replaceRows(ctx, tx, replacing); err != nil {
		return err
	}
	if err := b.insertObjects(ctx, tx, fresh); isDuplicate(err) {
		return errNotTogether
	} else if err != nil {
		return err
	}
	return b.account(ctx, tx, added)
}

func keysOfRows(rows []*insertion) []objects.Key {
	keys := make([]objects.Key, len(rows))
	for i, row := range rows {
		keys[i] = row.key
	}
	return keys
}

// lockMetas returns the present metadata of those keys that have some.
func (b *Backend) lockMetas(ctx context.Context, tx *sql.Tx, rows []*insertion) (map[objects.Key]meta, error) {
	metas := make(map[objects.Key]meta, len(rows))
	for keys := range keyLists(keysOfRows(rows)) {
		err := b.lockKeys(ctx, tx, "SELECT k, version, expires, meta FROM framedb_objects WHERE k ", keyArguments[[]byte](keys), func(locked *sql.Rows) error {
			var key, v, text []byte
			var expires int64
			if err := locked.Scan(&key, &v, &expires, &text); err != nil {
				return err
			}
			metas[objects.Key(key)] = metaOfRow(v, expires, text)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return metas, nil
}

// lockKeys ends a query with a list of keys, locks its rows, and calls scan for each.
func (b *Backend) lockKeys(ctx context.Context, tx *sql.Tx, query string, keys []any, scan func(*sql.Rows) error) error {
	locked, err := tx.QueryContext(ctx, query+inList(keys)+b.dialect.forUpdate, keys...)
	if err != nil {
		return err
	}
	defer locked.Close()

	for locked.Next() {
		if err := scan(locked); err != nil {
			return err
		}
	}
	return locked.Err()
}

// lockDataRows fails unless data_table has exactly these keys. Another program may have deleted a row,
// or have one that the table treats as equal.
func (b *Backend) lockDataRows(ctx context.Context, tx *sql.Tx, rows []*insertion) error {
	isThere := make(map[objects.Key]bool, len(rows))
	for keys := range keyLists(keysOfRows(rows)) {
		err := b.lockKeys(ctx, tx, "SELECT `key` FROM data_table WHERE `key` ", keyArguments[string](keys), func(locked *sql.Rows) error {
			var key objects.Key
			err := locked.Scan(&key)
			isThere[key] = true
			return err
		})
		if err != nil {
			return err
		}
	}

	if slices.ContainsFunc(rows, func(row *insertion) bool { return !isThere[row.key] }) {
		return errNotTogether
	}
	return nil
}

func (b *Backend) replaceRows(ctx context.Context, tx *sql.Tx, rows []*insertion) error {
	metas, data := valuesOf(rows)

	replaceMetas := func(n int) string {
		return insertMetas(n) + b.dialect.orReplace("version", "expires", "meta") + b.clearSeq()
	}
	if err := b.insertMany(ctx, tx, replaceMetas, metaColumns, metas); err != nil {
		return err
	}

	replaceRows := func(n int) string { return insertRows(n) + b.dialect.orReplace("data") }
	return b.insertMany(ctx, tx, replaceRows, rowColumns, data)
}
