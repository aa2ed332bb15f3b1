package sqlstore

import (
	"context"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/framedb/framedb/client/objects"
)

// walkedRows is how many rows one statement of a walk reads. Their values take at most 25 MiB.
const walkedRows = 200

// tableWalk reads the rows of a table that may have damaged pages. It goes forward until a statement fails.
// It then looks for a position from which it can go on, and first reads backward from there:
//
//	────────────►│damaged│◄──────┤├────────────►
type tableWalk struct {
	b     *Backend
	table valueTable
	// byRowID follows the order in which SQLite stores the rows. Otherwise a position is a key.
	byRowID bool
	// visit may change the map.
	visit func(ctx context.Context, values map[objects.Key][]byte) error

	hasGaps bool
}

// position is a rowid or a key.
type position struct {
	rowID int64
	key   string
}

const lastRune = string(utf8.MaxRune)

func (w *tableWalk) column() string {
	if w.byRowID {
		return "rowid"
	}
	return w.table.key
}

func (w *tableWalk) argument(p position) any {
	switch {
	case w.byRowID:
		return p.rowID
	case w.table.hasText:
		return p.key
	}
	return []byte(p.key)
}

func (w *tableWalk) run(ctx context.Context) error {
	forward := fmt.Sprintf("%[1]s > ? ORDER BY %[1]s", w.column())
	backward := fmt.Sprintf("%[1]s < ? AND %[1]s > ? ORDER BY %[1]s DESC", w.column())

	for from := (position{}); ; {
		last, err := w.scan(ctx, forward, from)
		if !isDamagedPage(err) {
			return err
		}
		w.hasGaps = true

		beyond, isFound := w.findBeyond(ctx, forward, last)
		above := position{beyond.rowID + 1, beyond.key + "\x01"}
		if w.table.hasText { // the server pads keys with spaces
			above.key = beyond.key + " !"
		}
		if _, err := w.scan(ctx, backward, above, w.argument(last)); err != nil && !isDamagedPage(err) {
			return err
		}

		if !isFound {
			return nil
		}
		from = beyond
	}
}

// scan visits rows until there is no more, or one cannot be read. It returns the last position. The first
// argument of the condition is the position so far.
func (w *tableWalk) scan(ctx context.Context, condition string, at position, more ...any) (position, error) {
	for limit := walkedRows; ; {
		values, last, failure := w.read(ctx, condition, slices.Concat([]any{w.argument(at)}, more, []any{limit}))
		count := len(values)
		if count > 0 {
			at = last
			if err := w.visit(ctx, values); err != nil {
				return at, err
			}
		}

		switch {
		case failure == nil && count < limit:
			return at, nil
		case failure == nil:
			limit = min(2*limit, walkedRows)
		case limit == 1 || !isDamagedPage(failure):
			return at, failure
		default:
			limit = 1 // MariaDB drops the rows that it has read ahead
		}
	}
}

// read also returns the rows that have arrived before an error.
func (w *tableWalk) read(ctx context.Context, condition string, args []any) (values map[objects.Key][]byte, last position, err error) {
	t := w.table
	rowID := "0"
	if w.byRowID {
		rowID = "rowid"
	}

	rows, err := w.b.db.QueryContext(ctx, fmt.Sprintf("SELECT %s, %s, %s FROM %s WHERE %s LIMIT ?", rowID, t.key, t.value, t.name, condition), args...)
	if err != nil {
		return nil, last, err
	}
	defer rows.Close()

	values = map[objects.Key][]byte{}
	for rows.Next() {
		var value []byte
		if err := rows.Scan(&last.rowID, &last.key, &value); err != nil {
			return nil, last, err
		}
		values[objects.Key(last.key)] = value
	}
	return values, last, rows.Err()
}

// findBeyond returns a position close after last, whose next row can be read. If there is none, it returns
// one after all rows.
func (w *tableWalk) findBeyond(ctx context.Context, forward string, last position) (_ position, isFound bool) {
	works := func(p position) bool {
		_, _, err := w.read(ctx, forward, []any{w.argument(p), 1})
		return err == nil
	}

	if w.byRowID {
		const maxStep = 1 << 60
		for step := int64(1); step < maxStep; step *= 2 {
			if p := (position{rowID: last.rowID + step}); works(p) {
				return p, true
			}
		}
		return position{rowID: maxStep}, false
	}

	// The damage ends within the longest prefix whose end works.
	for n := len(last.key); n >= 0; n-- {
		prefix, rest := last.key[:n], last.key[n:]
		if !utf8.ValidString(prefix) || prefix+lastRune <= last.key || !works(position{key: prefix + lastRune}) {
			continue
		}

		for next := '!'; next <= '~'; next++ {
			if p := (position{key: prefix + string(next)}); string(next) > rest && works(p) {
				return p, true
			}
		}
		return position{key: prefix + lastRune}, true
	}
	return position{key: lastRune}, false
}
