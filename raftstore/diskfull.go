package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/shell"
)

// isDiskFull reports whether err stems from a full disk, a quota or a file size limit.
func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG)
}

// explainWriteError adds the remedy to the error of a write in dir. It returns ErrDiskFull
// for lack of space. If err is inconclusive, it tries a small write, because Raft passes
// some causes on as text only.
func explainWriteError(dir string, err error) error {
	var known *wire.Error
	if err == nil || errors.As(err, &known) {
		return err
	}
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: the agent's user must own all files in %s; run chown -R %d %s", err, dir, os.Geteuid(), shell.Quote(dir))
	}
	if !isDiskFull(err) && !isDiskFull(probe(dir)) {
		return err
	}
	return diskFull(dir, err)
}

// probe writes 64 KiB to an unlinked file in dir.
func probe(dir string) error {
	f, err := os.CreateTemp(dir, "probe-*.tmp")
	if err != nil {
		return err
	}
	defer f.Close()
	if err := os.Remove(f.Name()); err != nil {
		return err
	}
	if _, err := f.Write(make([]byte, 64<<10)); err != nil {
		return err
	}
	return f.Sync()
}

// DiskFull returns ErrDiskFull if the last write to the Raft log ran out of space, and nil
// otherwise. It never blocks.
func (s *Store) DiskFull() error {
	if full := s.logs.full.Load(); full != nil {
		return full
	}
	return nil
}

// diskFull returns an ErrDiskFull that names the remedy.
func diskFull(path string, err error) *wire.Error {
	return wire.Errorf(wire.CodeDiskFull, "no space is left for %s: free space on its file system or raise the quota, then retry (%v)", path, err)
}
