package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
)

// Clean deletes data directories. If any of them is refused, it deletes none. Unless deleteBuckets is
// set, the buckets in them stay, and kept names the directories that have some. With deleteBuckets, kept
// names the folders of buckets that stay because they are another agent's.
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
		var spared []string
		if deleteBuckets {
			spared = d.foldersOfOthers()
			kept = append(kept, spared...)
		} else if spared, err = partsWithBuckets(d.path); err != nil {
			return kept, dirError(d.path, err)
		} else if len(spared) > 0 {
			kept = append(kept, d.path)
		}

		if err := d.removeAllBut(spared); err != nil {
			return kept, dirError(d.path, err)
		}
	}
	return kept, nil
}

// partsWithBuckets returns the paths in a data directory that have bodies or databases, or cannot be
// examined. The database of a bucket may lie in StorageDir while its bodies are elsewhere.
func partsWithBuckets(path string) (parts []string, err error) {
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		part := filepath.Join(path, e.Name())

		switch e.Name() {
		case RaftDir, ProcessDir, ReceiptsDir, CacheDir, SpoolDir, RecordingDir, SocketsDir:
		case BodiesDir, StorageDir:
			if inside, err := os.ReadDir(part); len(inside) > 0 || err != nil {
				parts = append(parts, part)
			}
		default: // bodies_dir may name any other part
			if mayHaveBucketFolder(part) {
				parts = append(parts, part)
			}
		}
	}
	return parts, err
}

// bucketFolder matches the name of a bucket's folder, which is ID.IDENTITY.
var bucketFolder = regexp.MustCompile(`^[a-z0-9-]+\.[0-9a-f]{16}$`)

// mayHaveBucketFolder is also true if a directory cannot be read.
func mayHaveBucketFolder(root string) (found bool) {
	filepath.WalkDir(root, func(_ string, e fs.DirEntry, err error) error {
		found = err != nil || (e.IsDir() && bucketFolder.MatchString(e.Name()))
		if found {
			return fs.SkipAll
		}
		return nil
	})
	return found
}

// foldersOfOthers returns the folders of buckets below the directory that another agent has adopted or created.
func (d *Dir) foldersOfOthers() (paths []string) {
	// The separator makes the walk follow a directory that is a symbolic link.
	filepath.WalkDir(d.path+string(filepath.Separator), func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() || !bucketFolder.MatchString(e.Name()) {
			return nil // what cannot be listed cannot be deleted either
		}

		if folders.IsAnothers(path, d.Join(ReceiptsDir)) {
			paths = append(paths, filepath.Clean(path))
		}
		return fs.SkipDir
	})
	return paths
}

// removeAllBut deletes the directory, or all in it but the spared paths.
func (d *Dir) removeAllBut(spared []string) error {
	if len(spared) == 0 {
		return os.RemoveAll(d.path)
	}

	// By these, a later Clean knows the directory and its own folders.
	return removeAround(d.path, append(slices.Clone(spared), d.Join(LockFile), d.Join(ReceiptsDir)))
}

func removeAround(dir string, spared []string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		isBelow := func(kept string) bool { return strings.HasPrefix(kept, path+string(filepath.Separator)) }

		switch {
		case slices.Contains(spared, path):
		case slices.ContainsFunc(spared, isBelow):
			err = removeAround(path, spared)
		default:
			err = os.RemoveAll(path)
		}
		if err != nil {
			return err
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
