package sqlstore

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/objects"
)

// Limits of the transactions that concurrent puts share.
const (
	sharedObjects = 64
	sharedBytes   = 1 << 20
	// maxSharedInserts is how many run concurrently. The second hides the latency of a commit;
	// more would make the transactions smaller.
	maxSharedInserts = 2
)

// inserter stores objects under new keys, rows with two plain INSERTs, and lets concurrent
// puts share the transaction. It has no goroutine: one of the waiting puts runs it for all.
// It tries once, and leaves every failure to commit.
type inserter struct {
	// replacing is set if the latest commit found its key in use. Inserts are then not tried,
	// so a series of replacements pays for one failure only.
	replacing atomic.Bool

	mu      sync.Mutex
	waiting []*insertion // guarded by mu; each belongs to a blocked caller
	running int          // guarded by mu
}

// insertion is one object for the inserter.
type insertion struct {
	key  objects.Key
	data []byte
	body *upload // replaces data if it is not nil
	meta *meta
	ttl  time.Duration

	// batch gets one value: the batch that the caller must run, or nil once outcome is set.
	batch   chan []*insertion
	outcome outcome
	began   time.Time
}

func (in *insertion) hasBody() bool { return in.body != nil }

// size returns how many bytes the object adds to a transaction.
func (in *insertion) size() int {
	if in.hasBody() {
		return len(in.body.sums)
	}
	return len(in.data)
}

type outcome int

const (
	notInserted outcome = iota
	inserted
	maybeInserted // the answer to COMMIT was lost
)

// insert stores the object if its key is new.
func (b *Backend) insert(ctx context.Context, in *insertion, cond objects.Condition) outcome {
	if cond.IfPresent || len(cond.IfMatch) > 0 || b.inserts.replacing.Load() || ctx.Err() != nil {
		return notInserted
	}

	in.began = time.Now()
	limit := min(sharedBytes, b.limits.Row)
	if in.size() > limit/4 {
		in.outcome = b.insertAll(ctx, []*insertion{in})
		return in.outcome
	}
	batch := b.inserts.enter(ctx, in)
	if batch != nil {
		b.inserts.leave(batch, b.insertAll(ctx, batch), limit)
	}
	return in.outcome
}

// enter waits until in has an outcome, or returns a batch that the caller must run. Such a
// batch contains in.
func (ins *inserter) enter(ctx context.Context, in *insertion) []*insertion {
	in.batch = make(chan []*insertion, 1)
	ins.mu.Lock()
	if ins.running < maxSharedInserts {
		ins.running++
		ins.mu.Unlock()
		return []*insertion{in}
	}
	ins.waiting = append(ins.waiting, in)
	ins.mu.Unlock()
	select {
	case batch := <-in.batch:
		return batch
	case <-ctx.Done():
	}
	ins.mu.Lock()
	if i := slices.Index(ins.waiting, in); i >= 0 {
		ins.waiting = slices.Delete(ins.waiting, i, i+1)
		in.batch <- nil
	}
	ins.mu.Unlock()
	return <-in.batch
}

// leave reports the outcome of a batch, and hands the next batch to its first caller.
func (ins *inserter) leave(batch []*insertion, result outcome, limit int) {
	for _, in := range batch {
		in.outcome = result
		in.batch <- nil
	}
	ins.mu.Lock()
	defer ins.mu.Unlock()
	n := 0
	for ; n < min(len(ins.waiting), sharedObjects) && ins.waiting[n].size() <= limit; n++ {
		limit -= ins.waiting[n].size()
	}
	if n == 0 {
		ins.running--
		return
	}
	next := slices.Clone(ins.waiting[:n])
	ins.waiting = slices.Delete(ins.waiting, 0, n)
	next[0].batch <- next
}

