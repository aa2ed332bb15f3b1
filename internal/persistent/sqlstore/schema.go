package sqlstore

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// tables holds the statements that create the tables on a server; sqliteTables has the others.
// data_table is shared with the
// first FrameDB and its clients. Do not add columns to it, because those clients may
// insert rows without naming the columns.
var tables = [...]string{
	"CREATE TABLE IF NOT EXISTS data_table (" +
		"`key` VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL PRIMARY KEY, data LONGBLOB" +
		" /*T! , INDEX by_key (`key`) */)", // only TiDB executes this comment; see selectKeys

	// The metadata of each object. Each Put has a new version; a zero version is never
	// committed. expires is in Unix milliseconds by the server's clock, or 0 for never. meta
	// packs all metadata, including version and expires (see metaformat.go), because separate
	// columns slow down small reads.
	"CREATE TABLE IF NOT EXISTS framedb_objects (" +
		"k VARBINARY(255) NOT NULL PRIMARY KEY, version BINARY(16) NOT NULL, expires BIGINT NOT NULL, meta BLOB NOT NULL," +
		" INDEX by_expiry (expires))",

	// The parts of objects too large for a row. sum is the checksum of data.
	"CREATE TABLE IF NOT EXISTS framedb_chunks (" +
		"version BINARY(16) NOT NULL, n INT UNSIGNED NOT NULL, sum BINARY(16) NOT NULL, data MEDIUMBLOB NOT NULL," +
		" PRIMARY KEY (version, n))",

	// Versions with invisible parts: uploads in progress (dead 0), and versions that wait for
	// the sweep (dead 1). It also has the traces of deletions (dead 2).
	"CREATE TABLE IF NOT EXISTS framedb_uploads (" +
		"version BINARY(16) NOT NULL PRIMARY KEY, dead TINYINT NOT NULL, touched BIGINT NOT NULL," +
		" INDEX by_age (touched))",
}

// byteCollations compare bytewise, except for trailing spaces; see keyOrder.
var byteCollations = [...]string{mayPad, "utf8mb4_0900_bin", "utf8mb4_nopad_bin", "binary"}

// mayPad is the collation that ignores trailing spaces in MySQL, MariaDB and TiDB. The
// exception is a TiDB set up without new_collations_enabled_on_first_bootstrap.
const mayPad = "utf8mb4_bin"

// createTables creates the missing tables and returns data_table's sort order.
func (b *Backend) createTables(ctx context.Context) (o keyOrder, err error) {
	for _, t := range tables {
		if err := b.createMissing(ctx, t); err != nil {
			return o, err
		}
	}
	if b.embedded != nil {
		return bytewise, nil
	}

	var collation sql.NullString
	var ignoresSpaces, pads bool
	query := "SELECT 'a' COLLATE " + mayPad + " = 'a ', 'a\t' COLLATE " + mayPad + " < 'a', " + b.keyCollation()
	err = b.db.QueryRowContext(ctx, query).Scan(&ignoresSpaces, &pads, &collation)
	if err != nil {
		return o, err
	}
	if collation.Valid && !slices.Contains(byteCollations[:], collation.String) {
		return o, wire.Errorf(wire.CodeConflict, "data_table compares keys by %s, which treats different keys as equal: "+
			"ALTER TABLE data_table MODIFY `key` VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL", collation.String)
	}
	switch {
	case collation.String != mayPad || !ignoresSpaces:
		return bytewise, nil
	case pads:
		return padding, nil
	}
	return trimming, nil
}

// keyCollation returns the end of a query for the collation of data_table's keys. MariaDB reads
// information_schema.columns through a temporary file, for which a full disk has no room.
func (b *Backend) keyCollation() string {
	if engineOf(b.limits.Engine) == wire.EngineMariaDB {
		return "COLLATION(MAX(`key`)) FROM data_table WHERE FALSE"
	}
	return "collation_name FROM information_schema.columns" +
		" WHERE table_schema = DATABASE() AND table_name = 'data_table' AND column_name = 'key'"
}

// createMissing runs a CREATE TABLE IF NOT EXISTS, unless the table exists. On Galera, even one that
// changes nothing stops the writes of all nodes, and aborts the table's transactions.
func (b *Backend) createMissing(ctx context.Context, create string) error {
	_, err := b.db.ExecContext(ctx, b.sql("SELECT 1 FROM "+tableOf(create)+" LIMIT 0"))
	if noSuchTable(err) {
		_, err = b.db.ExecContext(ctx, b.sql(b.dialect.create(create)))
	}
	return err
}

