package sqlstore

import (
	"context"
	"database/sql"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/storage/bodies"
)

// linkTables are created by a bucket's first scan.
var linkTables = [...]string{
	"CREATE TABLE IF NOT EXISTS framedb_linked (link BIGINT NOT NULL, k VARBINARY(255) NOT NULL, " +
		"size BIGINT NOT NULL, modified BIGINT NOT NULL, stamp BINARY(16) NOT NULL, PRIMARY KEY (link, k))",
	"CREATE TABLE IF NOT EXISTS framedb_links (link BIGINT NOT NULL PRIMARY KEY, state MEDIUMBLOB NOT NULL)",
}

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
	query := fmt.Sprintf("SELECT k, size, modified, stamp FROM framedb_linked WHERE link = %d AND %s", link, condition)

	err = l.query(ctx, query, args, func(rows *sql.Rows) error {
		files = nil
		var key, stamp sql.RawBytes
		var f bodies.LinkedFile

		for rows.Next() {
			if err := rows.Scan(&key, &f.Size, &f.Modified, &stamp); err != nil {
				return err
			}
			f.Key = objects.Key(key)
			copy(f.Stamp[:], stamp)
			files = append(files, f)
		}
		return nil
	})
	return files, err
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

// PutFiles writes its values into the statements, as numbers and hexadecimal digits. Parameters
// would cost two more round trips, and a packet for each long key.
func (l linkRows) PutFiles(ctx context.Context, link bodies.LinkID, files []bodies.LinkedFile) error {
	onConflict := l.b.dialect.orReplace("size", "modified", "stamp")

	statement := make([]byte, 0, minPacket)
	for len(files) > 0 {
		statement = append(statement[:0], "INSERT INTO framedb_linked VALUES "...)
		for ; len(files) > 0 && len(statement) < maxStatement; files = files[1:] {
			f := &files[0]
			statement = fmt.Appendf(statement, "(%d,x'%x',%d,%d,x'", link, string(f.Key), f.Size, f.Modified)
			statement = append(hex.AppendEncode(statement, f.Stamp[:]), "'),"...)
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
		if _, err := l.b.change(ctx, fmt.Sprintf("DELETE FROM framedb_linked WHERE link = %d AND k %s", link, inList(args)), args...); err != nil {
			return err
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
	for {
		deleted, err := l.b.change(ctx, l.b.dialect.deleteLinked, int64(link), forgottenTogether)
		if err != nil {
			return err
		}
		if deleted == 0 {
			break
		}
	}

	_, err := l.b.change(ctx, "DELETE FROM framedb_links WHERE link = ?", int64(link))
	return err
}
