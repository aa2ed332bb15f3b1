// Package freespace measures file systems.
package freespace

import (
	"math"
	"os"

	"golang.org/x/sys/unix"
)

// Unlimited is the free space of a file system without a size. Callers can add to it without an overflow.
const Unlimited = math.MaxInt64 / 2

// Space is the size of a file system and what unprivileged users can still write to it, in bytes.
type Space struct{ Size, Free int64 }

// Of measures the file system of a path. Some report no size, such as ramfs and many FUSE mounts. They are
// not full, so Size is 0 and Free is Unlimited. The same values come with an error.
func Of(path string) (Space, error) {
	return measure(func(fs *unix.Statfs_t) error { return unix.Statfs(path, fs) })
}

// OfFile is like Of, for an open file, which may have no name.
func OfFile(file *os.File) (Space, error) {
	return measure(func(fs *unix.Statfs_t) error { return unix.Fstatfs(int(file.Fd()), fs) })
}

func measure(stat func(*unix.Statfs_t) error) (Space, error) {
	var fs unix.Statfs_t
	if err := stat(&fs); err != nil || fs.Blocks == 0 {
		return Space{Free: Unlimited}, err
	}
	return Space{Size: int64(fs.Blocks) * int64(fs.Bsize), Free: int64(fs.Bavail) * int64(fs.Bsize)}, nil
}
