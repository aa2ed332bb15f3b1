package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/listing"
)

// List returns the objects in the order of their keys. The cursor is the last key or folder
// that was returned or skipped.
func (b *Backend) List(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	if opts.Delimiter != "" {
		return listing.Walk(ctx, opts, func(ctx context.Context, after string, limit int) (objects.Page, error) {
			return b.page(ctx, opts.Prefix, after, limit)
		})
	}
	page, err := b.page(ctx, opts.Prefix, listing.Start(opts), opts.Limit)
	page = listing.Group(page, opts)

	b.prefetch(ctx, page.Objects)
	return page, err
}

// ListSorted implements objects.Sorter.
func (b *Backend) ListSorted(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	page, err := listing.Walk(ctx, opts, func(ctx context.Context, after string, limit int) (objects.Page, error) {
		page, err := b.page(ctx, opts.Prefix, after, limit)
		if err != nil {
			return page, err
		}
		if n := len(page.Objects); n > 0 && page.Next != "" && page.Objects[n-1].IsFrame() {
			page.Next, err = b.skipFrames(ctx, page.Next)
		}
		page.Objects = slices.DeleteFunc(page.Objects, func(o objects.Info) bool { return o.Key.Validate() != nil })
		return page, err
	})

	b.prefetch(ctx, page.Objects)
	return page, err
}

// skipFrames returns the key after which a listing continues at a frame that the first
// FrameDB stored. It seeks past all frames of the source, unless objects have keys among them.
func (b *Backend) skipFrames(ctx context.Context, after string) (string, error) {
	frame, _, ok := wire.ParseDataKey(after)
	if !ok {
		return after, nil
	}
	end := listing.End(frame.Prefix + "__9")
	between, err := list[string](ctx, b, "SELECT k FROM framedb_objects WHERE k > ? AND k <= ? LIMIT 1", []byte(after), []byte(end))
	if err != nil || len(between) > 0 {
		return after, err
	}
	return max(after, end), nil
}

// span is a range of keys for a query.
type span struct {
	op, from string
	below    string // "" for no upper bound
}

// where returns the SQL condition on a column, and its arguments as values of type T.
func where[T string | []byte](column string, s span) (string, []any) {
	if s.below == "" {
		return column + " " + s.op + " ?", []any{T(s.from)}
	}
	return column + " " + s.op + " ? AND " + column + " < ?", []any{T(s.from), T(s.below)}
}

// page merges two sorted ranges: the keys of data_table and those of the metadata. It reads them in one
// snapshot, because a put can add or remove an object's row. It implements listing.Fetch.
func (b *Backend) page(ctx context.Context, prefix, after string, limit int) (objects.Page, error) {
	rowSpan, metaSpan := span{">=", b.order.lowerBound(prefix), upperBound(prefix)}, span{">=", prefix, upperBound(prefix)}
	if after != "" {
		rowSpan.op, rowSpan.from = ">", after
		metaSpan.op, metaSpan.from = b.order.objectsAfter(after)
	}
	var page objects.Page
	err := b.inSnapshot(ctx, "list", func(ctx context.Context, snapshot querier) error {
		rows, err := b.listRows(ctx, snapshot, rowSpan, limit)
		lacksRows := b.survives(err)
		if err != nil && !lacksRows {
			return err
		}
		metas, now, err := b.listMeta(ctx, snapshot, metaSpan, limit)
		if err != nil {
			return err
		}
		if lacksRows {
			rows = rowsOf(metas)
		}
		m := merge{order: b.order, prefix: prefix, last: after, limit: limit, now: now}
		m.run(rows, metas)
		page = m.page
		return b.sizeForeign(ctx, snapshot, page.Objects)
	})
	return page, err
}

// invalidCharacters is the error of MariaDB for bytes that it cannot compare with a column of text.
const invalidCharacters = 1300

func (b *Backend) listRows(ctx context.Context, q querier, s span, limit int) ([]string, error) {
	condition, args := where[string]("`key`", s)
	rows, err := q.QueryContext(ctx, b.sql(selectKeys+condition+" ORDER BY `key` LIMIT ?"), append(args, limit)...)
	if errors.Is(err, &mysql.MySQLError{Number: invalidCharacters}) {
		return nil, wire.InField("cursor", wire.Errorf(wire.CodeInvalidArgument, "it is not UTF-8: give the cursor of the previous page"))
	}
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var keys []string
	for rows.Next() {
		var k string
		if err := rows.Scan(&k); err != nil {
			return nil, err
		}
		keys = append(keys, k)
	}
	return keys, rows.Err()
}

// listed is the metadata of one key.
type listed struct {
	key string
	meta
}

