package folders

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"
)

func TestFolderSyncsReachTheFilesOwnFolder(t *testing.T) {
	t.Parallel()
	var syncs folderSyncs
	folder := filepath.Join(t.TempDir(), "00")
	file := filepath.Join(folder, "body")

	if err := syncs.syncNameOf(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without the folder: got %v, want ErrNotExist", err)
	}
	if err := errors.Join(syncs.makeFolder(folder), syncs.makeFolder(folder), syncs.syncNameOf(file)); err != nil {
		t.Errorf("with the folder: got %v, want no error", err)
	}
}
