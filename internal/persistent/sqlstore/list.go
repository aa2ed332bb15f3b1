package sqlstore

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/listing"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// List returns the objects in the order of their keys. The cursor is the last key or folder
// that was returned or skipped.
func (b *Backend) List(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	return b.listBy(ctx, opts, b.listBothTables)
}

// ListSorted implements objects.Backend.
func (b *Backend) ListSorted(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	return b.listBy(ctx, opts, b.listBothTablesSorted)
}

// listBy calls listBothTables unless the metadata suffices, or must suffice because data_table is damaged.
func (b *Backend) listBy(
	ctx context.Context, opts objects.ListOptions, listBothTables func(context.Context, objects.ListOptions) (objects.Page, error),
) (page objects.Page, err error) {
	if !utf8.ValidString(opts.Cursor) {
		return page, wire.InField("cursor", wire.Errorf(wire.CodeInvalidArgument, "it is not UTF-8: give the cursor of the previous page"))
	}

	byMetadata, err := b.listsByMetadata(ctx)
	if err != nil {
		return page, err
	}
	if !byMetadata {
		page, err = listBothTables(ctx, opts)
	}
	if byMetadata || b.survives(err) {
		page, err = bodies.Walk(ctx, opts, catalog{b})
	}

	b.prefetch(ctx, opts.Prefetch, page.Objects)
	return page, err
}

func (b *Backend) listBothTables(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	if opts.Delimiter == "" {
		page, err := b.page(ctx, opts.Prefix, listing.Start(opts), opts.Limit)
		return listing.Group(page, opts), err
	}

	fetch := func(ctx context.Context, after string, limit int) (objects.Page, error) {
		return b.page(ctx, opts.Prefix, after, limit)
	}
	skim := func(ctx context.Context, after string, limit int) (objects.Page, error) {
		return b.skimmedPage(ctx, opts, after, limit)
	}
	return listing.WalkSkimming(ctx, opts, fetch, skim)
}

func (b *Backend) listBothTablesSorted(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	isInvalid := func(o objects.Info) bool { return o.Key.Validate() != nil }

	fetch := func(ctx context.Context, after string, limit int) (objects.Page, error) {
		page, err := b.page(ctx, opts.Prefix, after, limit)
		if err != nil {
			return page, err
		}
		if n := len(page.Objects); n > 0 && page.Next != "" && page.Objects[n-1].IsFrame() {
			page.Next, err = b.skipFrames(ctx, page.Next)
		}
		page.Objects = slices.DeleteFunc(page.Objects, isInvalid)
		return page, err
	}
	skim := func(ctx context.Context, after string, limit int) (objects.Page, error) {
		page, err := b.skimmedPage(ctx, opts, after, limit)
		page.Objects = slices.DeleteFunc(page.Objects, isInvalid)
		return page, err
	}
	return listing.WalkSkimming(ctx, opts, fetch, skim)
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
		if err != nil {
			return err
		}
		metas, now, err := b.listMeta(ctx, snapshot, metaSpan, limit)
		if err != nil {
			return err
		}
		m := merge{order: b.order, prefix: prefix, last: after, limit: limit, now: now}
		m.run(rows, metas)
		page = m.page
		return b.sizeForeign(ctx, snapshot, page.Objects)
	})
	return page, err
}

// skimmedPage is like page, with only the first key of each folder from each table. The lower of those two
// stands for the folder. If that is no object, the page ends there.
func (b *Backend) skimmedPage(ctx context.Context, opts objects.ListOptions, after string, limit int) (page objects.Page, err error) {
	inRows := skim{
		table: visibleTables.rows, column: "`key`", isText: true,
		prefix: opts.Prefix, delimiter: opts.Delimiter, after: after, limit: limit,
	}
	inMetadata := inRows
	inMetadata.table, inMetadata.column, inMetadata.isText = visibleTables.metadata, "k", false
	if op, from := b.order.objectsAfter(after); op != ">" {
		inMetadata.after = justBelow(from)
	}

	err = b.inSnapshot(ctx, "list", func(ctx context.Context, snapshot querier) error {
		rows, err := b.skimKeys(ctx, snapshot, inRows)
		if err != nil {
			return err
		}
		metas, now, err := b.skimMeta(ctx, snapshot, inMetadata)
		if err != nil {
			return err
		}

		m := merge{order: b.order, prefix: opts.Prefix, last: after, limit: limit, now: now, skimmed: &inRows}
		m.run(rows, metas)
		page = m.page
		return b.sizeForeign(ctx, snapshot, page.Objects)
	})
	return page, err
}

func (b *Backend) skimMeta(ctx context.Context, snapshot querier, s skim) (metas []listed, now int64, err error) {
	keys, err := b.skimKeys(ctx, snapshot, s)
	if err != nil {
		return nil, 0, err
	}

	for some := range slices.Chunk(keys, maxList) {
		args := make([]any, len(some))
		for i, key := range some {
			args[i] = []byte(key)
		}

		var found []listed
		if found, now, err = b.selectMeta(ctx, snapshot, "k "+inList(args)+" ORDER BY k", args); err != nil {
			return nil, 0, err
		}
		metas = append(metas, found...)
	}
	return metas, now, nil
}

func (b *Backend) listRows(ctx context.Context, q querier, s span, limit int) ([]string, error) {
	condition, args := where[string]("`key`", s)
	return scanKeys(q.QueryContext(ctx, b.sql(selectKeys+condition+" ORDER BY `key` LIMIT ?"), append(args, limit)...))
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
	PrepareContext(ctx context.Context, query string) (*sql.Stmt, error)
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

	skimmed *skim  // nil if the lists have all keys
	folder  string // the last one that a skim has met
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
		switch {
		case !strings.HasPrefix(key, m.prefix): // with a padding collation, the prefix "a " also selects the row "a"
		case m.skimmed == nil:
			m.add(key, row, meta)
		case !m.addSkimmed(key, row, meta):
			m.page.Next = key
			return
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

// addSkimmed is like add. It returns false if the keys that were skipped after this one decide whether its folder exists.
func (m *merge) addSkimmed(key string, row bool, l *listed) bool {
	folder, isFolder := m.skimmed.folderOf(key)
	if isFolder && folder == m.folder {
		return true
	}

	before := len(m.page.Objects)
	m.add(key, row, l)
	if !isFolder {
		return true
	}

	m.folder = folder
	return len(m.page.Objects) > before && !m.page.Objects[before].IsFrame() && objects.Key(key).Validate() == nil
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