func (b *Backend) listMeta(ctx context.Context, q querier, s span, limit int) (metas []listed, now int64, err error) {
	condition, args := where[[]byte]("k", s)
	return b.selectMeta(ctx, q, condition+" ORDER BY k LIMIT ?", append(args, limit))
}

// querier is a database or a transaction.
type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// selectMeta returns the metadata that meets a condition, and the server's time.
func (b *Backend) selectMeta(ctx context.Context, q querier, condition string, args []any) (metas []listed, now int64, err error) {
	rows, err := q.QueryContext(ctx, b.sql("SELECT "+b.dialect.now+", k, version, expires, meta FROM framedb_objects WHERE "+condition), args...)
	if err != nil {
		return nil, 0, err
	}
	defer rows.Close()
	for rows.Next() {
		var l listed
		var v, text sql.RawBytes
		var expires int64
		if err := rows.Scan(&now, &l.key, &v, &expires, &text); err != nil {
			return nil, 0, err
		}
		l.meta = metaOfRow(v, expires, text)
		metas = append(metas, l)
	}
	return metas, now, rows.Err()
}

// merge combines the sorted row keys and metadata into a page. It stops at the end of
// either list if the query's limit may have truncated that list.
type merge struct {
	order  keyOrder
	prefix string
	last   string // the last key returned or skipped
	limit  int
	now    int64
	page   objects.Page
}

func (m *merge) run(rows []string, metas []listed) {
	moreRows, moreMetas := len(rows) == m.limit, len(metas) == m.limit
	for len(rows) > 0 || len(metas) > 0 {
		if len(m.page.Objects) == m.limit ||
			len(rows) == 0 && moreRows || len(metas) == 0 && moreMetas {
			m.page.Next = m.last
			return
		}
		var key string
		var row bool
		var meta *listed
		switch {
		case len(metas) == 0 || len(rows) > 0 && m.order.compare(rows[0], metas[0].key) < 0:
			row, key = true, rows[0]
		case len(rows) == 0 || rows[0] != metas[0].key:
			meta, key = &metas[0], metas[0].key
		default:
			row, meta, key = true, &metas[0], rows[0]
		}
		if key > m.prefix && !strings.HasPrefix(key, m.prefix) {
			return
		}
		if row {
			rows = rows[1:]
		}
		if meta != nil {
			metas = metas[1:]
		}
		if strings.HasPrefix(key, m.prefix) { // with a padding collation, the prefix "a " also selects the row "a"
			m.add(key, row, meta)
		}
		m.last = key
	}
	if moreRows || moreMetas {
		m.page.Next = m.last
	}
}

// add appends the key's object to the page. It follows the rules of resolve, but trusts a
// row's metadata, because verifying the metadata would read every row.
func (m *merge) add(key string, row bool, l *listed) {
	inRow := l != nil && l.chunks == 0
	switch {
	case row && inRow, !row && l != nil && (!inRow || l.damaged), !row && padded(m.last, key):
		if !l.expired(m.now) {
			m.page.Objects = append(m.page.Objects, l.info(objects.Key(key)))
		}
	case row:
		m.page.Objects = append(m.page.Objects, objects.Info{Key: objects.Key(key), Foreign: true})
	}
}

// sizeForeign asks for the sizes of rows that have no metadata.
func (b *Backend) sizeForeign(ctx context.Context, snapshot querier, page []objects.Info) error {
	var keys []any
	for _, o := range page {
		if o.Foreign {
			keys = append(keys, string(o.Key))
		}
	}
	if len(keys) == 0 {
		return nil
	}
	sizes := map[string]int64{}
	for batch := range slices.Chunk(keys, maxList) {
		if err := b.rowSizes(ctx, snapshot, batch, sizes); err != nil {
			return err
		}
	}
	for i := range page {
		if o := &page[i]; o.Foreign {
			o.Size = sizes[string(o.Key)]
		}
	}
	return nil
}

// rowSizes adds the sizes of the existing rows to sizes.
func (b *Backend) rowSizes(ctx context.Context, q querier, keys []any, sizes map[string]int64) error {
	rows, err := q.QueryContext(ctx, b.sql("SELECT `key`, COALESCE(LENGTH(data), 0) FROM data_table WHERE `key` "+inList(keys)), keys...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		var k string
		var n int64
		if err := rows.Scan(&k, &n); err != nil {
			return err
		}
		sizes[k] = n
	}
	return rows.Err()
}

// inList returns the SQL test for membership in a list, which must not be empty.
func inList(values []any) string { return "IN (?" + strings.Repeat(", ?", len(values)-1) + ")" }
