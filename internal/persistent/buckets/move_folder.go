package buckets

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// copyFile is empty. It says that a move has made this folder, and that the bucket has not come here yet.
const copyFile = "moving"

// CheckMoveHere refuses to move a bucket to this node if that could not end well. It changes nothing.
//
// Errors: ErrConflict, and those of bodies.Catalogs.
func (s *Service) CheckMoveHere(ctx context.Context, p *wire.PersistentInstance) error {
	if err := s.CheckDisk(); err != nil {
		return err
	}
	if !s.TakesDatabases() {
		return wire.Errorf(wire.CodeConflict, "the bodies_dir of node %s is on a network file system, where no database runs: choose another node", s.cfg.Node)
	}
	if s.cfg.HasMariaDB != nil && !s.cfg.HasMariaDB() {
		return wire.Errorf(wire.CodeConflict, "node %s has no MariaDB for the bucket's database: install mariadb-server-core there", s.cfg.Node)
	}

	folder := s.folderOf(p.ID, p.Bodies.Identity)
	if err := folder.checkIsNoBucket(); err != nil {
		return err
	}

	return s.Catalog(ctx, p.ID, func(catalog bodies.Catalog) error {
		size, err := catalog.Bytes(ctx)
		if err != nil {
			return err
		}

		disk := *folder.Dir
		disk.path = existingAncestor(folder.path)
		room, err := disk.Room()
		if err == nil && room+bytesBelow(ctx, folder.path) < size {
			return wire.Errorf(wire.CodeConflict, "node %s has room for %s, and the bucket has %s: free space there, or choose another node",
				s.cfg.Node, units.FormatSize(room), units.FormatSize(size))
		}
		return err
	})
}

func (d *Dir) isCopy() bool {
	_, err := os.Stat(filepath.Join(d.path, copyFile))
	return err == nil
}

// checkIsNoBucket fails unless the folder is missing, empty, or a move's. A mirror deletes what its source lacks.
func (d *Dir) checkIsNoBucket() error {
	entries, err := os.ReadDir(d.path)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(entries) == 0) || d.isCopy() {
		return nil
	}
	return wire.Errorf(wire.CodeConflict, "node %s has the folder %s already: if it is an older copy, delete it first", d.node, d.path)
}

// beginCopy makes the folder a move's. It takes the marker from a copy whose pause has failed, because that is outdated now.
func (d *Dir) beginCopy() error {
	if err := d.checkIsNoBucket(); err != nil {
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
	if err := removeIfPresent(filepath.Join(d.path, markerFile)); err != nil {
		return d.explain(err)
	}

	incoming := filepath.Join(d.path, incomingFolder)
	return d.explain(errors.Join(os.RemoveAll(incoming), os.Mkdir(incoming, modePrivate), atomicfile.SyncDir(d.path)))
}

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
