package sqlstore

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// A damaged page fails each statement that reaches it. In a bucket, the metadata alone says which objects
// exist, so a page of data_table costs only the objects whose bytes it has.

// ErrDamagedPage accompanies ErrCorrupt if the database cannot read one of its own pages.
var ErrDamagedPage = errors.New("for the remedy, see framedb status")

// PageError returns the error for a damaged page.
func PageError(format string, args ...any) error {
	return fmt.Errorf("%w; %w", wire.Errorf(wire.CodeCorrupt, format, args...), ErrDamagedPage)
}

func isDamagedPage(err error) bool {
	if err == nil {
		return false
	}

	_, result := classify(err)
	return errors.Is(result, ErrDamagedPage)
}

// notePage tells the agent of a damaged page. It ignores other errors.
func (b *Backend) notePage(err error) {
	if b.bucket != nil && b.bucket.Pages != nil && isDamagedPage(err) {
		b.bucket.Pages.NoteDamage()
	}
}

// standbyPause is the pause between two attempts that meet a damaged page. The server logs the whole page each time.
const standbyPause = time.Second

func (b *Backend) hasStandbys() bool {
	return b.bucket != nil && b.bucket.Standbys != nil && b.bucket.Standbys.HasStandbys()
}

// awaitsStandby reports whether a call that has failed with err should wait for another of three copies.
func (b *Backend) awaitsStandby(err error) bool {
	return errors.Is(err, ErrDamagedPage) && b.hasStandbys() && b.bucket.Standbys.AwaitsStandby()
}

// blamePage returns an error for a row that is cut off, if other members have the row too. Its object must get no mark then.
func (b *Backend) blamePage(m *meta, r row) error {
	if r.present && !r.padded && m.isCutOff(r.size) && b.hasStandbys() {
		return PageError("the database returns only %d of %d bytes", r.size, m.size)
	}
	return nil
}

// survives reports whether a read can go on without the rows of data_table.
func (b *Backend) survives(err error) bool {
	b.notePage(err)
	return b.bucket != nil && isDamagedPage(err)
}

// lookUpWithoutRow finds a missing object, or one with a body, after the lookup of its row has failed with cause.
func (b *Backend) lookUpWithoutRow(ctx context.Context, key objects.Key, cause error) (lookupResult, error) {
	metas, now, err := b.selectMeta(ctx, b.db, "k = ?", []any{[]byte(key)})
	switch {
	case err != nil:
		return lookupResult{}, cause
	case len(metas) == 0:
		return lookupResult{}, nil
	case metas[0].hasBody(), metas[0].expired(now):
		return lookupResult{meta: metas[0].meta, now: now}, nil
	}
	return lookupResult{}, fmt.Errorf("object %q cannot be read: %w", key, cause)
}

// mustSparePages reports whether a write may reach a damaged page. After such a write, MariaDB refuses
// the whole table until it is restarted.
func (b *Backend) mustSparePages() bool {
	return b.embedded == nil && b.bucket != nil && b.bucket.Pages != nil && b.bucket.Pages.HasDamage()
}

// sparePages refuses to write a key that cannot be read.
func (b *Backend) sparePages(ctx context.Context, key objects.Key) error {
	if !b.mustSparePages() {
		return nil
	}

	// In Exec of a prepared SELECT, the driver waits for column definitions that MariaDB sends only once.
	return b.withRetries(ctx, "look", func(ctx context.Context) error {
		return drain(b.stmt.stat.QueryContext(ctx, []byte(key), string(key)))
	})
}

// valueTable is one of the two tables of a key space.
type valueTable struct {
	name, key, value string
	hasText          bool // the keys are bound as text
	// room is the unused memory for the values of one read. It may be nil.
	room []byte
}

// keep returns a copy of a value.
func (t *valueTable) keep(value []byte) []byte {
	n := len(value)
	if n == 0 || n > len(t.room) {
		return bytes.Clone(value)
	}

	kept := t.room[:n:n]
	t.room = t.room[n:]
	copy(kept, value)
	return kept
}

func (b *Backend) rowTable() valueTable {
	return valueTable{name: b.tables.rows, key: "`key`", value: "data", hasText: true}
}

func (b *Backend) metaTable() valueTable {
	return valueTable{name: b.tables.metadata, key: "k", value: "meta"}
}

// readValues returns the values of those keys that exist and can be read, and the keys that cannot be read.
func (b *Backend) readValues(ctx context.Context, t valueTable, keys []objects.Key) (found map[objects.Key][]byte, damaged []objects.Key, err error) {
	found = make(map[objects.Key][]byte, len(keys))
	for some := range keyLists(keys) {
		if err = b.addValues(ctx, &t, some, found); err != nil {
			break
		}
	}
	if !isDamagedPage(err) {
		return found, nil, err
	}

	for _, key := range keys {
		if err := b.addValues(ctx, &t, []objects.Key{key}, found); isDamagedPage(err) {
			damaged = append(damaged, key)
		} else if err != nil {
			return nil, nil, err
		}
	}
	return found, damaged, nil
}

func (b *Backend) addValues(ctx context.Context, t *valueTable, keys []objects.Key, found map[objects.Key][]byte) error {
	args := keyArguments[[]byte](keys)
	if t.hasText {
		args = keyArguments[string](keys)
	}
	query := fmt.Sprintf("SELECT %s, %s FROM %s WHERE %[1]s %[4]s", t.key, t.value, t.name, inList(args))

	return b.withRetries(ctx, "read", func(ctx context.Context) error {
		rows, err := b.db.QueryContext(ctx, query, args...)
		if err != nil {
			return err
		}
		defer rows.Close()

		for rows.Next() {
			var key string
			var value sql.RawBytes
			if err := rows.Scan(&key, &value); err != nil {
				return err
			}
			found[objects.Key(key)] = t.keep(value)
		}
		return rows.Err()
	})
}

func (c catalog) CheckDatabase(ctx context.Context) error {
	b := c.b
	if b.embedded != nil {
		return b.withRetries(ctx, "check", b.embedded.file.Check)
	}
	if engineOf(b.limits.Engine) == wire.EngineTiDB { // it has no pages
		return nil
	}

	// CHECK TABLE would make MariaDB refuse a damaged table as a whole.
	trees := []string{
		visibleTables.metadata + " FORCE INDEX (by_expiry)", hiddenTables.metadata + " FORCE INDEX (by_expiry)",
		"framedb_uploads FORCE INDEX (by_age)", "framedb_damage FORCE INDEX (by_version)",
	}
	if b.watching.hasIndex.Load() {
		trees = append(trees, b.objectsBySeq())
	}
	for _, create := range append(allTables(), createCommonTrace) {
		trees = append(trees, tableOf(create)+" FORCE INDEX (PRIMARY)")
	}

	for _, tree := range trees {
		err := b.withRetries(ctx, "check", func(ctx context.Context) error { return drain(b.db.QueryContext(ctx, "SELECT 1 FROM "+tree)) })
		if err != nil && !noSuchTable(err) {
			return err
		}
	}
	return nil
}

// drain reads all rows. Unlike a COUNT, they arrive before the connection's timeout however many there are.
func drain(rows *sql.Rows, err error) error {
	if err != nil {
		return err
	}
	defer rows.Close()

	for rows.Next() {
	}
	return rows.Err()
}
