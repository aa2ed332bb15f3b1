package folders

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// modePrivate is the mode of a new folder.
	modePrivate fs.FileMode = 0o700
	// modePassable lets all users open a file whose name they know. They cannot list the names.
	modePassable fs.FileMode = 0o711
)

// MakeReachable lets a program of another user open a body by its name, which it learns from the
// descriptor. Libraries that resolve links need that. If it fails, the program makes a copy.
//
// It changes only folders that have the agent's own mode, and only if that exposes nothing else.
func (d *Dir) MakeReachable(name bodies.Name) {
	if folder := filepath.Dir(d.pathOf(name)); isPrivate(folder) {
		makePassable(folder)
	}

	for _, folder := range []string{d.path, filepath.Dir(d.path)} {
		if isPrivate(folder) && !shieldsAnything(folder) {
			makePassable(folder)
		}
	}
}

// WithoutName takes the name of a body out of an error of the file system. Whoever knows the name can
// read the body, and such errors reach logs, findings and the status of jobs.
func WithoutName(err error) error {
	failed, hasPath := errors.AsType[*fs.PathError](err)
	if !hasPath {
		return err
	}

	name, _, _ := strings.Cut(filepath.Base(failed.Path), ".")
	if _, invalid := bodies.ParseName(name); invalid != nil {
		return err
	}
	return &fs.PathError{Op: failed.Op, Path: "a file in " + filepath.Dir(failed.Path), Err: failed.Err}
}

func isPrivate(folder string) bool {
	info, err := os.Stat(folder)
	return err == nil && info.Mode().Perm() == modePrivate
}

func makePassable(folder string) {
	if info, err := os.Stat(folder); err == nil {
		os.Chmod(folder, info.Mode()|modePassable)
	}
}

// shieldsAnything reports whether only the mode of a folder keeps others from reading something in it.
// That may be a file of the administrator, or a bucket that was copied without its modes.
func shieldsAnything(folder string) bool {
	entries, err := os.ReadDir(folder)

	return err != nil || slices.ContainsFunc(entries, func(entry fs.DirEntry) bool {
		info, err := entry.Info()
		if err != nil {
			return true
		}

		isClosed := info.Mode().Perm()&^modePrivate == 0
		isPassable := info.IsDir() && info.Mode().Perm() == modePassable
		return !isClosed && !isPassable
	})
}
