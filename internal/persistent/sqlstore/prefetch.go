package sqlstore

import (
	"context"
	"database/sql"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/prefetch"
)

// prefetch reads the rows of a page's small objects, unless into is nil. It reports no error, because
// the caller gets each missing object by itself. That names the object if one row spoils the statement.
func (b *Backend) prefetch(ctx context.Context, into *objects.Prefetched, page []objects.Info) {
	_ = prefetch.Fill(into, page, func(small []objects.Info, found func(objects.Key, []byte)) error {
		for batch := range slices.Chunk(small, maxList) {
			err := b.withRetries(ctx, "read", func(ctx context.Context) error { return b.readSmallRows(ctx, batch, found) })
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func (b *Backend) readSmallRows(ctx context.Context, small []objects.Info, found func(objects.Key, []byte)) error {
	args := make([]any, len(small))
	for i, o := range small {
		args[i] = string(o.Key)
	}

	query := b.sql("SELECT `key`, data FROM data_table WHERE `key` " + inList(args) + " AND LENGTH(data) <= ?")
	rows, err := b.db.QueryContext(ctx, query, append(args, prefetch.MaxObject)...)
	if err != nil {
		return err
	}
	defer rows.Close()

	for rows.Next() {
		var key, data sql.RawBytes
		if err := rows.Scan(&key, &data); err != nil {
			return err
		}
		found(objects.Key(key), data)
	}
	return rows.Err()
}
