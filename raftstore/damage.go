package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/framedb/framedb/client/wire"
)

// damaged adds the remedy to an error about an unreadable Dir. err names the file.
func damaged(dir string, err error) error {
	return fmt.Errorf("%w. If other agents have its data, move the directory away and start this agent with expect 0: it will copy their state. "+
		"If it was the only agent, restore the directory from a copy, or move it away to begin empty. "+
		"An empty log knows no buckets and instances: keep their folders, and bring each bucket back with framedb bucket adopt. If most voters are lost, see framedb raft recover", damage{dir, err})
}

// damage is the error of damaged without its remedy.
type damage struct {
	dir   string
	cause error
}

func (d damage) Error() string { return fmt.Sprintf("%s is damaged: %v", d.dir, d.cause) }

func (d damage) Unwrap() error { return d.cause }

// DamagedDir lets the personal agent find the error, to which it adds a remedy of its own.
func (d damage) DamagedDir() string { return d.dir }

// lockDir locks dir until unlockDir or the end of the process. Errors: ErrConflict.
func lockDir(dir string) (*os.File, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", dir, err)
	}
	if err := syscall.Flock(int(d.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = d.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, wire.Errorf(wire.CodeConflict, "%s is in use by another agent: stop that one, or give this one a data directory of its own", dir)
		}
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return d, nil
}

// unlockDir releases the lock explicitly. Closing d is not enough while a child process
// that is being started holds a copy of it.
func unlockDir(d *os.File) error {
	return errors.Join(syscall.Flock(int(d.Fd()), syscall.LOCK_UN), d.Close())
}

// checkNew returns an error if dir, which has no log, has been used before. The snapshot
// directory proves that: it is created after the log and before Raft starts.
func checkNew(dir string) error {
	_, err := os.Stat(filepath.Join(dir, snapshotDir))
	switch {
	case err == nil:
		return damaged(dir, fmt.Errorf("%s is missing", filepath.Join(dir, logDir)))
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return fmt.Errorf("open %s: %w", dir, err)
}
