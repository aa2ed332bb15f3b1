package filerun

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/lib/destination"
)

// syncEvery bounds the progress that a power cut can take. A killed process loses no written line.
const syncEvery = time.Second

// journal is a progress file on the disk. It is not safe for concurrent use.
type journal struct {
	path string   // after its links
	file *os.File // locked; nil while it does not exist

	size     int64 // 0 until this call has replaced the file
	synced   int64
	syncedAt time.Time
	broken   error // a write has failed, so the file may end with a part of a line
}

// find follows the links of the file's name. It refuses a stream, which could not be read again.
func (j *journal) find(name string) error {
	to, err := destination.Find(name)
	if err != nil {
		return err
	}
	if to.IsStream() {
		return usagef("%s cannot keep the progress for the next call: give a regular file, or omit --resume", name)
	}
	j.path = to.Path
	return nil
}

// lock opens the file, and keeps other commands from using it.
func (j *journal) lock() error {
	file, err := os.OpenFile(j.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}

	// Other errors mean that the file system has no locks. Lines cannot mix even then, because each
	// call appends only to a file that it has created.
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		file.Close()
		return wire.Errorf(wire.CodeConflict, "another command is using %s: stop that one, or give another file", j.path)
	}

	j.unlock()
	j.file = file
	return nil
}

func (j *journal) unlock() {
	if j.file != nil {
		syscall.Flock(int(j.file.Fd()), syscall.LOCK_UN) // a child that is just starting shares the descriptor
		j.file.Close()
		j.file = nil
	}
}

// read locks the file and returns its text. Of anything but format 2, it reads little more than
// format 1 allows.
func (j *journal) read() (text string, exists bool, err error) {
	info, err := os.Stat(j.path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", false, nil
	} else if err != nil {
		return "", false, err
	}
	if err := j.lock(); err != nil {
		return "", false, err
	}

	var b strings.Builder
	_, err = io.Copy(&b, io.LimitReader(j.file, maxProgress+1))
	if err == nil && strings.HasPrefix(b.String(), journalPrefix) {
		b.Grow(int(info.Size()))
		_, err = io.Copy(&b, j.file)
	}
	return b.String(), true, err
}

// checkWritable returns an error if the file could not be replaced. It leaves nothing behind.
func (j *journal) checkWritable() error {
	dir, _ := filepath.Split(j.path)
	trial, err := os.CreateTemp(dir+".", ".*.part")
	if err == nil {
		defer os.Remove(trial.Name())
		_, err = trial.Write(encodeHead(0, false)) // an empty file fits on a full disk
		err = cmp.Or(err, trial.Close())
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", j.path, cmp.Or(errors.Unwrap(err), err))
	}
	return nil
}

// replace writes the whole file anew, without outdated or torn lines.
func (j *journal) replace(c *journalContent) error {
	text := c.encode()
	if err := atomicfile.Write(j.path, text, 0o666); err != nil {
		return err
	}
	if err := j.lock(); err != nil {
		return err
	}

	j.size = int64(len(text))
	j.synced, j.syncedAt = j.size, time.Now()
	return nil
}

// append adds lines, which may be none, after replace.
func (j *journal) append(lines []byte) error {
	if j.broken == nil && len(lines) > 0 {
		_, j.broken = j.file.WriteAt(lines, j.size)
		j.size += int64(len(lines))
	}
	if j.broken == nil && j.size > j.synced && time.Since(j.syncedAt) >= syncEvery {
		j.broken = j.sync(false)
	}
	return j.broken
}

// sync brings the lines to the disk, and only then lets the head say so.
func (j *journal) sync(closed bool) error {
	j.synced, j.syncedAt = j.size, time.Now()
	if err := j.file.Sync(); err != nil {
		return err
	}
	_, err := j.file.WriteAt(encodeHead(j.size, closed), 0)
	return err
}

// close completes the file, if this call has written it, and unlocks it.
func (j *journal) close() error {
	defer j.unlock()
	if j.file == nil || j.size == 0 || j.broken != nil {
		return nil
	}
	return j.sync(true)
}