const createPrefix = "CREATE TABLE IF NOT EXISTS "

// tableOf returns the table that a CREATE TABLE IF NOT EXISTS names.
func tableOf(create string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(create, createPrefix), " ")
	return name
}

// selectKeys reads keys of data_table without their data. InnoDB keeps large values apart
// from the keys. TiDB does not, and needs the index by_key. Without that index, and on other
// servers, the hint is ignored.
const selectKeys = "SELECT " + byKeyHint + "`key` FROM data_table WHERE "

const byKeyHint = "/*+ USE_INDEX(data_table, by_key) */ "

// joinedTables joins metadata and row by primary key, so one statement reads them consistently.
const joinedTables = " FROM (SELECT 1 AS one) o LEFT JOIN framedb_objects m ON m.k = ? LEFT JOIN data_table d ON d.`key` = ?"

// isPadded tests whether a row's key ends in a space. No object key does, so such a row
// belongs to another program. Use it only in a select list, and compare lengths in a WHERE
// clause: after `key` = 'a', TiDB puts 'a' in place of the column, although it may hold 'a '.
const isPadded = "`key` LIKE '% '"

// rowDigest selects the fields of a row from data_table d, which may lack it.
const rowDigest = "d.`key` IS NOT NULL, COALESCE(d." + isPadded + ", 0), COALESCE(LENGTH(d.data), 0), CRC32(COALESCE(d.data, ''))"

// statements are prepared once for each connection, by database/sql.
type statements struct {
	read                           *sql.Stmt // a row's bytes with its metadata; nothing when there is no row, or in a bucket no metadata
	readAny                        *sql.Stmt // the same; either may be missing
	stat                           *sql.Stmt // metadata and the row's digest; either may be missing
	now                            *sql.Stmt
	chunks                         *sql.Stmt
	place, lock, lockRow, lockData *sql.Stmt
	putRow, dropRow, setMeta       *sql.Stmt
	dropMeta, trace                *sql.Stmt
	newMeta, newRow                *sql.Stmt // fail if the key exists
	begin, touch, finish, retire   *sql.Stmt
	putChunk, putChunks            *sql.Stmt // insert one part and chunkBatch parts, respectively
	addUsage, usage, usageWithMeta *sql.Stmt // nil unless the database is that of a bucket
	announced                      *sql.Stmt // likewise; finds an announcement that is not older than a limit

	// These are compound statements, and nil unless the database is that of a bucket on MariaDB.
	placeAndLock, placeAndLockBoth *sql.Stmt
	wholeRow, wholeBody, wholeDrop *sql.Stmt
}

