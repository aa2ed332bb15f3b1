package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/clocks"
)

// Sizes of the steps of a sweep.
const (
	expireBatch  = 64   // objects per transaction
	sweepUploads = 1000 // versions per query
	sweepStale   = 5000 // rows of metadata per sweep; the next sweep continues
	pageStale    = maxList
)

// sweepRules says what one sweep may delete.
type sweepRules struct {
	objects.SweepAges
	// trusted is a time that the server's clock was believed to show, in milliseconds. No object that
	// expires later is deleted, so a jump during the sweep is harmless. If it is 0, no upload is given up either.
	trusted int64
}

// rulesOf lets the agent judge the server's clock. A sweep without the agent's limit trusts that clock.
func (b *Backend) rulesOf(ctx context.Context, ages objects.SweepAges) (sweepRules, error) {
	limit := ages.Limit
	if limit == nil {
		return sweepRules{ages, math.MaxInt64}, nil
	}
	if limit.Trusts == nil {
		return sweepRules{ages, 0}, nil
	}

	asked := time.Now()
	now, err := list[int64](ctx, b, "SELECT "+b.dialect.now)
	if err != nil || time.Since(asked) > clocks.MaxLatency || !limit.Trusts(time.UnixMilli(now[0])) {
		return sweepRules{ages, 0}, err
	}
	return sweepRules{ages, now[0]}, nil
}

// Sweep frees all expired objects and invisible versions. If the disk is nearly full (see
// SetRoom), it does not keep replaced versions for their readers. Unless the sweep is quick,
// it then checks part of the metadata for rows that other programs overwrote or deleted.
func (b *Backend) Sweep(ctx context.Context, ages objects.SweepAges) (objects.Swept, error) {
	rules, err := b.rulesOf(ctx, ages)
	if err != nil {
		return objects.Swept{}, err
	}

	sweepVersions := b.sweepUploads
	if b.bucket != nil {
		sweepVersions = b.sweepBucket
	} else if b.isScarce(ctx) {
		rules.Replaced = 0
	}

	var s objects.Swept
	var diskFull error
	for _, step := range []func(context.Context, sweepRules, *objects.Swept) error{
		b.sweepExpired, b.sweepForRoom, b.sweepHidden, sweepVersions, b.sweepTraces, b.sweepStale, b.sweepForeign,
	} {
		if err := step(ctx, rules, &s); errors.Is(err, wire.ErrDiskFull) { // the later steps make room for the next sweep
			diskFull = err
			b.switchToCommonTrace(ctx)
		} else if err != nil {
			return s, err
		}
	}
	return s, diskFull
}

// list collects the first column of a query's rows.
func list[T any](ctx context.Context, b *Backend, query string, args ...any) ([]T, error) {
	var all []T
	err := b.withRetries(ctx, "sweep", func(ctx context.Context) error {
		all = nil
		rows, err := b.db.QueryContext(ctx, b.sql(query), args...)
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			var v T
			if err := rows.Scan(&v); err != nil {
				return err
			}
			all = append(all, v)
		}
		return rows.Err()
	})
	return all, err
}

func (b *Backend) selectExpired() string {
	return "SELECT k FROM framedb_objects WHERE expires > 0 AND expires <= " + b.dialect.now
}

func (b *Backend) sweepExpired(ctx context.Context, rules sweepRules, s *objects.Swept) error {
	if rules.trusted == 0 {
		return nil
	}

	for {
		keys, err := list[string](ctx, b, b.selectExpired()+" AND expires <= ? LIMIT ?", rules.trusted, expireBatch)
		if err != nil || len(keys) == 0 {
			return err
		}

		expired, _, err := b.expire(ctx, keys, rules.trusted)
		s.Expired += expired
		if err != nil || expired == 0 || len(keys) < expireBatch {
			return err
		}
	}
}

