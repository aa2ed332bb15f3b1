package sqlstore

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// linkTables are created by a bucket's first scan. framedb_linked_bytes has further columns for some rows of
// framedb_linked. A bucket of data format 7 lacks it.
var linkTables = [...]string{
	"CREATE TABLE IF NOT EXISTS framedb_linked (link BIGINT NOT NULL, k VARBINARY(255) NOT NULL, " +
		"size BIGINT NOT NULL, modified BIGINT NOT NULL, stamp BINARY(16) NOT NULL, PRIMARY KEY (link, k))",
	"CREATE TABLE IF NOT EXISTS framedb_links (link BIGINT NOT NULL PRIMARY KEY, state MEDIUMBLOB NOT NULL)",
	"CREATE TABLE IF NOT EXISTS framedb_linked_bytes (link BIGINT NOT NULL, k VARBINARY(255) NOT NULL, " +
		"changed BIGINT NOT NULL, content VARBINARY(40) NOT NULL, PRIMARY KEY (link, k))",
}

// fileTables have the rows of files.
var fileTables = [...]string{"framedb_linked", "framedb_linked_bytes"}

const (
	// maxStatement leaves room in the smallest packet for one more row and the end of the statement.
	maxStatement = minPacket - 2<<10
	// forgottenTogether is how many rows of a removed link one transaction deletes.
	forgottenTogether = 10_000
)

func (c catalog) Links() bodies.LinkTables { return linkRows(c) }

// linkRows implements bodies.LinkTables.
type linkRows struct{ b *Backend }

func (l linkRows) Prepare(ctx context.Context) error {
	return l.b.withRetries(ctx, "prepare links", func(ctx context.Context) error {
		for _, create := range linkTables {
			if err := l.b.createMissing(ctx, create); err != nil {
				return err
			}
		}
		return nil
	})
}

func (l linkRows) Files(ctx context.Context, link bodies.LinkID, prefix, from string, limit int) ([]bodies.LinkedFile, error) {
	condition, args := where[[]byte]("k", span{">=", max(prefix, from), upperBound(prefix)})
	return l.selectFiles(ctx, link, condition+" ORDER BY k LIMIT ?", append(args, limit))
}

func (l linkRows) SkimFiles(ctx context.Context, link bodies.LinkID, prefix, delimiter, from string, limit int) ([]bodies.LinkedFile, error) {
	if delimiter == "" {
		return l.Files(ctx, link, prefix, from, limit)
	}

	keys, outside, err := l.b.skimAll(ctx, skim{
		table: "framedb_linked", column: "k", link: fmt.Sprint(link),
		prefix: prefix, delimiter: delimiter, after: justBelow(max(prefix, from)), limit: limit,
	})
	if noSuchTable(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}

	found, err := l.FindFiles(ctx, link, outside)
	if err != nil {
		return nil, err
	}
	if len(found) < len(outside) { // as in Skim
		return l.Files(ctx, link, prefix, from, limit)
	}

	byKey := make(map[objects.Key]bodies.LinkedFile, len(found))
	for _, file := range found {
		byKey[file.Key] = file
	}

	files := make([]bodies.LinkedFile, len(keys))
	for i, key := range keys {
		files[i] = byKey[objects.Key(key)]
		files[i].Key = objects.Key(key)
	}
	return files, nil
}

func (l linkRows) FindFiles(ctx context.Context, link bodies.LinkID, keys []objects.Key) (found []bodies.LinkedFile, err error) {
	for batch := range slices.Chunk(keys, maxList) {
		args := keyArguments[[]byte](batch)
		files, err := l.selectFiles(ctx, link, "k "+inList(args), args)
		if err != nil {
			return nil, err
		}
		found = append(found, files...)
	}
	return found, nil
}

func (l linkRows) selectFiles(ctx context.Context, link bodies.LinkID, condition string, args []any) (files []bodies.LinkedFile, err error) {
	hasTables := false
	read := func(rows *sql.Rows) (err error) {
		hasTables = true
		files, err = scanFiles(rows)
		return err
	}
	filter := fmt.Sprintf(" WHERE link = %d AND %s", link, condition)

	const joined = "SELECT k, size, modified, stamp, changed, content FROM framedb_linked LEFT JOIN framedb_linked_bytes USING (link, k)"
	if err := l.query(ctx, joined+filter, args, read); err != nil || hasTables {
		return files, err
	}

	// The links of this bucket were last scanned in data format 7.
	err = l.query(ctx, "SELECT k, size, modified, stamp, NULL, NULL FROM framedb_linked"+filter, args, read)
	return files, err
}

func scanFiles(rows *sql.Rows) (files []bodies.LinkedFile, err error) {
	var key, stamp, content sql.RawBytes
	var changed sql.NullInt64
	var f bodies.LinkedFile

	for rows.Next() {
		if err := rows.Scan(&key, &f.Size, &f.Modified, &stamp, &changed, &content); err != nil {
			return nil, err
		}

		f.Key, f.Changed = objects.Key(key), changed.Int64
		copy(f.Stamp[:], stamp)
		f.Content = decodeContent(&f, content)
		files = append(files, f)
	}
	return files, nil
}

