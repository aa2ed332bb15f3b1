package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

func TestDataDirectoryOfAnotherUserIsRefused(t *testing.T) {
	dir, service := t.TempDir(), os.Geteuid()
	lock := filepath.Join(dir, LockFile)
	if err := os.WriteFile(lock, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	expectError := func(err error, words ...string) {
		t.Helper()
		for _, word := range words {
			if !strings.Contains(fmt.Sprint(err), word) {
				t.Errorf("%q is not in %v", word, err)
			}
		}
	}
	if service == 0 { // only root can set these cases up
		service = 12345
		expectError(CheckOwner(dir, service), lock+" belongs to root", "chown -R")
		if err := errors.Join(CheckOwner(dir, 0), os.Chown(lock, service, service)); err != nil {
			t.Fatal(err)
		}
		_, err := Open(dir)
		expectError(err, "sudo -u")
	}
	expectError(CheckOwner(dir, 0), "sudo -u "+userName(service))
	if err := CheckOwner(dir, service); err != nil {
		t.Error(err)
	}
}

// chownToNonRoot makes sure that dir belongs to an account other than root.
func chownToNonRoot(t *testing.T, dir string) (uid int) {
	const nobody = 65534
	uid = cmp.Or(os.Geteuid(), nobody)
	if err := os.Chown(dir, uid, -1); err != nil {
		t.Fatal(err)
	}
	return uid
}

func TestFirstStartAsRootLeavesNoFiles(t *testing.T) {
	dir := reachableDir(t)
	uid := chownToNonRoot(t, dir)
	if err := checkRoot(dir, false); !strings.Contains(fmt.Sprint(err), "sudo -u "+userName(uid)) {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestRootRestartsOnAVolumeThatMapsOwners(t *testing.T) {
	dir := reachableDir(t)
	uid := chownToNonRoot(t, dir)
	// With another fsuid, this thread's new files get that owner, as on such a volume.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	err := errors.Join(syscall.Setfsuid(uid), os.WriteFile(filepath.Join(dir, LockFile), nil, 0o600), CheckOwner(dir, os.Geteuid()))
	if err := errors.Join(err, syscall.Setfsuid(os.Geteuid())); err != nil {
		t.Error(err)
	}
	if _, err := Clean([]string{dir}, false); err != nil {
		t.Errorf("deleting another user's directory: %v", err)
	}
}

// reachableDir returns a directory whose parents other users may enter, unlike those of t.TempDir.
func reachableDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "framedb-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}
