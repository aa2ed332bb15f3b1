package atomicfile

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"
)

func TestSyncDirIgnoresOnlyWhatCannotBeSynced(t *testing.T) {
	dir := t.TempDir()
	for path, want := range map[string]error{
		dir:                           nil,
		filepath.Join(dir, "missing"): fs.ErrNotExist,
		"/proc":                       nil, // its fsync fails with EINVAL
	} {
		if got := SyncDir(path); !errors.Is(got, want) {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}
