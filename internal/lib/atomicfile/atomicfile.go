// Package atomicfile replaces files so that a crash or a power loss leaves either the old
// content or the new.
package atomicfile

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Write replaces the file at path with content, and returns when the file and its directory
// are synced. The file gets mode, less the umask.
//
// It writes to path + ".part" first, which also replaces what a crash left there. Two calls
// for one path must not overlap.
func Write(path string, content []byte, mode fs.FileMode) error {
	return replace(path, path+".part", bytes.NewReader(content), mode, 0)
}

// Copy is like [Write], but reads the content from r. It suits directories that others write
// to, because it fails if the temporary name is a symbolic link.
func Copy(path string, r io.Reader, mode fs.FileMode) error {
	return replace(path, path+".part", r, mode, syscall.O_NOFOLLOW)
}

// CopyShared is like [Copy], for a path that several programs may write at once. Its temporary name is hidden
// and random, so the next call does not replace what a crash leaves.
func CopyShared(path string, r io.Reader, mode fs.FileMode) error {
	dir, _ := filepath.Split(path)
	return replace(path, dir+".framedb-"+rand.Text()+".part", r, mode, os.O_EXCL)
}

func replace(path, part string, r io.Reader, mode fs.FileMode, flag int) error {
	f, err := os.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|flag, mode)
	if err != nil {
		return err
	}
	if _, err = io.Copy(f, r); err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err == nil {
		err = os.Rename(part, path)
	}
	if err != nil {
		os.Remove(part)
		return err
	}
	dir, _ := filepath.Split(path) // Dir would drop a link that ".." follows
	return TrySyncDir(dir + ".")
}

// SyncDir makes the creations, renames and removals in a directory survive a power failure.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// TrySyncDir is like [SyncDir], but accepts a directory that cannot be synced: one that may be
// written but not listed, or one on some network file systems.
func TrySyncDir(path string) error {
	err := SyncDir(path)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}
