package health

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/test/testkit"
)

// mountPrivately returns a tmpfs that lives in the mount namespace of a child, which has run script in it.
func mountPrivately(t *testing.T, options, script string) string {
	dir := t.TempDir()
	child := exec.CommandContext(t.Context(), "sh", "-c",
		`mount --make-rprivate / && mount -t tmpfs -o "$1" tmpfs "$2" && cd "$2" && `+script+` && echo && exec sleep 600`, "sh", options, dir)
	child.Stderr = os.Stderr
	child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS}
	if os.Getuid() != 0 {
		child.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		child.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		child.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}

	out, err := child.StdoutPipe()
	if err == nil {
		err = child.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { child.Wait() })

	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatalf("the mount has failed: %v", err)
	}
	return fmt.Sprintf("/proc/%d/root%s", child.Process.Pid, dir)
}

func TestBucketOnAnUnwritableDiskIsAFinding(t *testing.T) {
	testkit.Slow(t) // `make test` must pass where users cannot create namespaces, as in a container
	t.Parallel()
	p := &wire.PersistentInstance{ID: "corpus"}
	p.Bodies = &wire.Bodies{Node: "n1", Identity: "0123456789abcdef"}
	const create = "mkdir corpus.0123456789abcdef"

	for want, dir := range map[string]string{
		"":                    mountPrivately(t, "size=1g", create),
		"read-only":           mountPrivately(t, "size=1g", create+` && mount -o remount,bind,ro "$2"`),
		"without free inodes": mountPrivately(t, "size=1g,nr_inodes=2", create),
	} {
		monitor := SpaceMonitor{Node: "n1", Buckets: buckets.New(buckets.Config{Node: "n1", Dir: dir})}
		found, err := monitor.measureBucket(t.Context(), p)
		if err != nil || (len(found) == 0) != (want == "") || !strings.Contains(fmt.Sprint(found), want) {
			t.Errorf("got %v and %v, want a finding only for %q", found, err, want)
		}
	}
}
