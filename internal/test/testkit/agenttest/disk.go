package agenttest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// LimitDisk puts the data directory on a tmpfs of this size, such as "16m", from the next Start.
// Only the agent and its servers see that mount, and it vanishes with them. So the test cannot
// reach their unix sockets.
func (a *Agent) LimitDisk(size string) {
	// The working directory stays below the mount, so the secret can be copied from there.
	const script = `mount --make-rprivate / && (cd "$2" && mount -t tmpfs -o "size=$1" tmpfs "$2" && { [ ! -e secret ] || cp secret "$2"; }) &&
		shift 2 && exec "$@"`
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

// LoseFolder deletes a folder of the running agent in one instant, as a disk is lost. It suspends the agent
// meanwhile, which would otherwise write again what it finds missing, and so keep the folder from becoming empty.
func (a *Agent) LoseFolder(path string) {
	a.T.Helper()
	Must(a.T, a.Signal(syscall.SIGSTOP))
	defer a.Signal(syscall.SIGCONT)

	Must(a.T, os.RemoveAll(path))
}

// Disk is a file system of its own below an agent's data directory.
type Disk struct {
	agent *Agent
	image string
}

// MountDisk puts the data directory on an ext4 in a file. Call it before the first Start. It needs
// root, and otherwise skips the test with that reason.
func (a *Agent) MountDisk() Disk {
	a.T.Helper()
	if os.Geteuid() != 0 {
		a.T.Skip("a loop mount needs root")
	}

	image := filepath.Join(a.T.TempDir(), "disk")
	d := Disk{a, image}
	d.run("mkfs.ext4", "-q", "-d", a.Dir, image, "2G")

	// Nothing can kill a process that waits for a frozen disk. So a process of its own cleans up when
	// its input ends, even if the test has crashed.
	guard := exec.Command("sh", "-c", `read -r _; fsfreeze --unfreeze "$1"; umount --lazy "$1"`, "sh", a.Dir)
	guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := guard.StdinPipe()
	Must(a.T, err)
	Must(a.T, guard.Start())

	a.T.Cleanup(func() {
		_ = exec.Command("fsfreeze", "--unfreeze", a.Dir).Run() // it fails if the disk is not frozen
		a.PowerOff()
		input.Close()
		_ = guard.Wait()
	})

	d.run("mount", "-o", "loop", image, a.Dir)
	Must(a.T, os.Remove(filepath.Join(a.Dir, "lost+found")))
	return d
}

// Freeze makes each write hang until [Disk.Thaw].
func (d Disk) Freeze() { d.run("fsfreeze", "--freeze", d.agent.Dir) }

// Thaw lets the writes go on.
func (d Disk) Thaw() { d.run("fsfreeze", "--unfreeze", d.agent.Dir) }

// CutPower ends the agent and its servers. The disk then has only what was synced.
func (d Disk) CutPower() {
	a := d.agent
	a.T.Helper()

	// The processes end first, which syncs nothing. A sync that ext4's shutdown interrupts may report
	// success, and no process would live to acknowledge that after a real power cut.
	a.PowerOff()

	root, err := os.Open(a.Dir)
	Must(a.T, err)
	const shutDown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN
	Must(a.T, errors.Join(unix.IoctlSetPointerInt(int(root.Fd()), shutDown, withoutFlush), root.Close()))

	// Another test's child may have a copy of the mount, so the image gets a new file.
	d.run("umount", "--lazy", a.Dir)
	d.run("cp", "--sparse=always", d.image, d.image+".next")
	Must(a.T, os.Rename(d.image+".next", d.image))
	d.run("mount", "-o", "loop", d.image, a.Dir)
}

func (d Disk) run(program string, args ...string) {
	d.agent.T.Helper()
	_, err := Output(exec.Command(program, args...))
	Must(d.agent.T, err)
}
