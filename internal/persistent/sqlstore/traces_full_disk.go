package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// On a full disk, framedb_uploads cannot grow, and deletes must still work. They then leave one common trace, which
// stands for every object. It is the only row of its table, so it always has room. While it exists, each put that has
// lost its COMMIT and finds its key unused gets ErrOutcomeUnknown.
const createCommonTrace = "CREATE TABLE IF NOT EXISTS framedb_common_trace (id TINYINT NOT NULL PRIMARY KEY, touched BIGINT NOT NULL)"

const upsertCommonTrace = "INSERT INTO framedb_common_trace VALUES (1, ?)" +
	" ON DUPLICATE KEY UPDATE touched = GREATEST(touched, VALUES(touched))"

const (
	// commonTraceTTL is how long a process keeps to the common trace after it has found the disk full.
	commonTraceTTL = time.Minute
	// roomPause is the time between the attempts of a delete that waits for room.
	roomPause = 250 * time.Millisecond
)

// fullDisk is what the deletes of this process have learned about the disk.
type fullDisk struct {
	mu           sync.Mutex
	commonUntil  time.Time // guarded by mu
	refusedSince time.Time // zero unless the latest delete was refused; guarded by mu
	lastRefused  time.Time // guarded by mu
}

// mayHaveCommonTrace is false for SQLite and TiDB, which keep room for deletes in other ways.
func (b *Backend) mayHaveCommonTrace() bool {
	return b.embedded == nil && engineOf(b.limits.Engine) != wire.EngineTiDB
}

// prepareCommonTrace fails no Open, because the database may be read-only or already full.
func (b *Backend) prepareCommonTrace(ctx context.Context) {
	if !b.mayHaveCommonTrace() {
		return
	}
	if err := b.createMissing(ctx, createCommonTrace); err != nil {
		b.log.Debug("deletes may fail on a full disk, because a table is missing", "error", err)
	}
}

func (b *Backend) leavesCommonTrace() bool {
	b.fullDisk.mu.Lock()
	defer b.fullDisk.mu.Unlock()
	return time.Now().Before(b.fullDisk.commonUntil)
}

// switchToCommonTrace also deletes the other traces, because the versions of deleted bodies need their room.
// It may fail for want of room in the undo log. The next delete that is refused then tries again.
func (b *Backend) switchToCommonTrace(ctx context.Context) {
	if !b.mayHaveCommonTrace() {
		return
	}

	now, err := list[int64](ctx, b, "SELECT "+b.dialect.now)
	if err == nil {
		_, err = b.change(ctx, upsertCommonTrace, now[0])
	}
	if err != nil {
		b.log.Debug("the common trace could not be written", "error", err)
		return
	}

	b.fullDisk.mu.Lock()
	b.fullDisk.commonUntil = time.Now().Add(commonTraceTTL)
	b.fullDisk.mu.Unlock()

	if err := b.dropTraces(ctx, "touched <= ?", now[0]); err != nil {
		b.log.Debug("the traces could not be deleted", "error", err)
	}
}

// deleteOnFullDisk repeats a delete that the disk refuses. Room comes back when InnoDB has purged the traces and its
// undo log, or the sweep has removed bodies. All deletes share one Config.Patience, so many keys do not wait in turn.
func (b *Backend) deleteOnFullDisk(ctx context.Context, tryDelete func() error) error {
	for {
		err := tryDelete()
		isFull := errors.Is(err, wire.ErrDiskFull) && b.mayHaveCommonTrace()
		refusedFor := b.fullDisk.noteDelete(time.Now(), isFull)
		if !isFull {
			return err
		}

		b.switchToCommonTrace(ctx)
		if refusedFor > b.waitLimit || !retry.Sleep(ctx, roomPause) {
			return err
		}
	}
}

// noteDelete returns for how long all deletes have been refused.
func (d *fullDisk) noteDelete(now time.Time, isRefused bool) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()

	if !isRefused {
		d.refusedSince = time.Time{}
		return 0
	}

	// After a long pause, the disk may have had room meanwhile.
	if d.refusedSince.IsZero() || now.Sub(d.lastRefused) > commonTraceTTL {
		d.refusedSince = now
	}
	d.lastRefused = now
	return now.Sub(d.refusedSince)
}

// hasCommonTrace must follow the look at the other traces, because it is written before those are deleted.
func (b *Backend) hasCommonTrace(ctx context.Context, tx *sql.Tx) (bool, error) {
	if !b.mayHaveCommonTrace() {
		return false, nil
	}

	var traces int
	err := tx.QueryRowContext(ctx, "SELECT COUNT(*) FROM framedb_common_trace"+b.dialect.forUpdate).Scan(&traces)
	if noSuchTable(err) {
		return false, nil
	}
	return traces > 0, err
}

// sweepCommonTrace takes the condition for an old trace, and its argument.
func (b *Backend) sweepCommonTrace(ctx context.Context, old string, age int64) error {
	if !b.mayHaveCommonTrace() {
		return nil
	}

	found, err := list[int](ctx, b, "SELECT id FROM framedb_common_trace WHERE "+old, age)
	if noSuchTable(err) { // the disk may have been full at Open
		b.prepareCommonTrace(ctx)
		return nil
	} else if err != nil || len(found) == 0 {
		return err
	}

	_, err = b.change(ctx, "DELETE FROM framedb_common_trace WHERE "+old, age)
	return err
}
