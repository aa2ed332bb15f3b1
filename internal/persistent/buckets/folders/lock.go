package folders

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// lockFile is locked by the agent that serves the folder. A disk may be mounted on several machines.
const lockFile = "lock"

// lockAttempts limits how often take gives way to an agent that only tests the lock.
const lockAttempts = 8

// folderLocks has the open lock files of the folders that this agent serves.
type folderLocks struct {
	mu   sync.Mutex          // held during I/O, so that this agent never takes its own lock for another's
	held map[string]*os.File // by folder
}

// take locks a folder if it can. A full or read-only disk may refuse a new lock file.
func (l *folderLocks) take(folder string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.holdsLocked(folder) {
		return
	}

	for range lockAttempts {
		file, err := lock(folder, os.O_CREATE, syscall.LOCK_EX)
		if err == nil {
			if l.held == nil {
				l.held = map[string]*os.File{}
			}
			l.held[folder] = file
			return
		}

		if !errors.Is(err, syscall.EWOULDBLOCK) || isLocked(folder) {
			return
		}
	}
}

// holdsLocked is false if the lock is that of another folder, which has had this path.
func (l *folderLocks) holdsLocked(folder string) bool {
	file := l.held[folder]
	if file == nil {
		return false
	}

	ours, ourErr := file.Stat()
	now, err := os.Stat(filepath.Join(folder, lockFile))
	if ourErr == nil && err == nil && os.SameFile(ours, now) {
		return true
	}

	unlock(file)
	delete(l.held, folder)
	return false
}

// isTaken reports whether another agent holds the lock of a folder. It changes no file.
func (l *folderLocks) isTaken(folder string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.holdsLocked(folder) && isLocked(folder)
}

func (l *folderLocks) release(folder string) {
	l.releaseIf(func(held string) bool { return held == folder })
}

func (l *folderLocks) releaseIf(isDone func(folder string) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for folder, file := range l.held {
		if isDone(folder) {
			unlock(file)
			delete(l.held, folder)
		}
	}
}

// isLocked reports whether any agent holds the lock of a folder. It tests with a shared lock, so that
// two agents that test at once do not take each other for the owner.
func isLocked(folder string) bool {
	file, err := lock(folder, 0, syscall.LOCK_SH)
	if err == nil {
		unlock(file)
	}
	return errors.Is(err, syscall.EWOULDBLOCK)
}

func lock(folder string, flags, how int) (*os.File, error) {
	path := filepath.Join(folder, lockFile)

	// NFS needs a writable file for an exclusive lock. A read-only disk of this machine does not.
	file, err := os.OpenFile(path, os.O_RDWR|flags, 0o600)
	if errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) {
		file, err = os.Open(path)
	}
	if err != nil {
		return nil, err
	}

	if err := syscall.Flock(int(file.Fd()), how|syscall.LOCK_NB); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// unlock does not rely on closing the file, because a child process shares the lock between its fork and exec.
func unlock(file *os.File) {
	_ = syscall.Flock(int(file.Fd()), syscall.LOCK_UN) // closing ends the lock in any case
	file.Close()
}
