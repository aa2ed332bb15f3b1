package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/listing"
)

// skim reads the keys of one table in order, and seeks past the rest of a folder after its first key. So it
// costs a step in the index for each entry of a listing, however many keys the folders have.
type skim struct {
	table, column string
	// filter is a further condition on the rows. It may be empty.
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
		return b.skimInLoop(ctx, q, s)
	}
	return b.skimStepwise(ctx, q, s)
}

// step returns the part from FROM on of the query for the first key between two bounds.
func (s skim) step(hint, after, below string) string {
	conditions := []string{s.column + " > " + after}
	if upperBound(s.prefix) != "" {
		conditions = append(conditions, s.column+" < "+below)
	}
	if s.filter != "" {
		conditions = append(conditions, s.filter)
	}
	return " FROM " + s.table + hint + " WHERE " + strings.Join(conditions, " AND ") + " ORDER BY " + s.column + " LIMIT 1"
}

// arguments are those of the statements that take all steps.
func (s skim) arguments() []any {
	bytesOf := func(text string) []byte { return append([]byte{}, text...) } // the driver sends nil as NULL
	return []any{bytesOf(s.after), bytesOf(upperBound(s.prefix)), len(s.prefix), bytesOf(s.delimiter), bytesOf(folderEnd), s.limit}
}

// skimRecursively is for SQLite.
func (b *Backend) skimRecursively(ctx context.Context, q querier, s skim) ([]string, error) {
	const folder = "substr(found, 1, ?3 + nullif(instr(substr(found, ?3 + 1), ?4), 0) + length(?4) - 1)"
	const bound = "max(found, coalesce(CAST(" + folder + " || ?5 AS BLOB), found))"

	query := "WITH RECURSIVE steps(found, n) AS (SELECT (SELECT " + s.column + s.step("", "?1", "?2") + "), 1" +
		" UNION ALL SELECT (SELECT " + s.column + s.step("", bound, "?2") + "), n + 1 FROM steps WHERE found IS NOT NULL AND n < ?6)" +
		" SELECT found FROM steps WHERE found IS NOT NULL ORDER BY n"
	return scanKeys(q.QueryContext(ctx, b.sql(query), s.arguments()...))
}

// skimInLoop is for MariaDB, whose recursive query would scan from the start for each step. The step is a
// SELECT INTO, because a subquery in a SET would lock the rows.
func (b *Backend) skimInLoop(ctx context.Context, q querier, s skim) ([]string, error) {
	boundType := "VARBINARY(2048)"
	if s.isText {
		boundType = "VARCHAR(1024) CHARACTER SET utf8mb4 COLLATE " + mayPad
	}
	const folder = "LEFT(found, NULLIF(LOCATE(delim, found, prefix_length + 1), 0) + LENGTH(delim) - 1)"

	query := "BEGIN NOT ATOMIC" +
		" DECLARE bound " + boundType + " DEFAULT ?; DECLARE below " + boundType + " DEFAULT ?; DECLARE prefix_length INT DEFAULT ?;" +
		" DECLARE delim VARBINARY(255) DEFAULT ?; DECLARE folder_end VARBINARY(4) DEFAULT ?; DECLARE steps INT DEFAULT ?;" +
		" DECLARE found VARBINARY(1024); DECLARE all_found MEDIUMBLOB DEFAULT '';" +
		" BEGIN DECLARE EXIT HANDLER FOR NOT FOUND BEGIN END; WHILE steps > 0 DO" +
		" SELECT " + s.column + " INTO found" + s.step(" FORCE INDEX (PRIMARY)", "bound", "below") + ";" +
		" SET all_found = CONCAT(all_found, found, x'ff'), steps = steps - 1," +
		" bound = GREATEST(found, COALESCE(CONCAT(" + folder + ", folder_end), found));" +
		" END WHILE; END; SELECT all_found; END"

	var joined string
	if err := q.QueryRowContext(ctx, b.sql(query), s.arguments()...).Scan(&joined); err != nil {
		return nil, err
	}
	keys := strings.Split(joined, "\xff")
	return keys[:len(keys)-1], nil
}

// skimStepwise is for TiDB and MySQL, which have no loop outside a stored program. Each step is a round trip.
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
