package localfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// The reasons for a copy. Python's _storage/link.py has the same.
const (
	whyWritable = "this program could change the stored file: " +
		"run it as neither root nor the agent's user, or mount the agent's bodies and cache read-only"
	whyUnreachable = "this program cannot reach the stored file in %s: " +
		"let it enter the agent's data directory, " +
		"or mount the agent's bodies and cache read-only at the agent's paths"
	whyUnshared = "other processes cannot open this program's descriptors: start it as its final user, with /proc"
	whyLogged   = "SQLite writes beside a database in WAL mode: store it with journal_mode=DELETE"
)

// linkTarget returns the target of a link to a file, or else why there is none. Both may be empty.
func (p *Path) linkTarget(from Source) (target, whyNot string) {
	target = sharedPath(from.File)
	if target == "" {
		return "", whyUnshared
	}
	if from.Unguarded {
		return target, ""
	}

	// The agent's descriptor belongs to the agent's mount, which is writable. This one belongs to ours.
	own, whyNot := reopen(target)
	switch {
	case own == nil:
		return "", whyNot
	case mayChange(own):
		whyNot = whyWritable
	case hasWriteAheadLog(own):
		whyNot = whyLogged
	default:
		p.linked = own
		return sharedPath(own), ""
	}

	own.Close()
	return "", whyNot
}

// sharedPath returns the path by which this user's other processes can open file, or "".
func sharedPath(file *os.File) string {
	pid, err := os.Readlink("/proc/self")
	if err != nil {
		return ""
	}

	// The folder is closed to them if this process has changed its user.
	folder := "/proc/" + pid + "/fd"
	var info unix.Stat_t
	if unix.Stat(folder, &info) != nil || int(info.Uid) != os.Geteuid() {
		return ""
	}

	path := fmt.Sprintf("%s/%d", folder, file.Fd())
	again, err := os.Open(path)
	if err != nil {
		return ""
	}
	again.Close()
	return path
}

// reopen opens the file of a descriptor's path by its name, as a library does that resolves links.
func reopen(descriptor string) (file *os.File, whyNot string) {
	name, err := os.Readlink(descriptor)
	if err != nil || strings.HasSuffix(name, " (deleted)") {
		return nil, ""
	}

	// In a container, the name may be that of another file.
	want, _ := os.Stat(descriptor)
	if got, err := os.Stat(name); err == nil && os.SameFile(got, want) {
		if file, err := os.Open(name); err == nil {
			return file, ""
		}
	}
	return nil, fmt.Sprintf(whyUnreachable, filepath.Dir(name))
}

// nameOf returns the name by which this program can open a file, or "".
func nameOf(file *os.File) string {
	own, _ := reopen(fmt.Sprintf("/proc/self/fd/%d", file.Fd()))
	if own == nil {
		return ""
	}

	own.Close()
	return own.Name()
}

// mayChange reports whether this program or a child could write, replace or delete a file by its name.
func mayChange(file *os.File) bool {
	var mount unix.Statfs_t
	var info unix.Stat_t
	if unix.Fstatfs(int(file.Fd()), &mount) != nil || unix.Fstat(int(file.Fd()), &info) != nil {
		return true
	}
	if mount.Flags&unix.ST_RDONLY != 0 {
		return false
	}

	// The mode does not bind root, and the owner can change it.
	users := []int{os.Getuid(), os.Geteuid()}
	if slices.Contains(users, 0) || slices.Contains(users, int(info.Uid)) {
		return true
	}

	// Unlike access(2), an open also counts capabilities. It changes nothing.
	writable, err := os.OpenFile(file.Name(), os.O_WRONLY, 0)
	writable.Close()
	return !errors.Is(err, os.ErrPermission) || unix.Access(filepath.Dir(file.Name()), unix.W_OK) == nil
}

// hasWriteAheadLog reports whether file is an SQLite database that cannot be read in a read-only folder.
func hasWriteAheadLog(file *os.File) bool {
	const magic, versionOffset, walVersion = "SQLite format 3\x00", 19, 2

	var head [versionOffset + 1]byte
	_, err := file.ReadAt(head[:], 0)
	return err == nil && string(head[:len(magic)]) == magic && head[versionOffset] == walVersion
}

// clone makes to a reflink of from, if both lie on one file system that has those.
func clone(to, from *os.File) bool { return unix.IoctlFileClone(int(to.Fd()), int(from.Fd())) == nil }

// hasRoom is also true if the disk of file does not tell its size.
func hasRoom(file *os.File, size int64) bool {
	var disk unix.Statfs_t
	if unix.Fstatfs(int(file.Fd()), &disk) != nil || disk.Blocks == 0 {
		return true
	}
	return int64(disk.Bavail)*int64(disk.Bsize) >= size
}
