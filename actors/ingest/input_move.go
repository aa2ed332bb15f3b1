package ingest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/framedb/framedb/actors/ingest/watch"
	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// changedError reports that a file is being written again. The file therefore stays in the
// watched directory, under the given name.
type changedError struct{ name string }

func (e changedError) Error() string { return e.name + " is being written again" }

// move moves a file into dir, which may be on another file system. It never
// replaces a file there.
func (d *dirFetcher) move(f watch.File, dir string) error {
	to := filepath.Join(dir, f.Name)
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	to, err := freeName(to, f.At)
	if err != nil {
		return err
	}
	if err = d.rename(f, to); err == nil {
		d.retain(f, to)
	}
	if !errors.Is(err, syscall.EXDEV) {
		return err
	}
	if err := copyFile(d.dir.Path(f.Name), to); err != nil {
		return err
	}
	os.Chtimes(to, time.Time{}, f.At) // not every file system allows it
	if err = d.remove(f); err != nil && !errors.Is(err, fs.ErrNotExist) {
		os.Remove(to) // the retry copies it again
	}
	return err
}

// remove renames a file to a hidden name and then deletes it; see rename. If a crash
// leaves the hidden file behind, the next removal replaces it. A file with a grace period
// is passed to removeLater instead, if possible.
func (d *dirFetcher) remove(f watch.File) error {
	path := d.dir.Path(f.Name)
	unguard := func() {}
	if f.Grace > 0 {
		if err := d.removeLater(f); err == nil || errors.As(err, new(changedError)) {
			return err
		}
		unguard = d.dir.Guard(path, f.Name, true) // the disk is full, or the file is on another mount
	}
	hidden := filepath.Join(filepath.Dir(path), d.hiddenName())
	switch err := d.rename(f, hidden); {
	case err == nil:
		return os.Remove(hidden)
	case errors.As(err, new(changedError)), errors.Is(err, fs.ErrNotExist):
		unguard()
		return err
	}
	return os.Remove(path) // a full disk can refuse the rename
}

// rename renames a file and then checks that it is unchanged. The check comes second
// because a writer can still open or replace the file until it is renamed. A changed file
// is moved back.
func (d *dirFetcher) rename(f watch.File, to string) error {
	from := d.dir.Path(f.Name)
	if err := os.Rename(from, to); err != nil || !d.dir.Changed(f, to) {
		return err
	}
	name, err := d.moveBack(to, f.Name)
	return errors.Join(changedError{name}, err)
}

// moveBack returns the file at path to the watched directory. It returns the file's
// name there, which has a timestamp if a newer file uses the original name.
func (d *dirFetcher) moveBack(path, name string) (string, error) {
	to := d.dir.Path(name)
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil || watch.RenameNew(path, to) == nil {
		return name, err
	}
	if os.Link(path, to) == nil { // for file systems without RenameNew
		return name, os.Remove(path)
	}
	name = withTimestamp(timestampPattern.ReplaceAllString(name, ""), time.Now())
	return name, os.Rename(path, d.dir.Path(name))
}

// timestampPattern matches the time that stamped inserts.
var timestampPattern = regexp.MustCompile(`~\d{8}T\d{6}\.\d{9}`)

// withTimestamp inserts a time before the extension of a file name.
func withTimestamp(path string, at time.Time) string {
	ext := filepath.Ext(path)
	return strings.TrimSuffix(path, ext) + "~" + at.UTC().Format("20060102T150405.000000000") + ext
}

// freeName returns path, or path with a timestamp if that name is in use.
func freeName(path string, at time.Time) (string, error) {
	for wanted := path; ; {
		_, err := os.Lstat(path)
		if errors.Is(err, fs.ErrNotExist) {
			return path, nil
		}
		if err != nil {
			return "", err
		}
		path = withTimestamp(wanted, at)
		at = at.Add(time.Nanosecond)
	}
}

// copyFile copies a file atomically.
func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	return atomicfile.Copy(to, in, 0o666)
}