// insertAll inserts all objects or none. Like a commit, it ignores cancellation.
func (b *Backend) insertAll(ctx context.Context, batch []*insertion) outcome {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTimeout)
	defer cancel()
	now, err := b.now(ctx)
	if err != nil {
		return notInserted
	}
	// The order prevents deadlocks, unless a key is a row in one batch and a body in another. commit then retries.
	slices.SortFunc(batch, func(a, b *insertion) int { return strings.Compare(string(a.key), string(b.key)) })
	for _, in := range batch {
		b.clock.stamp(in.meta, now, in.ttl)
	}
	tx, err := b.db.BeginTx(ctx, nil)
	if err != nil {
		return notInserted
	}
	// Watching a context costs the driver two goroutine switches per statement. The
	// connection's timeouts bound these statements, as they bound COMMIT.
	if err := b.insertAndAccount(context.WithoutCancel(ctx), tx, batch); err != nil {
		tx.Rollback()
		return notInserted
	}
	switch err := tx.Commit(); {
	case err == nil:
		return inserted
	case isUncertain(err) && !isDuplicate(err): // an optimistic TiDB finds duplicates at COMMIT
		return maybeInserted
	}
	return notInserted
}

func (b *Backend) insertAndAccount(ctx context.Context, tx *sql.Tx, batch []*insertion) error {
	if len(batch) == 1 && b.fitsCompound(batch[0]) {
		return b.insertByCompound(ctx, tx, batch[0])
	}

	if err := b.insertObjects(ctx, tx, batch); err != nil {
		return err
	}

	var added int64
	for _, in := range batch {
		added += in.meta.size
	}
	return b.account(ctx, tx, added)
}

// insertObjects fails if one of the keys is in use.
func (b *Backend) insertObjects(ctx context.Context, tx *sql.Tx, batch []*insertion) error {
	metas, rows := valuesOf(batch)
	if err := b.insertInto(ctx, tx, len(rows)/rowColumns, metas, rows); err != nil {
		return err
	}

	// Bodies come last. They lock gaps in data_table, into which another transaction may want to insert.
	for _, in := range batch {
		if !in.hasBody() {
			continue
		}
		if err := b.insertBody(ctx, tx, in); err != nil {
			return err
		}
	}
	return nil
}

// lockForBody takes the body's time while its key is locked, because a rebuild orders a key's records by their times.
func (b *Backend) lockForBody(ctx context.Context, tx *sql.Tx, in *insertion) (*lockedKey, error) {
	locked, err := b.lockKey(ctx, tx, in.key)
	if err != nil {
		return nil, err
	}
	if locked.exists() || locked.damaged {
		return nil, errNotTogether
	}

	b.clock.stamp(in.meta, locked.now, in.ttl)
	return locked, nil
}

func (b *Backend) insertBody(ctx context.Context, tx *sql.Tx, in *insertion) error {
	locked, err := b.lockForBody(ctx, tx, in)
	if err != nil {
		return err
	}
	if err := in.body.attachBody(ctx, tx, in.meta); err != nil {
		return err
	}

	// Any row of data_table stands in the way, so the key needs no statement that looks for one.
	isSet, err := locked.setMeta(ctx, in.meta, 0)
	if err == nil && !isSet {
		return errNotTogether
	}
	return err
}

// valuesOf returns the arguments of insertMetas and insertRows for the objects without a body.
func valuesOf(batch []*insertion) (metas, rows []any) {
	for _, in := range batch {
		if !in.hasBody() {
			metas = append(metas, []byte(in.key), in.meta.version[:], in.meta.expires, in.meta.encode())
			rows = append(rows, string(in.key), in.data)
		}
	}
	return metas, rows
}

func (b *Backend) insertInto(ctx context.Context, tx *sql.Tx, n int, metas, rows []any) (err error) {
	if n == 1 {
		if _, err = tx.StmtContext(ctx, b.stmt.newMeta).ExecContext(ctx, metas...); err == nil {
			_, err = tx.StmtContext(ctx, b.stmt.newRow).ExecContext(ctx, rows...)
		}
		return err
	}

	if err := b.insertMany(ctx, tx, insertMetas, metaColumns, metas); err != nil {
		return err
	}
	return b.insertMany(ctx, tx, insertRows, rowColumns, rows)
}

func insertMetas(n int) string {
	return "INSERT INTO framedb_objects (k, version, expires, meta) VALUES (?, ?, ?, ?)" + strings.Repeat(", (?, ?, ?, ?)", n-1)
}

func insertRows(n int) string {
	return "INSERT INTO data_table (`key`, data) VALUES (?, ?)" + strings.Repeat(", (?, ?)", n-1)
}
