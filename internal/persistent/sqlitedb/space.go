package sqlitedb

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

const (
	// growthStep is the least by which the file's allocation grows, while the disk has that much.
	growthStep = 1 << 20
	// logReserve is the allocation of the WAL. SQLite checkpoints it at 1,000 pages, which are 4 MB, and
	// then writes it from its start again.
	logReserve = 6 << 20
)

// space allocates the blocks of a database before SQLite writes them. So each committed page can be
// checkpointed, and the WAL has room for deletes, also when something else has filled the disk.
type space struct {
	file      *os.File
	opened    fs.FileInfo
	allocated int64
}

func openSpace(path string) (*space, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}

	opened, err := file.Stat()
	if err == nil {
		err = checkHeader(file)
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return &space{file: file, opened: opened, allocated: opened.Size()}, nil
}

func (s *space) close() error { return s.file.Close() }

// reserveLog does what it can: a database on a full disk must still be read.
func (s *space) reserveLog() {
	if log, err := os.OpenFile(s.file.Name()+"-wal", os.O_RDWR, 0); err == nil {
		_ = allocate(log, 0, logReserve)
		log.Close()
	}
}

// grow makes sure that the file can have this size.
func (s *space) grow(size int64) error {
	if size <= s.allocated {
		return nil
	}

	var err error
	for _, end := range []int64{size + growthStep, size} {
		if err = allocate(s.file, s.allocated, end); err == nil {
			s.allocated = end
			return nil
		}
	}
	return err
}

// allocate leaves the file's size as it is. It does nothing on a file system that cannot allocate.
func allocate(file *os.File, from, to int64) error {
	for {
		switch err := unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_KEEP_SIZE, from, to-from); {
		case err == nil, errors.Is(err, errors.ErrUnsupported):
			return nil
		case err != unix.EINTR:
			return &fs.PathError{Op: "allocate", Path: file.Name(), Err: err}
		}
	}
}
