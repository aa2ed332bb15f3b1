package agent

import (
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/framedb/framedb/client/wire"
)

// checkOwner keeps two users from mixing their files in a data directory. Root is
// refused where another user's agent has run; any other user is refused where root
// has left files that only root can write.
//
// Errors: ErrConflict.
func checkOwner(dir string, uid int) error {
	if uid == 0 {
		if info, err := os.Stat(filepath.Join(dir, lockFile)); err == nil && ownerOf(info) != 0 {
			return wire.InField("data_dir", wire.Errorf(wire.CodeConflict,
				"%[1]s belongs to user %[2]s, who could not use files that root creates: run this command with sudo -u %[2]s, or hand the directory over with chown -R root %[1]s",
				dir, userName(ownerOf(info))))
		}
		return nil
	}
	for _, part := range []string{lockFile, raftDir, processDir, spoolDir} {
		if path := findRootFile(filepath.Join(dir, part)); path != "" {
			return wire.InField("data_dir", wire.Errorf(wire.CodeConflict,
				"%s belongs to root, probably from a start as root: stop any Redis that root started there, then run chown -R %s %s", path, userName(uid), dir))
		}
	}
	return nil
}

// findRootFile returns a path below top that only root can write, or "".
func findRootFile(top string) (found string) {
	_ = filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.Name() == "lost+found" {
			return nil // whoever opens the file reports the error
		}
		if info, err := d.Info(); err == nil && ownerOf(info) == 0 && info.Mode()&0o022 == 0 {
			found = path
			return fs.SkipAll
		}
		return nil
	})
	return found
}

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

func userName(uid int) string {
	id := strconv.Itoa(uid)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}
