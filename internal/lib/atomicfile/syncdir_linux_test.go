package atomicfile

import (
	"errors"
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"
)

func TestSyncDirIgnoresOnlyWhatCannotBeSynced(t *testing.T) {
	dir := t.TempDir()
	for path, want := range map[string]error{
		dir:                           nil,
		filepath.Join(dir, "missing"): fs.ErrNotExist,
		"/proc":                       nil, // its fsync fails with EINVAL
	} {
		if got := TrySyncDir(path); !errors.Is(got, want) {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}

func TestSyncDirFailsWhereNothingCanBeSynced(t *testing.T) {
	if got := SyncDir("/proc"); !errors.Is(got, syscall.EINVAL) {
		t.Errorf("got %v, want EINVAL", got)
	}
}
