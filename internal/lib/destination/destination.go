// Package destination writes to a path that a user has named, which may be a file, a symbolic
// link, a device, a pipe or an open descriptor such as /dev/stdout.
//
// Links are followed. A regular file is replaced in one step. Anything else is a stream: it gets
// the bytes in their order, and is never read, synced, truncated, replaced or removed.
// Python's _storage/destination.py has the same rules.
package destination

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// maxLinks is the most links that Linux follows in one path.
const maxLinks = 40

// Destination is what a path leads to.
type Destination struct {
	// Path is the path after its links. It may have ".." after a link to a directory, so cleaning
	// it, as filepath.Join and filepath.Dir do, can lead elsewhere.
	Path string

	info       fs.FileInfo // nil if nothing is there
	descriptor *descriptor // nil unless Path names one
}

// Find follows the links of a name, also to a file that does not exist. It changes nothing.
func Find(name string) (Destination, error) {
	path := name
	for range maxLinks {
		// The text of a link such as /proc/self/fd/1 only describes an open file, so it is not followed.
		if d := descriptorAt(path); d != nil {
			info, err := os.Stat(path)
			return Destination{Path: path, info: info, descriptor: d}, err
		}

		info, err := os.Lstat(path)
		if errors.Is(err, fs.ErrNotExist) {
			return Destination{Path: path}, nil
		}
		if err != nil || info.Mode().Type() != fs.ModeSymlink {
			return Destination{Path: path, info: info}, err
		}

		if path, err = follow(path, info); err != nil {
			return Destination{}, err
		}
	}
	return Destination{}, &fs.PathError{Op: "open", Path: name, Err: syscall.ELOOP}
}

// follow returns the target of a link. It applies the rule of Linux's fs.protected_symlinks,
// because the kernel does not see the links that a program reads itself.
func follow(link string, info fs.FileInfo) (string, error) {
	dir, _ := filepath.Split(link)
	dirInfo, err := os.Stat(cmp.Or(dir, "."))
	if err != nil {
		return "", err
	}

	const shared = fs.ModeSticky | 0o002 // as /tmp is
	isForeign := ownerOf(info) != os.Geteuid() && ownerOf(info) != ownerOf(dirInfo)
	if isForeign && dirInfo.Mode()&shared == shared {
		const reason = "is another user's link in a shared directory; give its target, or another path"
		return "", fmt.Errorf("%w: %s %s", fs.ErrPermission, link, reason)
	}

	target, err := os.Readlink(link)
	if err != nil || filepath.IsAbs(target) {
		return target, err
	}
	return dir + target, nil
}

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

// IsStream reports whether d is something other than a regular file or a free name.
func (d Destination) IsStream() bool {
	return d.descriptor != nil || (d.info != nil && !d.info.Mode().IsRegular())
}

// Shares reports whether d is a stream that w also writes to.
func (d Destination) Shares(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok || !d.IsStream() {
		return false
	}
	info, err := f.Stat()
	return err == nil && os.SameFile(d.info, info)
}

// Copy writes all of r. A regular file gets mode, less the umask, and stays as it was after an
// error. A stream keeps its mode, and what it has got before the error.
func (d Destination) Copy(ctx context.Context, r io.Reader, mode fs.FileMode) error {
	if d.IsStream() {
		return d.stream(ctx, r, mode)
	}
	return atomicfile.CopyShared(d.Path, r, mode)
}

// MakeDir is like os.MkdirAll, but also creates the target of a dangling link.
func MakeDir(name string, mode fs.FileMode) error {
	if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
		d, err := Find(strings.TrimRight(name, "/"))
		if err != nil {
			return err
		}
		name = d.Path
	}
	return os.MkdirAll(name, mode)
}

// CheckEntry returns an error if path is a device, a pipe or a socket, or a link to one.
//
// It is for a file below a named directory, whose name comes from stored data. Such a name must not
// choose where bytes go. So the caller does not use [Find], and its rename replaces a link.
func CheckEntry(path string) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return fmt.Errorf("%s is not a regular file: move it away, or give another directory", path)
	}
	return nil
}