// A value of the column content has a file's Stamp, its Changed and its Content. So it never describes a
// later version, whoever has scanned that.
func appendVersion(b []byte, f *bodies.LinkedFile) []byte {
	return binary.BigEndian.AppendUint64(append(b, f.Stamp[:]...), uint64(f.Changed))
}

func encodeContent(f *bodies.LinkedFile) []byte {
	return append(appendVersion(nil, f), f.Content[:]...)
}

// decodeContent returns the zero checksum if the value is for another version.
func decodeContent(f *bodies.LinkedFile, value []byte) (content objects.Sum) {
	var buffer [24]byte
	if rest, isForFile := bytes.CutPrefix(value, appendVersion(buffer[:0], f)); isForFile {
		copy(content[:], rest)
	}
	return content
}

// query calls read once for each attempt, and not at all if the table does not exist.
func (l linkRows) query(ctx context.Context, query string, args []any, read func(*sql.Rows) error) error {
	return l.b.withRetries(ctx, "list", func(ctx context.Context) error {
		rows, err := l.b.db.QueryContext(ctx, query, args...)
		if noSuchTable(err) {
			return nil
		} else if err != nil {
			return err
		}
		defer rows.Close()

		if err := read(rows); err != nil {
			return err
		}
		return rows.Err()
	})
}

func (l linkRows) PutFiles(ctx context.Context, link bodies.LinkID, files []bodies.LinkedFile) error {
	return l.upsert(ctx, "framedb_linked", []string{"size", "modified", "stamp"}, files, func(row []byte, f *bodies.LinkedFile) []byte {
		row = fmt.Appendf(row, "%d,x'%x',%d,%d,x'", link, string(f.Key), f.Size, f.Modified)
		return append(hex.AppendEncode(row, f.Stamp[:]), '\'')
	})
}

func (l linkRows) PutChanges(ctx context.Context, link bodies.LinkID, files []bodies.LinkedFile) error {
	return l.upsert(ctx, "framedb_linked_bytes", []string{"changed"}, files, func(row []byte, f *bodies.LinkedFile) []byte {
		return fmt.Appendf(row, "%d,x'%x',%d,x''", link, string(f.Key), f.Changed)
	})
}

// PutContents leaves the column changed to the scans, one of which may be running.
func (l linkRows) PutContents(ctx context.Context, link bodies.LinkID, files []bodies.LinkedFile) error {
	return l.upsert(ctx, "framedb_linked_bytes", []string{"content"}, files, func(row []byte, f *bodies.LinkedFile) []byte {
		return fmt.Appendf(row, "%d,x'%x',0,x'%x'", link, string(f.Key), encodeContent(f))
	})
}

// upsert adds a row for each file, or replaces some columns of it. appendValues writes the values into the
// statement, as numbers and hexadecimal digits. Parameters would cost two more round trips, and a packet for each long key.
func (l linkRows) upsert(
	ctx context.Context, table string, replaced []string, files []bodies.LinkedFile, appendValues func([]byte, *bodies.LinkedFile) []byte,
) error {
	if len(files) == 0 {
		return nil
	}
	onConflict := l.b.dialect.orReplace(replaced...)

	statement := make([]byte, 0, minPacket)
	for len(files) > 0 {
		statement = fmt.Appendf(statement[:0], "INSERT INTO %s VALUES ", table)
		for ; len(files) > 0 && len(statement) < maxStatement; files = files[1:] {
			statement = appendValues(append(statement, '('), &files[0])
			statement = append(statement, "),"...)
		}

		if _, err := l.b.change(ctx, string(statement[:len(statement)-1])+onConflict); err != nil {
			return err
		}
	}
	return nil
}

func (l linkRows) DeleteFiles(ctx context.Context, link bodies.LinkID, keys []objects.Key) error {
	for batch := range slices.Chunk(keys, maxList) {
		args := keyArguments[[]byte](batch)
		for _, table := range fileTables {
			if _, err := l.b.change(ctx, fmt.Sprintf("DELETE FROM %s WHERE link = %d AND k %s", table, link, inList(args)), args...); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l linkRows) States(ctx context.Context) (map[bodies.LinkID][]byte, error) {
	states := map[bodies.LinkID][]byte{}

	err := l.query(ctx, "SELECT link, state FROM framedb_links", nil, func(rows *sql.Rows) error {
		for rows.Next() {
			var link bodies.LinkID
			var state []byte
			if err := rows.Scan(&link, &state); err != nil {
				return err
			}
			states[link] = state
		}
		return nil
	})
	return states, err
}

func (l linkRows) SaveState(ctx context.Context, link bodies.LinkID, state []byte) error {
	_, err := l.b.change(ctx, "INSERT INTO framedb_links VALUES (?, ?)"+l.b.dialect.orReplace("state"), int64(link), state)
	return err
}

func (l linkRows) Forget(ctx context.Context, link bodies.LinkID) error {
	if err := l.Prepare(ctx); err != nil { // a bucket of data format 7 has only some of the tables
		return err
	}

	for _, table := range fileTables {
		for {
			deleted, err := l.b.change(ctx, fmt.Sprintf(l.b.dialect.deleteLinked, table), int64(link), forgottenTogether)
			if err != nil {
				return err
			}
			if deleted == 0 {
				break
			}
		}
	}

	_, err := l.b.change(ctx, "DELETE FROM framedb_links WHERE link = ?", int64(link))
	return err
}
