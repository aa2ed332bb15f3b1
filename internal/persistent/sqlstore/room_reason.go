package sqlstore

import "context"

// framedb_room_reason has one row with Disk.WhyFull, for the clients that the room refuses. It is a table
// of its own, because stored databases have framedb_room without such a column. It exists only once a disk
// has been nearly full.
const createRoomReason = "CREATE TABLE IF NOT EXISTS framedb_room_reason (id TINYINT NOT NULL PRIMARY KEY," +
	" reason VARCHAR(500) NOT NULL, measured BIGINT NOT NULL) ENGINE = MEMORY"

// saveWhyFull ignores errors, because a refusal without its reason is still right.
func (b *Backend) saveWhyFull(ctx context.Context, why string) {
	if why == "" {
		return
	}

	save := "REPLACE INTO framedb_room_reason VALUES (1, ?, " + b.dialect.now + ")"
	if _, err := b.db.ExecContext(ctx, save, why); noSuchTable(err) {
		b.db.ExecContext(ctx, createRoomReason)
		b.db.ExecContext(ctx, save, why)
	}
}

// whyFull returns what SetRoom has been told in the last seconds, or "".
func (b *Backend) whyFull(ctx context.Context) (why string) {
	if e := b.embedded; e != nil {
		e.mu.Lock()
		defer e.mu.Unlock()
		return e.whyFull
	}

	b.db.QueryRowContext(ctx, "SELECT reason FROM framedb_room_reason WHERE measured > "+b.dialect.now+" - 10000").Scan(&why)
	return why
}
