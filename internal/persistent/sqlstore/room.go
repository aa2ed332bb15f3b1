package sqlstore

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Disk describes the file system of a database, in bytes.
type Disk struct {
	Free int64
	// MinFree is what puts must leave free.
	MinFree int64
	// WhyFull, if not empty, says what has filled the disk and what to do, in at most 500 bytes. It ends the
	// error of a refused put.
	WhyFull string
}

// The first row of framedb_room has the bytes that puts may still add as rows and as parts.
// SetRoom writes it, and puts subtract from it. measured and refused are the times of the
// latest SetRoom and of the latest refused put. The table is in memory, so it works on a
// full disk and costs no sync. Without the table or the row, puts are not limited.
// In the row with the id 2, for_rows is the free space of the disk.
const createRoom = "CREATE TABLE IF NOT EXISTS framedb_room (id TINYINT NOT NULL PRIMARY KEY," +
	" for_rows BIGINT NOT NULL, for_parts BIGINT NOT NULL, measured BIGINT NOT NULL, refused BIGINT NOT NULL) ENGINE = MEMORY"

// roomIsCurrent ignores a row that nobody has written for an hour, as after a downgrade.
func (b *Backend) roomIsCurrent() string {
	return "id = 1 AND measured > " + b.dialect.now + " - 3600000"
}

// roomKind is a column of framedb_room. Each table has its own file, and so its own room.
type roomKind string

const (
	roomForRows  roomKind = "for_rows"
	roomForParts roomKind = "for_parts"
)

const (
	// rowOverhead is a generous estimate of the disk space of a row's key and metadata.
	rowOverhead = 1 << 10
	// roomLease is the least that a put subtracts. Later puts of the process use the rest.
	roomLease = 256 << 10
	// unlimitedTTL is how long puts rely on the finding that they are not limited.
	unlimitedTTL = time.Second
	// fileSpare is the free space that InnoDB keeps in a file that grows. It is no room.
	fileSpare = 8 << 20
	// Room is scarce below scarceBelow bytes, and for scarceTTL after a put was refused.
	scarceBelow = 256 << 20
	scarceTTL   = 10 * time.Minute
)

// room is this process's share of framedb_room.
type room struct {
	mu        sync.Mutex
	leased    map[roomKind]int64 // guarded by mu
	unlimited time.Time          // until when; guarded by mu
}

// SetRoom limits what the puts of all clients may add from now on, and returns that limit.
// Call it regularly on the machine of the database. Puts beyond the limit get ErrDiskFull.
// They may also reuse the space of deleted objects, which stays in the tables' files.
// On TiKV it has no effect: there each client asks TiKV for its free space.
func (b *Backend) SetRoom(ctx context.Context, disk Disk) (bytes int64, err error) {
	if b.embedded != nil {
		return b.embedded.setRoom(ctx, b.db, disk)
	}

	b.saveWhyFull(ctx, disk.WhyFull)
	err = b.withRetries(ctx, "set the room", func(ctx context.Context) error {
		const unused = "SELECT CAST(COALESCE(SUM(data_free), 0) AS SIGNED) FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = "
		var inRows, inParts int64
		if err := b.statistics(ctx, "SELECT ("+unused+"'data_table'), ("+unused+"'framedb_chunks')", &inRows, &inParts); err != nil {
			return err
		}
		rows, parts := disk.room(inRows, inParts), disk.room(inParts, inRows)
		bytes = min(rows, parts)
		set := "INSERT INTO framedb_room VALUES (1, ?, ?, " + b.dialect.now + ", 0), (2, ?, 0, " + b.dialect.now + ", 0) ON DUPLICATE KEY UPDATE" +
			" for_rows = VALUES(for_rows), for_parts = VALUES(for_parts), measured = VALUES(measured)"
		_, err := b.db.ExecContext(ctx, set, rows, parts, disk.Free)
		if noSuchTable(err) {
			if _, err = b.db.ExecContext(ctx, createRoom); err == nil {
				_, err = b.db.ExecContext(ctx, set, rows, parts, disk.Free)
			}
		}
		return err
	})
	return bytes, err
}

// cannotGrow reports whether the disk is too full for InnoDB to extend a file, which is far below MinFree.
// It ignores failures of the database, as reserve does.
func (b *Backend) cannotGrow(ctx context.Context) (isFull bool) {
	if b.embedded != nil || b.limits.onTiKV {
		return false
	}

	query := fmt.Sprintf("SELECT for_rows < %d FROM framedb_room WHERE id = 2 AND measured > %s - 60000", fileSpare, b.dialect.now)
	b.db.QueryRowContext(ctx, query).Scan(&isFull)
	return isFull
}

