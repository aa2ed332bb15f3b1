package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/listing"
)

// skim reads the keys of one table in order, and seeks past the rest of a folder after its first key. So it
// costs a step in the index for each entry of a listing, however many keys the folders have.
type skim struct {
	table, column string
	// link is the value of the column link, if the table's primary key begins with that. Otherwise it is empty.
	link string
	// filter is a further condition on the rows, which no index serves. It may be empty.
	filter string
	// isText is true for the keys of data_table, which compare by a collation.
	isText bool

	prefix, delimiter string
	after             string
	limit             int
}

// folderEnd follows a folder's name in the bound of the next step. A key that has it there costs a step of its own.
const folderEnd = string(utf8.MaxRune)

// justBelow returns a bound that exactly the binary keys from the given one on exceed.
func justBelow(from string) string {
	if shorter, found := strings.CutSuffix(from, "\x00"); found || from == "" {
		return shorter
	}

	bound := []byte(from)
	bound[len(bound)-1]--
	return string(bound) + "\xff" // UTF-8 has no such byte
}

// skimKeys returns fewer than s.limit keys only if no further one follows.
func (b *Backend) skimKeys(ctx context.Context, q querier, s skim) ([]string, error) {
	switch {
	case b.embedded != nil:
		return b.skimRecursively(ctx, q, s)
	case engineOf(b.limits.Engine) == wire.EngineMariaDB && (!s.isText || b.order == padding):
		return b.skimByRanges(ctx, q, s)
	}
	return b.skimStepwise(ctx, q, s)
}

// step returns the part from FROM on of the query for the first key between two bounds.
func (s skim) step(hint, after, below string) string {
	conditions := s.conditions(after, below)
	if s.link != "" {
		conditions += " AND link = " + s.link
	}
	return " FROM " + s.table + hint + " WHERE " + conditions + " ORDER BY " + s.column + " LIMIT 1"
}

// conditions leaves out the link.
func (s skim) conditions(after, below string) string {
	conditions := []string{s.column + " > " + after}
	if upperBound(s.prefix) != "" {
		conditions = append(conditions, s.column+" < "+below)
	}
	if s.filter != "" {
		conditions = append(conditions, s.filter)
	}
	return strings.Join(conditions, " AND ")
}

// skimRecursively is for SQLite.
func (b *Backend) skimRecursively(ctx context.Context, q querier, s skim) ([]string, error) {
	const folder = "substr(found, 1, ?3 + nullif(instr(substr(found, ?3 + 1), ?4), 0) + length(?4) - 1)"
	const bound = "max(found, coalesce(CAST(" + folder + " || ?5 AS BLOB), found))"

	query := "WITH RECURSIVE steps(found, n) AS (SELECT (SELECT " + s.column + s.step("", "?1", "?2") + "), 1" +
		" UNION ALL SELECT (SELECT " + s.column + s.step("", bound, "?2") + "), n + 1 FROM steps WHERE found IS NOT NULL AND n < ?6)" +
		" SELECT found FROM steps WHERE found IS NOT NULL ORDER BY n"

	bytesOf := func(text string) []byte { return append([]byte{}, text...) } // the driver sends nil as NULL
	args := []any{bytesOf(s.after), bytesOf(upperBound(s.prefix)), len(s.prefix), bytesOf(s.delimiter), bytesOf(folderEnd), s.limit}
	return scanKeys(q.QueryContext(ctx, b.sql(query), args...))
}

