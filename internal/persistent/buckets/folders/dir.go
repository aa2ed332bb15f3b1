package folders

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/uncached"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/objectcache"
)

// MarkerFile names the bucket in its folder. Without it, a missing body proves nothing.
const MarkerFile = "bucket"

// Dir keeps the bodies of one bucket as files on this node:
//
//	ID.IDENTITY/        mode 0700 or 0711, like its subfolders, so that only the agent can list names
//	  bucket            the marker: "ID IDENTITY\n"
//	  bucket.json       its Description, with the claim of the agent that has served it last
//	  lock              locked by the agent that serves it
//	  database/         mode 0700; the driver's files, unless those are in the data directory or external
//	  00/ to ff/        the first two digits of a name
//	    NAME            mode 0444, so that a program can open it if it has learned the name from a descriptor
//	  records/          see dir_records.go
//	  incoming/         mode 0700; see dir_incoming.go
type Dir struct {
	path    string
	id      wire.FrameDBID
	node    wire.NodeName
	marker  string
	limit   func() (minFree int64, whyFull string)
	buffers *buffers.Pool
	cache   *objectcache.Cache // gives way if it is on the same disk

	addrFlag    string // see Config.AddrFlag
	unrecorded  *unrecorded
	unsynced    *unsynced
	catalogs    bodies.Catalogs // may be nil
	folderSyncs *folderSyncs
	incoming    *incoming
	// isMember says that the folder is one of three.
	isMember bool
	// guard returns an error if the folder is another agent's. It may be nil.
	guard func() error
}

var _ bodies.Store = (*Dir)(nil)

// Path returns the bucket's folder.
func (d *Dir) Path() string { return d.path }

// ID returns the bucket's name.
func (d *Dir) ID() wire.FrameDBID { return d.id }

// IsMember reports whether the folder is one of three.
func (d *Dir) IsMember() bool { return d.isMember }

func (d *Dir) pathOf(name bodies.Name) string {
	text := name.String()
	return filepath.Join(d.path, text[:2], text)
}

// Create makes the folders, and then the marker. It may be repeated.
func (d *Dir) Create() error {
	for i := range 256 {
		if err := os.MkdirAll(filepath.Join(d.path, fmt.Sprintf("%02x", i)), 0o700); err != nil {
			return d.explain(err)
		}
	}

	parent := filepath.Dir(d.path)
	if err := errors.Join(atomicfile.SyncDir(d.path), atomicfile.SyncDir(parent), atomicfile.SyncDir(filepath.Dir(parent))); err != nil {
		return d.explain(err)
	}
	return d.explain(atomicfile.Write(filepath.Join(d.path, MarkerFile), []byte(d.marker), 0o600))
}

// Probe returns an ErrUnavailable unless the folder has the bucket's marker, and is not another agent's.
func (d *Dir) Probe() error {
	isMarked, err := d.HasMarker()
	switch {
	case err != nil:
		return err
	case isMarked:
		return d.CheckOwner()
	}
	return wire.Errorf(wire.CodeUnavailable, "the files of bucket %s are not in %s on node %s: mount their disk, or correct the setting bodies_dir", d.id, d.path, d.node)
}

// CheckOwner returns an ErrUnavailable if the folder is another agent's.
func (d *Dir) CheckOwner() error {
	if d.guard == nil {
		return nil
	}
	return d.guard()
}

