package buckets

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// Embedded returns the SQLite database in a file.
func (s *Service) Embedded(path string) *sqlstore.Embedded { return s.cfg.Embedded(path) }

// LimitDatabase tells the database in a bucket's folder how much it may write, so that not even its
// first puts can fill the disk. The agent renews that each second, and so also makes up for a failure.
func (s *Service) LimitDatabase(ctx context.Context, p *wire.PersistentInstance, at sqlstore.Server) error {
	database, err := sqlstore.OpenServer(ctx, at, sqlstore.Config{PoolSize: 1})
	if err != nil {
		return err
	}
	defer database.Close()

	disk, err := s.folders.Dir(p).DiskOfDatabase()
	if err == nil {
		_, err = database.SetRoom(ctx, disk)
	}
	if err != nil && s.cfg.Logger != nil {
		s.cfg.Logger.Warn("a new database is not limited by storage_min_free yet", "framedb_id", p.ID, "err", err)
	}
	return nil
}
