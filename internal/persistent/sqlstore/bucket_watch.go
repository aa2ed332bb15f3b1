package sqlstore

import (
	"context"
	"database/sql"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// A put leaves the column seq empty. A watcher gives the empty rows of its folder the number of the next
// batch, and reads the batches in order. DESIGN.md has the reasons.

const (
	// watchBatch is the number of rows that one transaction numbers.
	watchBatch = 250
	// watchPage bounds the rows of one read. It exceeds a batch, so a read can always end with a whole one.
	watchPage = 2 * watchBatch
	// watchSpan bounds the batches that one read searches, which may all belong to other folders.
	watchSpan = 100
)

// watching is what the watchers of one Backend share.
type watching struct {
	hasIndex atomic.Bool
	// turn admits one transaction at a time. The others would hold connections while they wait for the counter.
	turn        chan struct{}
	epoch, tick int64 // guarded by turn
}

// watchTx is a transaction that has locked the counter of batches.
type watchTx struct {
	b      *Backend
	tx     *sql.Tx
	prefix string
	latest int64 // the counter
	now    int64
}

func (c catalog) WatchFromNow(ctx context.Context, prefix string) (position bodies.WatchPosition, err error) {
	var began int64
	for keys, hasMore := folderSpan(prefix), true; hasMore && err == nil; {
		var rows []sequenced
		err = c.b.inWatchTx(ctx, prefix, func(ctx context.Context, w *watchTx) (err error) {
			if began == 0 {
				began = w.now
			}
			if rows, err = w.unnumbered(ctx, keys); err != nil {
				return err
			}

			// A large folder takes a while. What is put meanwhile gets a later number, and so is reported.
			isNew := func(row sequenced) bool { return began < row.modified && row.modified <= w.now }
			if err := w.number(ctx, slices.DeleteFunc(slices.Clone(rows), isNew)); err != nil {
				return err
			}

			position, err = w.advance(ctx)
			return err
		})

		if hasMore = len(rows) == watchBatch; hasMore {
			keys.op, keys.from = ">", rows[watchBatch-1].key
		}
	}
	return position, err
}

func (c catalog) PutsAfter(ctx context.Context, prefix string, from bodies.WatchPosition) (puts bodies.Puts, err error) {
	if isIdle, err := c.b.isIdle(ctx, prefix, from); isIdle || err != nil {
		return bodies.Puts{Next: from}, err
	}

	err = c.b.inWatchTx(ctx, prefix, func(ctx context.Context, w *watchTx) (err error) {
		puts, err = w.putsAfter(ctx, from)
		return err
	})
	return puts, err
}

// isIdle reports whether the position is valid, and nothing follows it. It locks nothing.
func (b *Backend) isIdle(ctx context.Context, prefix string, at bodies.WatchPosition) (isIdle bool, err error) {
	inFolder, folder := where[[]byte]("k", folderSpan(prefix))
	query := "SELECT " + counterOf + " < ? AND " + counterOf + " >= ?" +
		" AND NOT EXISTS (SELECT 1 FROM " + b.objectsBySeq() + " WHERE seq IS NULL AND " + inFolder + ")"
	args := append([]any{0, at.Batch, at.Epoch, at.Tick}, folder...)

	err = b.withRetries(ctx, "watch", func(ctx context.Context) error {
		if err := b.addSeqIndex(ctx); err != nil {
			return err
		}
		return b.db.QueryRowContext(ctx, query, args...).Scan(&isIdle)
	})
	return isIdle, err
}

// counterOf is the value of one epoch's counter.
const counterOf = "COALESCE((SELECT n FROM framedb_watch WHERE epoch = ?), 0)"

func folderSpan(prefix string) span { return span{">=", prefix, upperBound(prefix)} }

// inWatchTx runs f with retries. f may be repeated after its commit.
func (b *Backend) inWatchTx(ctx context.Context, prefix string, f func(context.Context, *watchTx) error) error {
	select {
	case b.watching.turn <- struct{}{}:
		defer func() { <-b.watching.turn }()
	case <-ctx.Done():
		return contextError(ctx, nil)
	}

	// Numbering makes rows longer. MariaDB aborts if it has no room to roll that back, and then cannot start.
	if b.cannotGrow(ctx) {
		return wire.Errorf(wire.CodeDiskFull, "the database's disk is full, and a watch must write to it: delete objects or free disk space")
	}

	return b.withRetries(ctx, "watch", func(ctx context.Context) error {
		if err := b.addSeqIndex(ctx); err != nil {
			return err
		}
		tx, err := b.db.BeginTx(ctx, &sql.TxOptions{Isolation: b.dialect.readsCommitted})
		if err != nil {
			return err
		}
		defer tx.Rollback()

		w := &watchTx{b: b, tx: tx, prefix: prefix}
		if err := w.lockCounter(ctx); err != nil {
			return err
		}
		if err := f(ctx, w); err != nil {
			return err
		}
		return tx.Commit()
	})
}

func (w *watchTx) lockCounter(ctx context.Context) error {
	d := w.b.dialect
	if _, err := w.tx.ExecContext(ctx, "INSERT INTO framedb_watch VALUES (0, 0)"+d.orUpdate+"n = n"); err != nil {
		return err
	}
	return w.tx.QueryRowContext(ctx, "SELECT "+d.now+", n FROM framedb_watch WHERE epoch = 0"+d.forUpdate).Scan(&w.now, &w.latest)
}

func (w *watchTx) counter(ctx context.Context, epoch int64) (n int64, err error) {
	err = w.tx.QueryRowContext(ctx, "SELECT "+counterOf, epoch).Scan(&n)
	return n, err
}

func (w *watchTx) setCounter(ctx context.Context, epoch, n int64) error {
	_, err := w.tx.ExecContext(ctx, "INSERT INTO framedb_watch VALUES (?, ?)"+w.b.dialect.orReplace("n"), epoch, n)
	return err
}

// advance raises the tick of this Backend's epoch, and returns the position after all batches. If the database has
// lost a tick, a new epoch begins. So the lost tick is never written again, and the positions that name it stay invalid.
func (w *watchTx) advance(ctx context.Context) (bodies.WatchPosition, error) {
	own := &w.b.watching
	stored, err := w.counter(ctx, own.epoch)
	if err != nil {
		return bodies.WatchPosition{}, err
	}
	if own.epoch == 0 || stored != own.tick {
		own.epoch, own.tick = 1+rand.Int64N(math.MaxInt64), 0
	}

	own.tick++
	return bodies.WatchPosition{Epoch: own.epoch, Tick: own.tick, Batch: w.latest + 1}, w.setCounter(ctx, own.epoch, own.tick)
}

func (w *watchTx) putsAfter(ctx context.Context, from bodies.WatchPosition) (puts bodies.Puts, err error) {
	tick, err := w.counter(ctx, from.Epoch)
	if err != nil {
		return puts, err
	}
	if tick < from.Tick {
		from, puts.IsRestart = bodies.WatchPosition{}, true
	}

	fresh, err := w.unnumbered(ctx, folderSpan(w.prefix))
	if err == nil {
		err = w.number(ctx, fresh)
	}
	if err != nil {
		return puts, err
	}

	rows, nextBatch, err := w.readBatches(ctx, from)
	if err != nil {
		return puts, err
	}
	if puts.Next, err = w.advance(ctx); err != nil {
		return puts, err
	}
	puts.Next.Batch = nextBatch
	puts.HasMore = nextBatch <= w.latest || len(fresh) == watchBatch

	for _, row := range rows {
		if !row.expired(w.now) {
			at := puts.Next
			at.Batch, at.After = row.batch.Int64, objects.Key(row.key)
			puts.Puts = append(puts.Puts, bodies.Put{Info: row.info(at.After), Position: at})
		}
	}
	return puts, nil
}

// readBatches returns the folder's rows from a position to the end of a batch, and the number of the next batch.
func (w *watchTx) readBatches(ctx context.Context, from bodies.WatchPosition) (rows []sequenced, next int64, err error) {
	next = min(from.Batch+watchSpan, w.latest+1)
	inFolder, folder := where[[]byte]("k", folderSpan(w.prefix))
	args := append([]any{from.Batch, next, from.Batch, []byte(from.After)}, folder...)

	rows, err = w.selectRows(ctx, "seq >= ? AND seq < ? AND (seq > ? OR k > ?) AND "+inFolder+" ORDER BY seq, k", args, watchPage)
	if len(rows) == watchPage {
		next = rows[watchPage-1].batch.Int64
		rows = slices.DeleteFunc(rows, func(row sequenced) bool { return row.batch.Int64 == next })
	}
	return rows, next, err
}

// unnumbered returns the first keys without a number. With seq in the ORDER BY, MariaDB would sort all of them.
func (w *watchTx) unnumbered(ctx context.Context, keys span) ([]sequenced, error) {
	inSpan, args := where[[]byte]("k", keys)
	return w.selectRows(ctx, "seq IS NULL AND "+inSpan+" ORDER BY k", args, watchBatch)
}

// number makes the rows the next batch.
func (w *watchTx) number(ctx context.Context, rows []sequenced) error {
	if len(rows) == 0 {
		return nil
	}
	w.latest++

	keys := make([]objects.Key, len(rows))
	for i, row := range rows {
		keys[i] = objects.Key(row.key)
	}
	for some := range keyLists(keys) {
		list := keyArguments[[]byte](some)
		if _, err := w.tx.ExecContext(ctx, "UPDATE framedb_objects SET seq = ? WHERE k "+inList(list), append([]any{w.latest}, list...)...); err != nil {
			return err
		}
	}
	return w.setCounter(ctx, 0, w.latest)
}

// sequenced is the metadata of a key, with its column seq.
type sequenced struct {
	key   string
	batch sql.NullInt64
	meta
}

func (w *watchTx) selectRows(ctx context.Context, condition string, args []any, limit int) (found []sequenced, err error) {
	query := "SELECT k, seq, version, expires, meta FROM " + w.b.objectsBySeq() + " WHERE " + condition + " LIMIT ?"
	rows, err := w.tx.QueryContext(ctx, query, append(args, limit)...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	for rows.Next() {
		var row sequenced
		var version, text sql.RawBytes
		var expires int64
		if err := rows.Scan(&row.key, &row.batch, &version, &expires, &text); err != nil {
			return nil, err
		}
		row.meta = metaOfRow(version, expires, text)
		found = append(found, row)
	}
	return found, rows.Err()
}
