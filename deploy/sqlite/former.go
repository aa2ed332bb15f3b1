package sqlite

import (
	"context"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

var _ buckets.FormerOpener = folderStorage{}

// OpenFormer implements buckets.FormerOpener.
func (s folderStorage) OpenFormer(ctx context.Context, dir string) (sqlstore.Former, error) {
	path := filepath.Join(dir, s.identity+fileSuffix)
	if _, err := os.Stat(path); err != nil {
		return s.d.Driver.InFolder(s.identity).(buckets.FormerOpener).OpenFormer(ctx, dir)
	}
	return sqlitedb.OpenFormer(ctx, path)
}
