package sqlitedriver

import (
	"context"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/internal/storage/buckets"
	"github.com/framedb/framedb/internal/storage/sqlitedb"
	"github.com/framedb/framedb/internal/storage/sqlstore"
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