func (b *Backend) prepareAll(ctx context.Context) (statements, error) {
	var s statements
	type statement struct {
		stmt **sql.Stmt
		text string
	}
	d := b.dialect

	selectData := "SELECT " + d.now + ", m.meta, d.data, d." + isPadded
	read := selectData + " FROM data_table d LEFT JOIN framedb_objects m ON m.k = ? WHERE d.`key` = ?"
	if b.bucket != nil { // it begins with the metadata, so that one statement also finds a body
		read = selectData + " FROM framedb_objects m LEFT JOIN data_table d ON d.`key` = ? WHERE m.k = ?"
	}

	// place locks a key by upserting its row. Locking a missing row would take a gap lock,
	// which causes deadlocks in InnoDB.
	place := "INSERT INTO framedb_objects (k, version, expires, meta) VALUES (?, ?, 0, " + d.noBytes + ")" + d.orUpdate + "k = k"
	lock := "SELECT " + d.now + ", version, expires, meta FROM framedb_objects WHERE k = ?" + d.forUpdate
	setMeta := "UPDATE framedb_objects SET version = ?, expires = ?, meta = ?" + b.clearSeq() + " WHERE k = ?" +
		" AND NOT EXISTS (SELECT 1 FROM data_table WHERE `key` = ? AND LENGTH(`key`) > ?)"
	const dropRow = "DELETE FROM data_table WHERE `key` = ? AND LENGTH(`key`) = ?"
	const dropMeta = "DELETE FROM framedb_objects WHERE k = ?"
	const finish = "DELETE FROM framedb_uploads WHERE version = ? AND dead = 0"
	const addUsage = "UPDATE framedb_usage SET bytes = bytes + ? WHERE slot = ?"

	all := []statement{
		{&s.read, read},
		{&s.readAny, selectData + joinedTables},
		{&s.now, "SELECT " + d.now},
		{&s.stat, "SELECT " + d.now + ", m.meta, " + rowDigest + joinedTables},
		{&s.chunks, "SELECT n, sum, data FROM framedb_chunks WHERE version = ? AND n >= ? AND n < ? ORDER BY n"},
		{&s.place, place},
		{&s.lock, lock},
		{&s.lockRow, "SELECT " + isPadded + ", COALESCE(LENGTH(data), 0), CRC32(COALESCE(data, '')) FROM data_table WHERE `key` = ?" + d.forUpdate},
		{&s.lockData, "SELECT data FROM data_table WHERE `key` = ?" + d.forUpdate},
		{&s.putRow, "INSERT INTO data_table (`key`, data) VALUES (?, ?)" + d.orReplace("data")},
		{&s.dropRow, dropRow},
		{&s.setMeta, setMeta},
		{&s.dropMeta, dropMeta},
		{&s.trace, b.insertTraces(1)},
		{&s.newMeta, insertMetas(1)},
		{&s.newRow, insertRows(1)},
		{&s.begin, b.beginUploads(1)},
		{&s.touch, "UPDATE framedb_uploads SET touched = " + d.now + " WHERE version = ? AND dead = 0"},
		{&s.finish, finish},
		{&s.retire, "INSERT INTO framedb_uploads (version, dead, touched) VALUES (?, 1, ?)" + d.orReplace("dead", "touched")},
		{&s.putChunk, b.putChunks(1)},
		{&s.putChunks, b.putChunks(chunkBatch)},
	}
	if b.bucket != nil {
		const used = "CAST(COALESCE(SUM(bytes), 0) AS SIGNED) FROM framedb_usage WHERE slot < ?"
		all = append(all,
			statement{&s.announced, "SELECT 1 FROM framedb_uploads WHERE version = ? AND dead = 0 AND touched >= " + d.now + " - ?"},
			statement{&s.addUsage, addUsage},
			statement{&s.usage, "SELECT " + used},
			statement{&s.usageWithMeta, "SELECT (SELECT meta FROM framedb_objects WHERE k = ?), " + used})
	}
	if b.bucket != nil && engineOf(b.limits.Engine) == wire.EngineMariaDB {
		lockBoth := "SELECT " + d.now + ", m.version, m.expires, m.meta, " + rowDigest +
			" FROM framedb_objects m LEFT JOIN data_table d ON d.`key` = ? WHERE m.k = ?" + d.forUpdate
		all = append(all,
			statement{&s.placeAndLockBoth, compound(place, lockBoth)},
			statement{&s.wholeDrop, compound(dropRow, dropMeta, b.insertTraces(1), addUsage, failWithoutRow)},
			statement{&s.placeAndLock, compound(place, lock)},
			statement{&s.wholeRow, compound(insertMetas(1), insertRows(1), addUsage, failWithoutRow)},
			statement{&s.wholeBody, compound(finish, failWithoutRow, b.putChunks(1), setMeta, failWithoutRow, addUsage, failWithoutRow)})
	}
	for _, p := range all {
		stmt, err := b.db.PrepareContext(ctx, b.sql(p.text))
		if err != nil {
			s.close()
			return statements{}, err
		}
		*p.stmt = stmt
	}
	return s, nil
}

// chunkBatch is the number of parts per statement, about 1 MiB.
const chunkBatch = 4

func (b *Backend) putChunks(n int) string {
	return "INSERT INTO framedb_chunks (version, n, sum, data) VALUES (?, ?, ?, ?)" + strings.Repeat(", (?, ?, ?, ?)", n-1) +
		b.dialect.orReplace("sum", "data")
}

func (s *statements) close() {
	for _, stmt := range []*sql.Stmt{
		s.read, s.stat, s.now, s.chunks, s.place, s.lock, s.lockRow, s.lockData, s.putRow, s.dropRow, s.setMeta, s.dropMeta,
		s.begin, s.touch, s.finish, s.retire, s.putChunk, s.putChunks, s.newMeta, s.newRow, s.readAny, s.addUsage, s.usage, s.usageWithMeta,
		s.announced, s.trace, s.placeAndLock, s.placeAndLockBoth, s.wholeRow, s.wholeBody, s.wholeDrop,
	} {
		if stmt != nil {
			stmt.Close()
		}
	}
}
