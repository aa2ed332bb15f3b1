package folders

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// copyFile is empty. It says that a move has made this folder, and that the bucket has not come here yet.
const copyFile = "moving"

// Copies yields the folders that moves have made on this node, and to which their buckets have not come yet.
func (s *Service) Copies() iter.Seq[Folder] {
	return func(yield func(Folder) bool) {
		entries, _ := os.ReadDir(s.cfg.Dir) // a node without buckets has no such directory
		for _, entry := range entries {
			id, identity, isBucket := bucketOfFolder(entry.Name())
			if !isBucket {
				continue
			}
			if folder := s.FolderOf(id, identity); folder.isCopy() && !yield(folder) {
				return
			}
		}
	}
}

// RoomBeforeCopy is like Room, for a folder that may not exist yet.
func (d *Dir) RoomBeforeCopy() (int64, error) {
	disk := *d
	disk.path = existingAncestor(d.path)
	return disk.Room()
}

// Bytes adds up the files that it can see in the folder.
func (d *Dir) Bytes(ctx context.Context) int64 { return bytesBelow(ctx, d.path) }

func (d *Dir) isCopy() bool {
	_, err := os.Stat(filepath.Join(d.path, copyFile))
	return err == nil
}

// CheckIsNoBucket fails unless the folder is missing, empty, or a move's. A mirror deletes what its source lacks.
func (d *Dir) CheckIsNoBucket() error {
	entries, err := os.ReadDir(d.path)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(entries) == 0) || d.isCopy() {
		return nil
	}
	return wire.Errorf(wire.CodeConflict, "node %s has the folder %s already: if it is an older copy, delete it first", d.node, d.path)
}

// BeginCopy makes the folder a move's. It takes the marker from a copy whose pause has failed, because that is outdated now.
func (d *Dir) BeginCopy() error {
	if err := d.CheckIsNoBucket(); err != nil {
		return err
	}
	if err := os.MkdirAll(d.path, modePrivate); err != nil {
		return d.explain(err)
	}

	if !d.isCopy() {
		if err := os.WriteFile(filepath.Join(d.path, copyFile), nil, 0o600); err != nil {
			return d.explain(err)
		}
	}
	if err := removeIfPresent(filepath.Join(d.path, MarkerFile)); err != nil {
		return d.explain(err)
	}

	incoming := filepath.Join(d.path, incomingFolder)
	return d.explain(errors.Join(os.RemoveAll(incoming), os.Mkdir(incoming, modePrivate), atomicfile.SyncDir(d.path)))
}

// EndCopy says that the bucket has come to the folder.
func (d *Dir) EndCopy() error { return os.Remove(filepath.Join(d.path, copyFile)) }

// FolderEntry is a file or a directory in the folder of a bucket that moves.
type FolderEntry struct {
	Name string      `json:"name"`
	Mode fs.FileMode `json:"mode"`
	Size int64       `json:"size,omitempty"`
}

// OpenBelow opens a file or a directory of the folder, for the agent to which the bucket moves.
//
// Errors: ErrNotFound, ErrUnavailable.
func (d *Dir) OpenBelow(path string) (*os.File, error) {
	file, err := os.OpenInRoot(d.path, path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := d.Probe(); err != nil {
			return nil, err
		}
		return nil, wire.Errorf(wire.CodeNotFound, "the file has just been deleted")
	}
	return file, d.explain(err)
}

// List returns the entries of a directory from OpenBelow. Without the marker, an empty one would prove nothing.
func (d *Dir) List(directory *os.File) (entries []FolderEntry, err error) {
	found, err := directory.Readdir(-1) // it skips a file that is deleted meanwhile
	if err != nil {
		return nil, d.explain(err)
	}

	for _, info := range found {
		entries = append(entries, FolderEntry{Name: info.Name(), Mode: info.Mode(), Size: info.Size()})
	}
	return entries, d.Probe()
}
