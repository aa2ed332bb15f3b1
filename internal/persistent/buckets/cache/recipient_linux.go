package cache

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// aclAttribute is the extended attribute of a POSIX access control list.
const aclAttribute = "system.posix_acl_access"

// mayHave reports whether a read-only descriptor gives the recipient no new right but reading. Through /proc,
// a program can open it again as the file's own mode allows, whatever the directories above it say.
func (r *Recipient) mayHave(file *os.File) bool {
	if r == nil {
		return true
	}

	var info unix.Stat_t
	if unix.Fstat(int(file.Fd()), &info) != nil {
		return false
	}
	descriptor := fmt.Sprintf("/proc/self/fd/%d", file.Fd())
	if !r.mayChange(descriptor, &info) {
		return true
	}

	var mount unix.Statfs_t
	if unix.Fstatfs(int(file.Fd()), &mount) == nil && mount.Flags&unix.ST_RDONLY != 0 {
		return true
	}

	// Users can change their own files by name anyway. A stranger may be in a container that lacks the directory.
	if info.Uid != r.User && !slices.Contains(r.Groups, info.Gid) {
		return false
	}
	path, err := os.Readlink(descriptor)
	return err == nil && r.reaches(path)
}

// mayChange reports whether a file's own rights may let the recipient write. Its owner can change those.
func (r *Recipient) mayChange(path string, info *unix.Stat_t) bool {
	if info.Uid == r.User || info.Mode&unix.S_IWOTH != 0 {
		return true
	}

	// With an access control list, the group's bits bound what any entry allows.
	return info.Mode&unix.S_IWGRP != 0 && (r.Groups == nil || slices.Contains(r.Groups, info.Gid) || mayHaveACL(path))
}

// reaches reports whether the recipient can certainly enter all directories above a path.
func (r *Recipient) reaches(path string) bool {
	for path != filepath.Dir(path) {
		path = filepath.Dir(path)
		if !r.enters(path) {
			return false
		}
	}
	return true
}

func (r *Recipient) enters(dir string) bool {
	var info unix.Stat_t
	if unix.Lstat(dir, &info) != nil || info.Mode&unix.S_IFMT != unix.S_IFDIR {
		return false
	}

	switch {
	case info.Uid == r.User:
		return info.Mode&unix.S_IXUSR != 0
	case mayHaveACL(dir):
		return false
	case slices.Contains(r.Groups, info.Gid):
		return info.Mode&unix.S_IXGRP != 0
	}
	return info.Mode&unix.S_IXOTH != 0 && (r.Groups != nil || info.Mode&unix.S_IXGRP != 0)
}

func mayHaveACL(path string) bool {
	_, err := unix.Getxattr(path, aclAttribute, nil)
	return !errors.Is(err, unix.ENODATA) && !errors.Is(err, unix.EOPNOTSUPP)
}
