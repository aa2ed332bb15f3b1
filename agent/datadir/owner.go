package datadir

import (
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/shell"
)

// serviceUser is the account that the package creates for the agent.
const serviceUser = "framedb"

// CheckOwner keeps two users from mixing their files in a data directory. Root is
// refused in another user's directory; any other user is refused where root has
// left files that only root can write.
//
// Errors: ErrConflict.
func CheckOwner(dir string, uid int) error {
	if uid == 0 {
		return checkRoot(dir, inContainer())
	}
	for _, part := range []string{LockFile, RaftDir, ProcessDir, SpoolDir} {
		if path := findRootFile(filepath.Join(dir, part)); path != "" {
			return wire.InField("data_dir", wire.Errorf(wire.CodeConflict,
				"%s belongs to root, probably from a start as root: stop any Redis that root started there, then run %s",
				path, shell.Join("chown", "-R", userName(uid), dir)))
		}
	}
	return nil
}

func checkRoot(dir string, container bool) error {
	owner := agentUser(dir, container)
	if owner == 0 || mapsOwners(dir) {
		return nil
	}
	return wire.InField("data_dir", wire.Errorf(wire.CodeConflict,
		"%[1]s belongs to user %[2]s, who could not use files that root creates: run this command with %[3]s, or hand the directory over with %[4]s",
		dir, userName(owner), shell.Join("sudo", "-u", userName(owner)), shell.Join("chown", "-R", "root", dir)))
}

// agentUser returns the ID of the user that should run the agent in dir, or 0. That is the
// owner of the lock file or, before the first start, the owner of the directory. A
// container's volume has an arbitrary owner, so there the directory's owner counts only if
// it is serviceUser.
func agentUser(dir string, container bool) int {
	if lock, err := os.Stat(filepath.Join(dir, LockFile)); err == nil {
		return ownerOf(lock)
	}
	info, err := os.Stat(dir)
	if err != nil {
		return 0
	}
	account, err := user.LookupId(strconv.Itoa(ownerOf(info)))
	if err != nil || container && account.Username != serviceUser {
		return 0
	}
	return ownerOf(info)
}

// inContainer recognizes Docker, Podman, Kubernetes, and the first process of any
// other runtime.
func inContainer() bool {
	_, errDocker := os.Stat("/.dockerenv")
	_, errPodman := os.Stat("/run/.containerenv")
	return errDocker == nil || errPodman == nil || os.Getenv("KUBERNETES_SERVICE_HOST") != "" || os.Getpid() == 1
}

// mapsOwners reports whether the file system gives this process's new files to
// another user, as NFS does with root_squash.
func mapsOwners(dir string) bool {
	f, err := os.CreateTemp(dir, ".owner-")
	if err != nil {
		return false
	}
	defer os.Remove(f.Name())
	defer f.Close()
	info, err := f.Stat()
	return err == nil && ownerOf(info) != os.Geteuid()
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
