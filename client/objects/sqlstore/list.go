package sqlstore

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
)

// List merges two sorted ranges: the keys of data_table and those of the metadata. The
// cursor is the last key that was returned or skipped.
func (b *Backend) List(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	op, from := ">=", b.order.least(opts.Prefix)
	metaOp, metaFrom := ">=", opts.Prefix
	if opts.Cursor != "" {
		op, from = ">", opts.Cursor
		metaOp, metaFrom = b.order.objectsAfter(opts.Cursor)
	}
	var page objects.Page
	err := b.withRetries(ctx, "list", func(ctx context.Context) error {
		rows, err := b.listRows(ctx, op, from, opts.Limit)
		if err != nil {
			return err
		}
		metas, now, err := b.listMeta(ctx, metaOp, metaFrom, opts.Limit)
		if err != nil {
			return err
		}
		m := merge{order: b.order, prefix: opts.Prefix, last: opts.Cursor, limit: opts.Limit, now: now}
		m.run(rows, metas)
		page = m.page
		return b.sizeForeign(ctx, &page)
	})
	return page, err
}

func (b *Backend) listRows(ctx context.Context, op, from string, limit int) ([]string, error) {
	rows, err := b.db.QueryContext(ctx, "SELECT `key` FROM data_table WHERE `key` "+op+" ? ORDER BY `key` LIMIT ?", from, limit)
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

func (b *Backend) listMeta(ctx context.Context, op, from string, limit int) (metas []listed, now int64, err error) {
	rows, err := b.db.QueryContext(ctx, "SELECT "+nowMS+", k, meta"+
		" FROM framedb_objects WHERE k "+op+" ? ORDER BY k LIMIT ?", []byte(from), limit)
	if err != nil {
		return nil, 0, err
	}
	defer rows.Close()
	for rows.Next() {
		var l listed
		var text sql.RawBytes
		if err := rows.Scan(&now, &l.key, &text); err != nil {
			return nil, 0, err
		}
		if l.meta, err = decodeMeta(text); err != nil {
			return nil, 0, err
		}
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
	case row && inRow, !row && l != nil && !inRow, !row && padded(m.last, key):
		if !l.expired(m.now) {
			m.page.Objects = append(m.page.Objects, l.info(objects.Key(key)))
		}
	case row:
		m.page.Objects = append(m.page.Objects, objects.Info{Key: objects.Key(key), Foreign: true})
	}
}

// sizeForeign asks for the sizes of rows that have no metadata.
func (b *Backend) sizeForeign(ctx context.Context, page *objects.Page) error {
	var keys []any
	for _, o := range page.Objects {
		if o.Foreign {
			keys = append(keys, string(o.Key))
		}
	}
	if len(keys) == 0 {
		return nil
	}
	sizes := map[string]int64{}
	for some := range slices.Chunk(keys, maxList) {
		if err := b.rowSizes(ctx, some, sizes); err != nil {
			return err
		}
	}
	page.Objects = slices.DeleteFunc(page.Objects, func(o objects.Info) bool {
		_, there := sizes[string(o.Key)]
		return o.Foreign && !there // deleted meanwhile
	})
	for i := range page.Objects {
		if o := &page.Objects[i]; o.Foreign {
			o.Size = sizes[string(o.Key)]
		}
	}
	return nil
}

// rowSizes adds the sizes of the existing rows to sizes.
func (b *Backend) rowSizes(ctx context.Context, keys []any, sizes map[string]int64) error {
	rows, err := b.db.QueryContext(ctx, "SELECT `key`, COALESCE(LENGTH(data), 0) FROM data_table WHERE `key` IN (?"+repeat(len(keys)-1)+")", keys...)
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

// repeat returns n additional placeholders for an SQL list.
func repeat(n int) string { return strings.Repeat(", ?", n) }
