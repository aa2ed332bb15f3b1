package folders

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/objectcache"
)

// The cache has a sparse file of 1 TiB, and the disk lacks half of that, whatever other tests write.
func TestCacheGivesWayBeforeABodyIsRefused(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	entry := filepath.Join(folder, "archive@"+bodies.Name{}.String())
	if err := errors.Join(os.WriteFile(entry, nil, 0o600), os.Truncate(entry, 1<<40)); err != nil {
		t.Fatal(err)
	}

	cache, err := objectcache.Load(objectcache.Config{Dir: folder, Limit: 1 << 41, MinFree: 1 << 60})
	if err != nil {
		t.Fatal(err)
	}
	dir := &Dir{path: t.TempDir(), cache: cache, limit: noDiskLimit}
	free, _ := dir.free()
	dir.limit = func() (int64, string) { return free + 1<<39, "" }

	if room, err := dir.Room(); room < 1<<38 {
		t.Errorf("got %d bytes of room and %v, want those of the cache too", room, err)
	}
	if err := dir.checkRoom(1 << 41); !errors.Is(err, wire.ErrDiskFull) || cache.Bytes() == 0 {
		t.Errorf("got %v and %d cached bytes for a body that cannot fit, want ErrDiskFull and the entry", err, cache.Bytes())
	}

	dir.checkRoom(1000)
	if n := cache.Bytes(); n != 0 {
		t.Errorf("got %d cached bytes, want them freed for the body", n)
	}
}
