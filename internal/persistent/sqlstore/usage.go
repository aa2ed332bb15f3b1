package sqlstore

import (
	"context"

	"github.com/framedb/framedb/client/wire"
)

// Usage returns the bytes of all tables and indexes of the database. It is the server's
// estimate: cheap to read, but it lags behind writes and excludes logs and replicas. For a
// bucket it is the exact size of all objects.
func (b *Backend) Usage(ctx context.Context) (bytes int64, err error) {
	if b.bucket != nil {
		return b.bucketUsage(ctx)
	}
	const query = "SELECT CAST(COALESCE(SUM(data_length + index_length), 0) AS SIGNED) FROM information_schema.tables WHERE table_schema = DATABASE()"
	err = b.withRetries(ctx, "usage", func(ctx context.Context) error { return b.statistics(ctx, query, &bytes) })
	if err != nil || engineOf(b.limits.Engine) != wire.EngineTiDB {
		return bytes, err
	}
	listed, err := b.advanceTally(ctx)
	return max(bytes, listed), err
}

// tally adds up the sizes in the metadata, because TiDB's statistics count blobs as empty.
type tally struct {
	after   string // the last key of the current pass
	current int64  // the bytes up to that key
	last    int64  // the bytes of the last complete pass
}

// tallyPage bounds the cost of one call of Usage.
const tallyPage = 1000

// advanceTally reads the next page of metadata, and returns the best total that it knows.
func (b *Backend) advanceTally(ctx context.Context) (int64, error) {
	b.mu.Lock()
	t := b.tally
	b.mu.Unlock()
	metas, err := b.metaPage(ctx, t.after, tallyPage)
	if err != nil {
		return 0, err
	}
	for _, m := range metas {
		t.after, t.current = m.key, t.current+m.size
	}
	if len(metas) < tallyPage {
		t = tally{last: t.current}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tally = t
	return max(t.current, t.last), nil
}

// statistics reads one row about the sizes of tables. It bypasses the cache in which MySQL 8
// keeps them for a day.
func (b *Backend) statistics(ctx context.Context, query string, dst ...any) error {
	conn, err := b.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if engineOf(b.limits.Engine) == wire.EngineMySQL {
		const unknownVariable = 1193 // MySQL 5.7 has no such cache
		if _, err := conn.ExecContext(ctx, "SET SESSION information_schema_stats_expiry = 0"); err != nil && !hasNumber(err, unknownVariable) {
			return err
		}
	}
	return conn.QueryRowContext(ctx, query).Scan(dst...)
}
