package sqlstore

import (
	"database/sql"
	"fmt"
	"strings"
)

// dialect has the parts of statements that differ between the servers and SQLite. All other SQL in
// this package is valid in both.
type dialect struct {
	// now is the database's clock, in milliseconds since 1970.
	now string
	// forUpdate ends a SELECT that locks its rows.
	forUpdate string
	// insertIgnore begins an INSERT that skips the rows whose keys exist.
	insertIgnore string
	// orUpdate ends an INSERT with the assignments for a key that exists. In those, inserted is the
	// format of the value that a column would have got.
	orUpdate, inserted string
	// orderedJoin reads its left table first.
	orderedJoin string
	// noBytes is the empty value of a binary column.
	noBytes string
	// deleteLinked deletes rows of a link from the table %[1]s. Its arguments are the link and their largest number.
	deleteLinked string
	// bigInt is the type of a number with 64 bits.
	bigInt string
	// withIndex follows a table, and makes a query use the index %s.
	withIndex string
	// readsCommitted lets each statement of a transaction see all earlier commits, and lock no gaps.
	readsCommitted sql.IsolationLevel
	// tables replaces the statements that create the tables, by their names.
	tables map[string]string
}

// serverDialect is that of MariaDB, MySQL and TiDB. The session's zone is UTC.
func serverDialect() *dialect {
	return &dialect{
		now:          "CAST(UNIX_TIMESTAMP(NOW(3)) * 1000 AS SIGNED)",
		forUpdate:    " FOR UPDATE",
		insertIgnore: "INSERT IGNORE",
		orUpdate:     " ON DUPLICATE KEY UPDATE ",
		inserted:     "VALUES(%s)",
		orderedJoin:  "STRAIGHT_JOIN",
		noBytes:      "''",
		deleteLinked: "DELETE FROM %[1]s WHERE link = ? LIMIT ?",

		bigInt:         "BIGINT",
		withIndex:      "FORCE INDEX (%s)",
		readsCommitted: sql.LevelReadCommitted,
	}
}

// sqliteDialect locks no rows, because SQLite runs one transaction at a time.
func sqliteDialect() *dialect {
	return &dialect{
		now:          "CAST(round(unixepoch('subsec') * 1000) AS INTEGER)",
		insertIgnore: "INSERT OR IGNORE",
		orUpdate:     " ON CONFLICT DO UPDATE SET ",
		inserted:     "excluded.%s",
		orderedJoin:  "CROSS JOIN",
		noBytes:      "x''",
		deleteLinked: "DELETE FROM %[1]s WHERE link = ?1 AND k IN (SELECT k FROM %[1]s WHERE link = ?1 LIMIT ?2)",
		tables:       sqliteTables(),

		bigInt:    "INT",
		withIndex: "INDEXED BY %s",
	}
}

// sqliteTables have the columns of the servers' tables, in the same order. They are STRICT, so a TEXT is
// refused where it would never equal the BLOB that a later statement binds. Tables with long values
// have a rowid, which keeps those values out of the tree of their keys.
func sqliteTables() map[string]string {
	tables := map[string]string{}
	add := func(name, definition string) { tables[name] = createPrefix + name + " " + definition }
	index := func(name, column string) {
		tables[name] += fmt.Sprintf("; CREATE INDEX IF NOT EXISTS %[1]s_by_%[2]s ON %[1]s (%[2]s)", name, column)
	}
	const byKey = " STRICT, WITHOUT ROWID"

	add("data_table", "(`key` BLOB NOT NULL PRIMARY KEY, data BLOB) STRICT")
	add("framedb_objects", "(k BLOB PRIMARY KEY, version BLOB NOT NULL, expires INT NOT NULL, meta BLOB NOT NULL)"+byKey)
	add("framedb_chunks", "(version BLOB NOT NULL, n INT NOT NULL, sum BLOB NOT NULL, data BLOB NOT NULL, PRIMARY KEY (version, n)) STRICT")
	add("framedb_uploads", "(version BLOB PRIMARY KEY, dead INT NOT NULL, touched INT NOT NULL)"+byKey)
	add("framedb_usage", "(slot INT PRIMARY KEY, bytes INT NOT NULL)"+byKey)
	add("framedb_damage", "(k BLOB PRIMARY KEY, version BLOB NOT NULL)"+byKey)
	add("framedb_check", "(id INT PRIMARY KEY, last_key BLOB NOT NULL, credit INT NOT NULL, corrections INT NOT NULL)"+byKey)
	add("framedb_bucket", "(id INT PRIMARY KEY, name BLOB NOT NULL, identity BLOB NOT NULL)"+byKey)
	add("framedb_linked", "(link INT, k BLOB, size INT NOT NULL, modified INT NOT NULL, stamp BLOB NOT NULL, PRIMARY KEY (link, k))"+byKey)
	add("framedb_linked_bytes", "(link INT, k BLOB, changed INT NOT NULL, content BLOB NOT NULL, PRIMARY KEY (link, k))"+byKey)
	add("framedb_links", "(link INT NOT NULL PRIMARY KEY, state BLOB NOT NULL) STRICT")
	add("framedb_rebuild", "(id INT PRIMARY KEY)"+byKey)
	add("framedb_watch", "(epoch INT PRIMARY KEY, n INT NOT NULL)"+byKey)

	index("framedb_objects", "expires")
	index("framedb_uploads", "touched")
	index("framedb_damage", "version")
	return tables
}

// create returns the dialect's form of a server's CREATE TABLE.
func (d *dialect) create(serverForm string) string {
	if own, differs := d.tables[tableOf(serverForm)]; differs {
		return own
	}
	if d.tables != nil { // SQLite has no engines
		return serverForm
	}

	// The server's default may be an engine without transactions, which Galera does not copy either.
	return serverForm + " ENGINE=InnoDB"
}

// orReplace ends an INSERT that gives these columns the new values if the key exists.
func (d *dialect) orReplace(columns ...string) string {
	assignments := make([]string, len(columns))
	for i, column := range columns {
		assignments[i] = column + " = " + fmt.Sprintf(d.inserted, column)
	}
	return d.orUpdate + strings.Join(assignments, ", ")
}
