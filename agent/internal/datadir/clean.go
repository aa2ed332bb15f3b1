package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/wire"
)

// Clean deletes data directories. If any of them is refused, it deletes none. Unless deleteBuckets is
// set, the buckets in them stay, and kept names the directories that have some.
//
// Errors: ErrConflict (an agent runs there), ErrInvalidArgument (not a data directory, or
// deletion failed).
func Clean(paths []string, deleteBuckets bool) (kept []string, err error) {
	var held []*Dir
	defer func() {
		for _, d := range held {
			d.lock.Close()
		}
	}()
	for _, path := range paths {
		d, err := openForRemoval(path)
		if err != nil {
			return nil, err
		}
		if d != nil {
			held = append(held, d)
		}
	}
	for _, d := range held {
		remove := os.RemoveAll
		if !deleteBuckets && mayHaveBuckets(d.path) {
			remove = removeAllButBuckets
			kept = append(kept, d.path)
		}

		if err := remove(d.path); err != nil {
			return kept, dirError(d.path, err)
		}
	}
	return kept, nil
}

// mayHaveBuckets reports whether a data directory has bodies or databases, or cannot be examined. The
// database of a bucket may lie in StorageDir while its bodies are elsewhere.
func mayHaveBuckets(path string) bool {
	for _, name := range []string{BodiesDir, StorageDir} {
		entries, err := os.ReadDir(filepath.Join(path, name))
		if len(entries) > 0 || (err != nil && !errors.Is(err, fs.ErrNotExist)) {
			return true
		}
	}
	return false
}

// removeAllButBuckets also keeps the lock file, by which a later Clean knows the directory.
func removeAllButBuckets(path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}

	for _, e := range entries {
		if name := e.Name(); name != BodiesDir && name != StorageDir && name != LockFile {
			if err := os.RemoveAll(filepath.Join(path, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// openForRemoval locks a data directory, or returns nil if it does not exist. It refuses a
// directory without the lock file, which every agent creates first.
func openForRemoval(path string) (*Dir, error) {
	entries, err := os.ReadDir(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, dirError(path, err)
	}
	if _, err := os.Stat(filepath.Join(path, LockFile)); err != nil && !onlySockets(entries) {
		return nil, wire.InField("directory", wire.Errorf(wire.CodeInvalidArgument,
			"%s is not an agent's data directory: it has no %s", path, LockFile))
	}
	return lockDataDir(path)
}

// onlySockets reports whether a directory is empty except for the socket directory, which
// Redis pods create even if no agent ever ran on the node.
func onlySockets(entries []fs.DirEntry) bool {
	return len(entries) == 0 || len(entries) == 1 && entries[0].Name() == SocketsDir && entries[0].IsDir()
}