// room returns what may be added to a table, given the unused bytes in its own file and in
// that of the other table. The latter count too, up to half of MinFree. Otherwise deleting
// large objects would make no room for small ones.
func (d Disk) room(own, other int64) int64 {
	own, other = max(own-fileSpare, 0), max(other-fileSpare, 0)
	return own + max(d.Free-d.MinFree+min(other, d.MinFree/2), 0)
}

// reserve subtracts n bytes from the room. It fails early if the bytes that will follow do
// not fit either. It ignores failures of the database, which the put itself will meet.
//
// Errors: ErrDiskFull.
func (b *Backend) reserve(ctx context.Context, kind roomKind, n, following int64) error {
	if b.limits.onTiKV {
		if b.volumes.Take(ctx, b.db, n, following) {
			return nil
		}
		return wire.Errorf(wire.CodeDiskFull, "the database's disk is full, apart from what TiKV needs for deletes: delete objects or enlarge its volumes")
	}
	if b.embedded != nil {
		if b.embedded.takeRoom(n) {
			return nil
		}
		return b.limits.diskFull(b.whyFull(ctx))
	}
	if b.room.take(kind, n, following) {
		return nil
	}

	lease := max(n, roomLease)
	isTaken, err := b.subtractRoom(ctx, kind, lease, lease+following)
	switch {
	case isTaken:
		b.room.add(kind, lease-n)
	case err == nil:
		// This only makes the sweep free space sooner, so its failure does not matter.
		b.db.ExecContext(ctx, "UPDATE framedb_room SET refused = "+b.dialect.now+" WHERE "+b.roomIsCurrent())
		return b.limits.diskFull(b.whyFull(ctx))
	case errors.Is(err, sql.ErrNoRows) || noSuchTable(err):
		b.room.mu.Lock()
		defer b.room.mu.Unlock()
		b.room.unlimited = time.Now().Add(unlimitedTTL)
	}
	return nil
}

// subtractRoom takes n bytes from framedb_room if it has at least the needed bytes.
// It returns sql.ErrNoRows if the table has no current row.
func (b *Backend) subtractRoom(ctx context.Context, kind roomKind, n, needed int64) (isTaken bool, err error) {
	// Parameters would cost a further round trip, to prepare the statement.
	subtract := fmt.Sprintf("UPDATE framedb_room SET %[1]s = %[1]s - %[2]d WHERE %[1]s >= %[3]d AND %[4]s", kind, n, needed, b.roomIsCurrent())

	// The loop repeats only if SetRoom has added room between its two statements.
	for {
		res, err := b.db.ExecContext(ctx, subtract)
		if err != nil {
			return false, err
		}
		if changed, err := res.RowsAffected(); err != nil || changed > 0 {
			return changed > 0, err
		}

		var left int64
		err = b.db.QueryRowContext(ctx, "SELECT "+string(kind)+" FROM framedb_room WHERE "+b.roomIsCurrent()).Scan(&left)
		if err != nil || left < needed {
			return false, err
		}
	}
}

// diskFull returns the error for a put beyond the room that SetRoom has given.
func (l Limits) diskFull(why string) error {
	remedy := cmp.Or(why, "delete objects or free disk space")
	if strings.Contains(l.Engine, "TiDB") {
		remedy = "TiDB's embedded store never frees the space of deleted objects, so enlarge the disk, or move to an instance on MariaDB with framedb object cp"
	}
	return wire.Errorf(wire.CodeDiskFull, "the database's disk is full, apart from the agent's storage_min_free: %s", remedy)
}

// take reports whether n bytes can be written without asking the database.
func (r *room) take(kind roomKind, n, following int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leased[kind] >= n+following {
		r.leased[kind] -= n
		return true
	}
	return time.Now().Before(r.unlimited)
}

func (r *room) add(kind roomKind, n int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leased == nil {
		r.leased = map[roomKind]int64{}
	}
	r.leased[kind] += n
}

// isScarce reports whether puts are being refused, or soon will be.
func (b *Backend) isScarce(ctx context.Context) (scarce bool) {
	if b.limits.onTiKV {
		space, err := b.volumes.Measure(ctx, b.db)
		return err == nil && space.Room() < scarceBelow
	}
	err := b.db.QueryRowContext(ctx, "SELECT LEAST(for_rows, for_parts) < ? OR refused > "+b.dialect.now+" - ? FROM framedb_room WHERE "+b.roomIsCurrent(),
		scarceBelow, scarceTTL.Milliseconds()).Scan(&scarce)
	if err != nil && !noSuchTable(err) && !errors.Is(err, sql.ErrNoRows) {
		b.log.Debug("the room on the disk is unknown", "error", err)
	}
	return scarce
}