// sweepForRoom serves an objects.SweepRoom. It deletes one object at a time, because the clock may be wrong.
func (b *Backend) sweepForRoom(ctx context.Context, rules sweepRules, s *objects.Swept) error {
	if rules.Limit == nil {
		return nil
	}

	for room := rules.Limit.Room; room != nil && room.Freed < room.Bytes; {
		keys, err := list[string](ctx, b, b.selectExpired()+" AND SUBSTR(k, 1, ?) = ? ORDER BY expires LIMIT 1", len(room.Prefix), []byte(room.Prefix))
		if err != nil || len(keys) == 0 {
			return err
		}

		expired, freed, err := b.expire(ctx, keys, math.MaxInt64)
		if err != nil || expired == 0 {
			return err
		}
		s.Expired += expired
		room.Objects += expired
		room.Freed += freed
	}
	return nil
}

// expire deletes those objects that are still expired, also at the time until, and returns their number
// and size. It keeps rows that other programs have overwritten.
func (b *Backend) expire(ctx context.Context, keys []string, until int64) (expired int, freed int64, err error) {
	err = b.inTx(ctx, b.keepWaiting(ctx), "sweep", func(ctx context.Context, tx *sql.Tx, _ bool) error {
		metas, err := b.expireIn(ctx, tx, keys, until)
		expired, freed = len(metas), 0
		for _, m := range metas {
			freed += m.size
		}
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	return expired, freed, nil
}

func (b *Backend) expireIn(ctx context.Context, tx *sql.Tx, keys []string, until int64) ([]listed, error) {
	binary := make([]any, len(keys))
	for i, key := range keys {
		binary[i] = []byte(key)
	}
	metas, now, err := b.selectMeta(ctx, tx, "k "+inList(binary)+b.dialect.forUpdate, binary)
	if err != nil {
		return nil, err
	}
	metas = slices.DeleteFunc(metas, func(m listed) bool { return !m.expired(min(now, until)) })
	return metas, b.dropExpired(ctx, tx, metas, now)
}

// dropExpired deletes up to expireBatch objects whose metadata the transaction has locked.
func (b *Backend) dropExpired(ctx context.Context, tx *sql.Tx, metas []listed, now int64) error {
	if len(metas) == 0 {
		return nil
	}
	rows, err := b.lockRows(ctx, tx, metas)
	if err != nil {
		return err
	}

	var rowKeys []any
	for _, m := range metas {
		// No other program writes into a bucket, so a changed row is damaged. It must not stay as a foreign one.
		if r := rows[m.key]; r.present && (b.bucket != nil || resolve(&m.meta, r, now) == stateAbsent) {
			rowKeys = append(rowKeys, m.key)
		}
	}
	return b.dropAll(ctx, tx, now, metas, rowKeys)
}

// lockRows locks and describes the rows that have exactly the keys of metas.
func (b *Backend) lockRows(ctx context.Context, tx *sql.Tx, metas []listed) (map[string]row, error) {
	keys := keysOf(metas)
	rows, err := tx.QueryContext(ctx, b.sql("SELECT `key`, COALESCE(LENGTH(data), 0), CRC32(COALESCE(data, ''))"+
		" FROM data_table WHERE `key` "+inList(keys)+b.dialect.forUpdate), keys...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	found := map[string]row{}
	for rows.Next() {
		key, r := "", row{present: true}
		if err := rows.Scan(&key, &r.size, &r.crc); err != nil {
			return nil, err
		}
		found[key] = r
	}
	return found, rows.Err()
}

func keysOf(metas []listed) []any {
	keys := make([]any, len(metas))
	for i, m := range metas {
		keys[i] = m.key
	}
	return keys
}

// tidy removes expired or stale metadata and its data, and returns 1 if it did. It keeps
// foreign rows.
func (b *Backend) tidy(ctx context.Context, key objects.Key) (done int, err error) {
	err = b.inTx(ctx, b.keepWaiting(ctx), "sweep", func(ctx context.Context, tx *sql.Tx, _ bool) error {
		h, err := b.lockKey(ctx, tx, key)
		if err != nil {
			return err
		}
		st, err := h.state(ctx)
		if err != nil {
			return err
		}
		done = 1
		switch {
		case st == stateAbsent:
			return h.drop(ctx)
		case st == stateForeign && h.exists():
			if err := h.retireParts(ctx); err != nil {
				return err
			}
		case st == stateForeign: // only the placeholder from hold
			done = 0
		default:
			done = 0
			return nil
		}
		return h.dropMeta(ctx)
	})
	return done, err
}

func (b *Backend) sweepUploads(ctx context.Context, rules sweepRules, s *objects.Swept) error {
	old := b.dialect.now + " - IF(dead = 1, ?, ?) AND dead < 2"
	if rules.trusted == 0 {
		old += " AND dead = 1"
	}
	args := []any{milliseconds(rules.Replaced), milliseconds(rules.Abandoned)}
	for {
		versions, err := list[[]byte](ctx, b, "SELECT version FROM framedb_uploads WHERE touched <= "+old+" ORDER BY touched LIMIT ?",
			append(args, sweepUploads)...)
		if err != nil {
			return err
		}
		for _, v := range versions {
			if err := b.sweepUpload(ctx, v, old, args, s); err != nil {
				return err
			}
		}
		if len(versions) < sweepUploads {
			return nil
		}
	}
}

func milliseconds(d time.Duration) int64 { return max(d, 0).Milliseconds() }

// sweepUpload marks an upload as dead, then deletes its parts. Marking waits for a batch
// in progress, and later batches see the mark and fail.
func (b *Backend) sweepUpload(ctx context.Context, v []byte, old string, args []any, s *objects.Swept) error {
	n, err := b.change(ctx, "UPDATE framedb_uploads SET dead = 1 WHERE version = ? AND touched <= "+old, append([]any{v}, args...)...)
	if err != nil || n == 0 {
		return err
	}
	for {
		n, err := b.change(ctx, "DELETE FROM framedb_chunks WHERE version = ? LIMIT ?", v, b.limits.Batch/b.limits.Chunk)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		s.Chunks += int(n)
	}
	if n, err = b.change(ctx, "DELETE FROM framedb_uploads WHERE version = ? AND dead = 1", v); err != nil {
		return err
	}
	s.Uploads += int(n)
	return nil
}

// change runs an idempotent statement and returns the number of affected rows.
func (b *Backend) change(ctx context.Context, query string, args ...any) (n int64, err error) {
	err = b.withRetries(ctx, "sweep", func(ctx context.Context) error {
		res, err := b.db.ExecContext(ctx, query, args...)
		if err != nil {
			return err
		}
		n, err = res.RowsAffected()
		return err
	})
	return n, err
}

// sweepStale resumes where the previous sweep stopped, and wraps around at the end.
func (b *Backend) sweepStale(ctx context.Context, rules sweepRules, s *objects.Swept) error {
	if rules.Quick {
		return nil
	}
	b.mu.Lock()
	from := b.staleFrom
	b.mu.Unlock()
	for seen := 0; seen < sweepStale; seen += pageStale {
		metas, err := b.metaPage(ctx, from, pageStale)
		if err != nil {
			return err
		}
		if err := b.dropStale(ctx, metas, s); err != nil {
			return err
		}
		if from = ""; len(metas) < pageStale {
			break
		}
		from = metas[len(metas)-1].key
	}
	b.mu.Lock()
	b.staleFrom = from
	b.mu.Unlock()
	return nil
}

// metaPage returns the metadata of the keys after from.
func (b *Backend) metaPage(ctx context.Context, from string, limit int) (metas []listed, err error) {
	err = b.withRetries(ctx, "sweep", func(ctx context.Context) error {
		metas, _, err = b.listMeta(ctx, b.db, span{op: ">", from: from}, limit)
		return err
	})
	return metas, err
}

func (b *Backend) dropStale(ctx context.Context, metas []listed, s *objects.Swept) error {
	if len(metas) == 0 {
		return nil
	}
	keys := keysOf(metas)
	rows, err := list[string](ctx, b, selectKeys+"`key` "+inList(keys), keys...)
	if err != nil {
		return err
	}
	existing := map[string]bool{}
	for _, k := range rows {
		existing[k] = true
	}
	for _, m := range metas {
		if m.damaged {
			b.log.Warn("the metadata of an object is damaged: replace or delete the object", "key", m.key)
			continue
		}
		if existing[m.key] == (m.chunks == 0) {
			continue
		}
		done, err := b.tidy(ctx, objects.Key(m.key))
		if err != nil {
			return err
		}
		s.Stale += done
	}
	return nil
}