// skimByRanges is for MariaDB. A plain subquery would scan from the start for each step, because the server plans it once.
// It computes a range anew ("Range checked for each record") only for the second table of a join, and only if no
// constant gives it a range. So the subquery begins with two rows that mean nothing, and all its bounds depend on the step.
//
// An ORDER BY would sort the whole range. Without one, the rows come in the order of the only index that the server may use.
func (b *Backend) skimByRanges(ctx context.Context, q querier, s skim) ([]string, error) {
	const byKey = " FORCE INDEX (PRIMARY)"
	literal := func(text string) string { return fmt.Sprintf("x'%x'", text) } // parameters would cost a round trip
	perStep := func(constant string) string { return "IF(step > 0, " + constant + ", NULL)" }
	asKey := func(bytes string) string {
		if s.isText {
			return "CONVERT(" + bytes + " USING utf8mb4) COLLATE " + mayPad
		}
		return bytes
	}

	const found = "CAST(found AS BINARY)"
	folder := fmt.Sprintf("LEFT(%[1]s, NULLIF(LOCATE(%[2]s, %[1]s, %[3]d), 0) + %[4]d)",
		found, literal(s.delimiter), len(s.prefix)+1, len(s.delimiter)-1)
	bound := fmt.Sprintf("GREATEST(%[1]s, COALESCE(CONCAT(%[2]s, %[3]s), %[1]s))", found, folder, literal(folderEnd))
	below := literal(upperBound(s.prefix))

	first := s.step(byKey, asKey(literal(s.after)), asKey(below))
	next := " FROM (SELECT 1 UNION ALL SELECT 2) two STRAIGHT_JOIN " + s.table + byKey +
		" WHERE " + s.conditions(asKey(bound), asKey(perStep(below)))
	if s.link != "" { // an equality would be looked up without the key's bounds
		next += " AND link >= " + perStep(s.link) + " AND link <= " + perStep(s.link)
	}

	query := fmt.Sprintf("SET STATEMENT max_recursive_iterations = %[1]d FOR"+
		" WITH RECURSIVE steps(found, step) AS (SELECT (SELECT %[2]s%[3]s), 1"+
		" UNION ALL SELECT (SELECT %[2]s%[4]s LIMIT 1), step + 1 FROM steps WHERE found IS NOT NULL AND step < %[1]d)"+
		" SELECT found FROM steps WHERE found IS NOT NULL ORDER BY step", s.limit, s.column, first, next)
	return scanKeys(q.QueryContext(ctx, b.sql(query)))
}

// skimStepwise is for TiDB and MySQL, on which each step is a round trip.
func (b *Backend) skimStepwise(ctx context.Context, q querier, s skim) (keys []string, err error) {
	selectKey := "SELECT " + s.column
	if s.isText {
		selectKey = "SELECT " + byKeyHint + s.column
	}
	step, err := q.PrepareContext(ctx, b.sql(selectKey+s.step("", "?", "?")))
	if err != nil {
		return nil, err
	}
	defer step.Close()

	for bound := s.after; len(keys) < s.limit; {
		_, args := where[[]byte](s.column, span{">", bound, upperBound(s.prefix)})
		if s.isText {
			_, args = where[string](s.column, span{">", bound, upperBound(s.prefix)})
		}

		if err := step.QueryRowContext(ctx, args...).Scan(&bound); errors.Is(err, sql.ErrNoRows) {
			break
		} else if err != nil {
			return nil, err
		}

		keys = append(keys, bound)
		if folder, isFolder := s.folderOf(bound); isFolder {
			bound = max(bound, folder+folderEnd)
		}
	}
	return keys, nil
}

func (s skim) folderOf(key string) (folder string, isFolder bool) {
	return listing.Entry(objects.ListOptions{Prefix: s.prefix, Delimiter: s.delimiter}, key)
}

// skimAll is like skimKeys outside a snapshot, with retries. It also returns the keys that are in no folder.
func (b *Backend) skimAll(ctx context.Context, s skim) (keys []string, outside []objects.Key, err error) {
	err = b.withRetries(ctx, "list", func(ctx context.Context) (err error) {
		keys, err = b.skimKeys(ctx, b.db, s)
		return err
	})

	for _, key := range keys {
		if _, isFolder := s.folderOf(key); !isFolder {
			outside = append(outside, objects.Key(key))
		}
	}
	return keys, outside, err
}

func scanKeys(rows *sql.Rows, failure error) (keys []string, err error) {
	if failure != nil {
		return nil, failure
	}
	defer rows.Close()

	for rows.Next() {
		var key string
		if err := rows.Scan(&key); err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, rows.Err()
}
