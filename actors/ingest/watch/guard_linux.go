package watch

import (
	"os"

	"golang.org/x/sys/unix"
)

// maxKeptGuards bounds the watches on files that are not deleted. The kernel itself
// removes the watch on a deleted file when its last descriptor is closed.
const maxKeptGuards = 256

func (n *inotify) guard(path, name string, deleting bool) (cancel func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	wd, err := unix.InotifyAddWatch(n.fd, path, unix.IN_MODIFY|unix.IN_ONESHOT|unix.IN_DONT_FOLLOW)
	if err != nil {
		return func() {}
	}
	n.guards[int32(wd)] = name
	if !deleting {
		if n.kept = append(n.kept, wd); len(n.kept) > maxKeptGuards {
			unix.InotifyRmWatch(n.fd, uint32(n.kept[0]))
			n.kept = n.kept[1:]
		}
	}
	return func() { unix.InotifyRmWatch(n.fd, uint32(wd)) }
}

func (n *inotify) lateWrites() (names []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	names, n.late = n.late, nil
	return names
}

// RenameNew renames a file without replacing another. It fails if the new name exists or
// the file system does not support such a rename.
func RenameNew(from, to string) error {
	return os.NewSyscallError("renameat2", unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE))
}
