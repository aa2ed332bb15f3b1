package sqlitedb

import (
	"context"
	"database/sql/driver"
	"slices"
	"sync"
)

// maxShared is how many transactions share one commit.
const maxShared = 64

// writer lets transactions take turns on the one connection that writes. Those that follow each other
// without a pause form a batch: each is a savepoint, and the last one commits and syncs for all.
type writer struct {
	file *file

	mu      sync.Mutex
	isTaken bool            // guarded by mu
	waiting []chan struct{} // guarded by mu; the first gets the next turn

	// These belong to the transaction that has the turn.
	session *session
	batch   *batch // nil between two batches
	// isWary is set from a failed batch until the next good one. Nothing is shared meanwhile, so that
	// each failure reaches only the transaction that has caused it.
	isWary bool
}

// batch is a transaction of SQLite.
type batch struct {
	members int
	// hasChanges says that a member has committed. Otherwise the batch needs no sync.
	hasChanges bool

	done chan struct{}
	err  error // set before done is closed
}

// transaction is a member of a batch. It has the turn until its Commit or Rollback.
type transaction struct {
	w *writer
	// fatal is an error after which SQLite may have rolled back the whole batch by itself.
	fatal error
}

// begin waits for the turn.
func (w *writer) begin(ctx context.Context) (*transaction, error) {
	if err := w.awaitTurn(ctx); err != nil {
		return nil, err
	}

	if w.batch == nil {
		if err := w.session.run("BEGIN IMMEDIATE"); err != nil {
			w.passTurn()
			return nil, w.file.explain(err)
		}
		w.batch = &batch{done: make(chan struct{})}
	}
	w.batch.members++

	t := &transaction{w: w}
	t.mustRun("SAVEPOINT member")
	if t.fatal != nil {
		return nil, t.end()
	}
	return t, nil
}

func (w *writer) awaitTurn(ctx context.Context) error {
	w.mu.Lock()
	if !w.isTaken {
		w.isTaken = true
		w.mu.Unlock()
		return nil
	}
	turn := make(chan struct{})
	w.waiting = append(w.waiting, turn)
	w.mu.Unlock()

	select {
	case <-turn:
		return nil
	case <-ctx.Done():
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.Index(w.waiting, turn)
	if i < 0 {
		return nil // the turn came meanwhile, perhaps with a batch that somebody must commit
	}
	w.waiting = slices.Delete(w.waiting, i, i+1)
	return ctx.Err()
}

// handOver gives the turn to the next transaction, if one waits.
func (w *writer) handOver() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.handOverLocked()
}

// passTurn is like handOver, but also gives the turn up if nobody waits.
func (w *writer) passTurn() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isTaken = w.handOverLocked()
}

func (w *writer) handOverLocked() bool {
	if len(w.waiting) == 0 {
		return false
	}

	close(w.waiting[0])
	w.waiting = slices.Delete(w.waiting, 0, 1)
	return true
}

// explain is like file.explain, and notes whether the batch can go on.
func (t *transaction) explain(err error) error {
	if err == nil {
		return nil
	}

	explained := t.w.file.explain(err)
	if t.fatal == nil && !leavesTransaction(err) {
		t.fatal = explained
	}
	return explained
}

// mustRun executes a statement without which the batch cannot go on.
func (t *transaction) mustRun(text string) {
	if t.fatal == nil {
		t.fatal = t.w.file.explain(t.w.session.run(text))
	}
}

func (t *transaction) exec(text string, args []driver.NamedValue) (driver.Result, error) {
	if t.fatal != nil {
		return nil, t.fatal // the statement might commit by itself
	}

	result, err := t.w.session.exec(text, args)
	return result, t.explain(err)
}

func (t *transaction) query(text string, args []driver.NamedValue) (driver.Rows, error) {
	if t.fatal != nil {
		return nil, t.fatal
	}

	found, err := t.w.session.query(text, args)
	if err != nil {
		return nil, t.explain(err)
	}
	return &rows{Rows: found, explain: t.explain}, nil
}

// Commit returns when the batch is synced.
func (t *transaction) Commit() error {
	if err := t.claimSpace(); err != nil {
		t.Rollback()
		return err
	}

	t.mustRun("RELEASE member")
	t.w.batch.hasChanges = true
	t.w.file.noteChange()
	return t.end()
}

// claimSpace fails if the file cannot grow by the pages that the transaction has added.
func (t *transaction) claimSpace() error {
	if t.fatal != nil {
		return t.fatal
	}

	size, err := t.w.session.size()
	if err != nil {
		return t.explain(err)
	}
	return t.w.file.explain(t.w.file.space.grow(size))
}

// Rollback also waits for the batch, and returns its failure: the caller may have decided by what the
// earlier members have written.
func (t *transaction) Rollback() error {
	t.mustRun("ROLLBACK TO member")
	t.mustRun("RELEASE member")
	return t.end()
}

// end gives up the turn, and returns the result of the batch for this member.
func (t *transaction) end() error {
	w := t.w
	b := w.batch

	mayShare := t.fatal == nil && b.hasChanges && !w.isWary && b.members < maxShared
	if mayShare && w.handOver() {
		<-b.done
		return b.err
	}

	own := t.fatal
	switch {
	case own != nil:
		b.err = errBatchFailed(own)
	case b.hasChanges:
		own = w.file.explainCommit(w.session.run("COMMIT"), b.members)
		b.err = own
	}

	if own != nil || !b.hasChanges {
		_ = w.session.run("ROLLBACK") // it fails if SQLite has done that already
	}
	if own != nil {
		// On a full disk, the next batch needs the space at the start of the WAL.
		_ = w.session.run("PRAGMA wal_checkpoint(PASSIVE)")
	}
	w.isWary = own != nil

	w.batch = nil
	close(b.done)
	w.passTurn()
	return own
}
