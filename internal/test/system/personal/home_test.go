package personal

import (
	"os"
	"os/exec"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// admin runs a command of the machine's administrator.
func admin(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%q: %v: %s", args, err, out)
	}
}

// mountData mounts a file system as the user's XDG_DATA_HOME.
func (u *user) mountData(args ...string) {
	if os.Geteuid() != 0 {
		u.t.Skip("only root can mount")
	}

	agenttest.Must(u.t, os.Mkdir(u.path("data"), 0o700))
	admin(u.t, append(append([]string{"mount"}, args...), u.path("data"))...)
	u.t.Cleanup(func() {
		u.run("agent stop", 0)
		admin(u.t, "umount", "--lazy", u.path("data"))
	})
}

func TestHomeThatIsFullOrReadOnlyNamesTheRemedyAndLosesNothing(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("docs/a.txt", "one")
	u.mountData("-t", "tmpfs", "-o", "size=1m", "none")

	u.run("job run ./docs"+countWords, 5, "no space left", "free some space, or set XDG_DATA_HOME")
	admin(t, "mount", "-o", "remount,size=2g", u.path("data"))
	u.run("job run ./docs"+countWords, 0, summary+"words 1 0 0 1")
	u.run("agent stop", 0)

	// Only this mount becomes read-only, so a file that a dying process has open does not prevent it.
	admin(t, "mount", "--bind", "-o", "ro", u.path("data"), u.path("data"))
	_, err := u.try("job run ./docs"+countWords, 5, "read-only file system", "set XDG_DATA_HOME")
	admin(t, "umount", "--lazy", u.path("data"))
	agenttest.Must(t, err)

	u.run("job run ./docs"+countWords, 0, summary+"words 1 0 0 0")
}

func TestHomeOnFUSEIsRefused(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("docs/a.txt", "one")

	u.write("image", string(make([]byte, 4<<20)))
	admin(t, "mkfs.exfat", u.path("image"))
	u.mountData("-t", "exfat-fuse", "-o", "loop", u.path("image"))

	u.run("job run ./docs"+countWords, 5, "a network or FUSE file system", "set XDG_DATA_HOME")
}
