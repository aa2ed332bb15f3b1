package spool

import (
	"errors"
	"io"
	"os"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/freespace"
)

// File is the subset of file operations that a Log uses.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Truncate(size int64) error
	// Datasync flushes the file's data and length to disk.
	Datasync() error
}

// opener opens or creates a file for reading and writing.
type opener func(path string) (File, error)

type osFile struct{ *os.File }

func openFile(path string) (File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (f osFile) Datasync() error { return datasync(f.File) }

// diskError converts out-of-space errors to ErrDiskFull.
func diskError(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG) {
		e := wire.Errorf(wire.CodeDiskFull, "no space is left for the spool: %v", err)
		e.RetryAfter = retryDiskFull
		return e
	}
	return err
}

func freeBytes(dir string) (int64, error) {
	disk, err := freespace.Of(dir)
	return disk.Free, err
}
