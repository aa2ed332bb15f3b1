package process

import (
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// processAttr makes a process the leader of its own session, so that signals from our
// terminal or to our process group do not reach it.
func processAttr(dieWithParent bool) *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{Setsid: true}
	if dieWithParent {
		attr.Pdeathsig = syscall.SIGKILL
	}
	return attr
}

// startProcess starts a server without the agent's ambient capabilities, such as CAP_LEASE.
// These belong to a thread and only affect its children, so the agent loses nothing.
func startProcess(program string, argv []string, attr *os.ProcAttr) (*os.Process, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0) // fails only on a kernel that has none
	return os.StartProcess(program, argv, attr)
}

// MachineMemory is the memory of this machine in bytes, 0 when unknown.
func MachineMemory() int64 {
	var info syscall.Sysinfo_t
	if err := syscall.Sysinfo(&info); err != nil {
		return 0
	}
	return int64(info.Totalram) * int64(info.Unit)
}
