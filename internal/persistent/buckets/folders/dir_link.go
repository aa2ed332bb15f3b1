package folders

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

var _ bodies.Linker = (*Dir)(nil)

// Link implements bodies.Linker with a hard link.
func (d *Dir) Link(_ context.Context, from, to bodies.Name) error {
	if err := d.Probe(); err != nil {
		return err
	}

	path := d.pathOf(to)
	if _, err := os.Stat(filepath.Dir(path)); errors.Is(err, fs.ErrNotExist) {
		if err := d.folderSyncs.makeFolder(filepath.Dir(path)); err != nil {
			return d.explain(err)
		}
	}

	if err := os.Link(d.pathOf(from), path); err != nil {
		return d.explain(errors.Unwrap(err)) // without the names, which are secret
	}
	if err := errors.Join(syncFile(path), d.folderSyncs.syncNameOf(path)); err != nil {
		return d.explain(err)
	}

	d.unrecorded.add(d.id, to)
	return nil
}

// syncFile makes a file's count of links durable. Otherwise the removal of its other name could free it.
func syncFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	return file.Sync()
}
