package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// disk stores numbered segments. Tests use an implementation that loses unsynced data.
type disk interface {
	// list returns the numbers of all segments, in order.
	list() ([]uint64, error)
	// create atomically and durably creates a segment that holds head, padded with zeros to
	// size. It replaces a segment with the same number.
	create(seq uint64, head []byte, size int64) (file, error)
	open(seq uint64) (file, error)
	// remove durably removes a segment.
	remove(seq uint64) error
	// clear creates the directory, or empties it.
	clear() error
}

// file is an open segment file.
type file interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Name() string
	Size() (int64, error)
	// Sync returns when what was written is on disk.
	Sync() error
}

const (
	suffix    = ".log"
	tmpSuffix = ".tmp"
)

// directory is the real disk.
type directory struct{ path string }

func newDir(path string) disk { return directory{path} }

func (d directory) name(seq uint64) string {
	return filepath.Join(d.path, fmt.Sprintf("%08d%s", seq, suffix))
}

func (d directory) list() ([]uint64, error) {
	all, err := os.ReadDir(d.path)
	if err != nil {
		return nil, err
	}
	var found []uint64
	for _, e := range all {
		var seq uint64
		if strings.HasSuffix(e.Name(), suffix) {
			if _, err := fmt.Sscanf(e.Name(), "%d"+suffix, &seq); err != nil || filepath.Base(d.name(seq)) != e.Name() {
				return nil, fmt.Errorf("%w: %s is not a valid segment name", ErrDamaged, filepath.Join(d.path, e.Name()))
			}
			found = append(found, seq)
		}
	}
	slices.Sort(found)
	return found, nil
}

// create writes the zeros rather than reserving space. Later syncs then flush no file
// system metadata, which halves their time, and a full disk is detected here.
func (d directory) create(seq uint64, head []byte, size int64) (file, error) {
	tmp := d.name(seq) + tmpSuffix
	f, err := os.OpenFile(tmp, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	copy(b, head)
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = os.Rename(tmp, d.name(seq))
	}
	if err == nil {
		err = atomicfile.SyncDir(d.path)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close(), ignoreAbsent(os.Remove(tmp)))
	}
	return osFile{f, d.name(seq)}, nil
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (d directory) open(seq uint64) (file, error) {
	f, err := os.OpenFile(d.name(seq), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	return osFile{f, d.name(seq)}, nil
}

func (d directory) remove(seq uint64) error {
	return errors.Join(os.Remove(d.name(seq)), atomicfile.SyncDir(d.path))
}

func (d directory) clear() error {
	if err := os.RemoveAll(d.path); err != nil {
		return err
	}
	if err := os.Mkdir(d.path, 0o700); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(d.path))
}

type osFile struct {
	*os.File
	name string // the name after the rename
}

func (f osFile) Name() string { return f.name }

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (f osFile) Sync() error {
	for {
		if err := syscall.Fdatasync(int(f.Fd())); err != syscall.EINTR {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}
