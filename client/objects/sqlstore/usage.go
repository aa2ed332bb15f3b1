package sqlstore

import "context"

// Usage returns the bytes of all tables and indexes of the database. It is the server's
// estimate: cheap to read, but it lags behind writes and excludes logs and replicas.
func (b *Backend) Usage(ctx context.Context) (bytes int64, err error) {
	const query = "SELECT CAST(COALESCE(SUM(data_length + index_length), 0) AS SIGNED) FROM information_schema.tables WHERE table_schema = DATABASE()"
	err = b.withRetries(ctx, "usage", func(ctx context.Context) error {
		return b.db.QueryRowContext(ctx, query).Scan(&bytes)
	})
	return bytes, err
}
