package sqlitedb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"testing"

	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// holdTurn begins a transaction that has inserted the key "first".
func (d *database) holdTurn() *sql.Tx {
	d.t.Helper()
	tx, err := d.Begin()
	must(d.t, err)
	_, err = tx.Exec("INSERT INTO t VALUES (?, NULL)", "first")
	must(d.t, err)
	return tx
}

// enqueue returns when f waits for its turn.
func (d *database) enqueue(f func() error) <-chan error {
	d.t.Helper()
	before := d.waiting()

	result := make(chan error, 1)
	go func() { result <- f() }()
	testkit.Eventually(d.t, testkit.Holds(func() bool { return d.waiting() > before }))
	return result
}

func (d *database) inserting(key string) func() error {
	return func() error {
		_, err := d.Exec("INSERT INTO t VALUES (?, NULL)", key)
		return err
	}
}

func TestCommitIsSharedByWaitingTransactions(t *testing.T) {
	d := newDatabase(t, t.TempDir())
	first := d.holdTurn()

	isVisibleEarly := true
	results := []<-chan error{
		d.enqueue(d.inserting("second")),
		d.enqueue(func() error {
			tx, err := d.Begin()
			if err != nil {
				return err
			}
			if _, err := tx.Exec("INSERT INTO t VALUES (?, NULL)", "undone"); err != nil {
				return err
			}
			isVisibleEarly = d.count("1") > 0
			return tx.Rollback()
		}),
		d.enqueue(d.inserting("third")),
	}
	duplicate := d.enqueue(d.inserting("second"))

	must(t, first.Commit())
	if got := d.count("k IN (?, ?, ?)", "first", "second", "third"); got != 3 || d.count("1") != 3 {
		t.Errorf("got %d of the committed rows among %d when the first commit returned, want 3 of 3", got, d.count("1"))
	}

	for _, result := range results {
		must(t, <-result)
	}
	if err := <-duplicate; !errors.Is(err, sqlstore.ErrDuplicate) {
		t.Errorf("got %v for a key that exists, want ErrDuplicate", err)
	}
	if isVisibleEarly {
		t.Error("a reader has seen a row before its batch was synced")
	}
}

func TestBatchThatSQLiteRollsBackFailsEachMember(t *testing.T) {
	d := newDatabase(t, t.TempDir())
	d.exec("PRAGMA max_page_count = 20")
	first := d.holdTurn()

	culprit := d.enqueue(func() error {
		tx, err := d.Begin()
		if err != nil {
			return err
		}
		_, tooLarge := tx.Exec("INSERT INTO t VALUES (?, ?)", "large", make([]byte, 1<<20))
		_, _ = tx.Exec("INSERT INTO t VALUES (?, NULL)", "after the failure")
		return errors.Join(tooLarge, tx.Commit())
	})

	if err := first.Commit(); !errors.Is(err, sqlstore.ErrNotApplied) {
		t.Errorf("got %v for the first member, want ErrNotApplied", err)
	}
	if err := <-culprit; err == nil || errors.Is(err, sqlstore.ErrNotApplied) {
		t.Errorf("got %v for the member that did not fit, want a final error", err)
	}
	if got := d.count("1"); got != 0 {
		t.Errorf("got %d rows, want none", got)
	}
	must(t, d.inserting("later")())
}

func TestCanceledWaiterLeavesTheQueue(t *testing.T) {
	d := newDatabase(t, t.TempDir())
	first := d.holdTurn()

	ctx, cancel := context.WithCancel(t.Context())
	canceled := d.enqueue(func() error {
		_, err := d.ExecContext(ctx, "INSERT INTO t VALUES (?, NULL)", "canceled")
		return err
	})
	cancel()

	if err := <-canceled; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
	must(t, first.Commit())
	if got := d.count("1"); got != 1 {
		t.Errorf("got %d rows, want only the first", got)
	}
}

func TestSnapshotLetsWritersGoOn(t *testing.T) {
	d := newDatabase(t, t.TempDir())
	snapshot, err := d.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
	must(t, err)
	defer snapshot.Rollback()

	for i := range 2 {
		var rows int
		must(t, snapshot.QueryRow("SELECT COUNT(*) FROM t").Scan(&rows))
		if rows != 0 {
			t.Errorf("got %d rows in the snapshot, want none", rows)
		}
		must(t, d.inserting(fmt.Sprint(i))())
	}
}

func TestStringsAndBytesAreOneType(t *testing.T) {
	d := newDatabase(t, t.TempDir())
	d.exec("INSERT INTO t VALUES (?, ?), (?, ?)", "empty", []byte{}, []byte("null"), nil)

	var empty, null []byte
	must(t, d.QueryRow("SELECT (SELECT v FROM t WHERE k = ?), (SELECT v FROM t WHERE k = ?)", []byte("empty"), "null").Scan(&empty, &null))
	if empty == nil || null != nil || d.count("k = ?", "null") != 1 {
		t.Errorf("got %#v for no bytes and %#v for NULL, want an empty slice and nil", empty, null)
	}
}