// HasMarker reports whether the folder has the bucket's marker.
func (d *Dir) HasMarker() (bool, error) {
	marker, err := os.ReadFile(filepath.Join(d.path, MarkerFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return string(marker) == d.marker, d.explain(err)
}

// HasBodies is also true if the folder cannot be read.
func (d *Dir) HasBodies() bool {
	for i := range 256 {
		files, err := os.ReadDir(filepath.Join(d.path, fmt.Sprintf("%02x", i)))
		if len(files) > 0 || (err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)) {
			return true
		}
	}
	return false
}

// HasBody reports whether a file is there with its size.
func (d *Dir) HasBody(name bodies.Name, size int64) bool {
	info, err := os.Stat(d.pathOf(name))
	return err == nil && info.Size() == size
}

// Destroy deletes the folder with all bodies. The marker goes first, so that nobody adopts the rest.
func (d *Dir) Destroy() error { return d.destroy(func() {}) }

// destroy calls unmarked after the marker is gone, and before it deletes the rest.
func (d *Dir) destroy(unmarked func()) error {
	if err := d.CheckOwner(); err != nil {
		return err
	}

	os.Remove(filepath.Join(d.path, MarkerFile)) // RemoveAll meets the same error
	unmarked()
	if err := os.RemoveAll(d.path); err != nil {
		return d.explain(err)
	}

	// The caller forgets the folder next, so it must not return after a power failure.
	return d.explain(atomicfile.SyncDir(existingAncestor(d.path)))
}

// File opens a body for reading. Its bytes are not verified.
//
// Errors: those of bodies.Store.Open.
func (d *Dir) File(name bodies.Name, size int64) (*os.File, error) {
	f, err := os.Open(d.pathOf(name))
	if errors.Is(err, fs.ErrNotExist) {
		if err := d.Probe(); err != nil {
			return nil, err
		}
		return nil, wire.Errorf(wire.CodeCorrupt, "its file %s is missing on node %s", d.pathOf(name), d.node)
	} else if err != nil {
		return nil, d.explain(err)
	}

	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, d.explain(err)
	}
	if info.Size() != size {
		f.Close()
		return nil, wire.Errorf(wire.CodeCorrupt, "its file %s on node %s has %d bytes instead of %d", d.pathOf(name), d.node, info.Size(), size)
	}
	return f, nil
}

// Open implements bodies.Store. The reader keeps its version, even if the body is removed.
func (d *Dir) Open(_ context.Context, s bodies.Section) (io.ReadCloser, error) {
	f, err := d.File(s.Name, s.Size)
	if err != nil {
		return nil, err
	}

	if _, err := f.Seek(s.Offset, io.SeekStart); err != nil {
		f.Close()
		return nil, d.explain(err)
	}

	if s.Doubt || s.Check {
		return uncached.NewReader(f), nil
	}
	if s.IsLast {
		return lastRead{f}, nil
	}
	return f, nil
}

// lastRead is a file that leaves the page cache when it is closed. So the completion of an upload
// writes into the memory of the parts that it has read, and evicts nothing else.
type lastRead struct{ *os.File }

func (r lastRead) Close() error {
	uncached.Drop(r.File)
	return r.File.Close()
}

// Remove implements bodies.Store.
func (d *Dir) Remove(ctx context.Context, names []bodies.Name) error {
	if err := d.Probe(); err != nil {
		return err
	}
	if err := d.syncSuccessors(ctx, names); err != nil {
		return err
	}

	changed := map[string]bool{}
	for _, name := range names {
		for _, path := range []string{d.pathOf(name), d.RecordPath(name)} { // writeRecord relies on this order
			switch err := os.Remove(path); {
			case err == nil:
				changed[filepath.Dir(path)] = true
			case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR):
				return d.explain(err)
			}
		}
		d.unrecorded.remove(name)
	}

	// The caller forgets these names next, so no file may return after a power failure.
	for folder := range changed {
		if err := atomicfile.SyncDir(folder); err != nil {
			return d.explain(err)
		}
	}
	return nil
}

// explain gives an error of the file system a code.
func (d *Dir) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ENOSPC) && lacksInodes(d.path):
		return wire.Errorf(wire.CodeDiskFull, "the disk of bucket %s on node %s has no free inodes: enlarge it, or move files off it", d.id, d.node)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return d.diskFull()
	}
	return wire.Errorf(wire.CodeUnavailable, "the disk of bucket %s on node %s fails: %v", d.id, d.node, WithoutName(err))
}

func (d *Dir) diskFull() error {
	_, why := d.limit()
	return wire.Errorf(wire.CodeDiskFull, "the disk of bucket %s on node %s is full, apart from the agent's storage_min_free: %s",
		d.id, d.node, cmp.Or(why, "delete objects or free disk space"))
}
