package agenttest

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// LimitDisk puts the data directory on a tmpfs of this size, such as "16m", from the next Start.
// Only the agent and its servers see that mount, and it vanishes with them. So the test cannot
// reach their unix sockets.
func (a *Agent) LimitDisk(size string) {
	const script = `mount --make-rprivate / && mount -t tmpfs -o "size=$1" tmpfs "$2" && shift 2 && exec "$@"`
	a.Prefix = []string{"sh", "-c", script, "sh", size, a.Dir}
	a.Attr = syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS}

	// Another user than root may mount in a user namespace.
	if os.Getuid() != 0 {
		a.Attr.Cloneflags |= syscall.CLONE_NEWUSER
		a.Attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		a.Attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
}

// FillDisk fills the tmpfs of [Agent.LimitDisk] with a file, and returns that file's path.
func (a *Agent) FillDisk() string {
	a.T.Helper()
	if a.Attr.Cloneflags&syscall.CLONE_NEWNS == 0 {
		a.T.Fatal("the agent has no disk of its own: call LimitDisk before its start")
	}

	path := fmt.Sprintf("/proc/%d/root%s/filler", a.PID(), a.Dir)
	file, err := os.Create(path)
	Must(a.T, err)
	defer file.Close()

	block := make([]byte, 4096)
	for err == nil {
		_, err = file.Write(block)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		a.T.Fatal(err)
	}
	return path
}

// LoseDisk kills the agent and empties its data directory.
func (a *Agent) LoseDisk() {
	a.T.Helper()
	a.Kill()
	Must(a.T, os.RemoveAll(a.Dir))
	Must(a.T, os.Mkdir(a.Dir, 0o700))
}
