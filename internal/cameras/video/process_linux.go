package video

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// tieToParent makes the child end with this process. In its own group, it does not get the
// terminal's interrupt, which would look like the end of the video.
func tieToParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // also ends the children of a wrapper script
}

// terminate asks the child's group to exit.
func terminate(cmd *exec.Cmd) { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }

// newPipe returns the ends of one of ffmpeg's outputs. Raw pixels get a socket pair, from which one
// system call takes a whole picture.
func newPipe(raw, pictures bool) (io.ReadCloser, *os.File, error) {
	if !raw {
		r, w, err := os.Pipe()
		if err == nil && pictures { // holds a typical JPEG; larger pipes would soon exhaust the user's quota
			_, _ = unix.FcntlInt(w.Fd(), unix.F_SETPIPE_SZ, 256<<10) // a narrow pipe is only slower
		}
		return r, w, err
	}
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	_ = unix.SetsockoptInt(ends[1], unix.SOL_SOCKET, unix.SO_SNDBUF, 1<<20) // a narrow socket is only slower
	return pixelSocket(ends[0]), os.NewFile(uintptr(ends[1]), "pixels"), nil
}

// pixelSocket is a blocking socket. A read of more than smallRead bytes waits for all of them.
type pixelSocket int

func (s pixelSocket) Read(p []byte) (int, error) {
	flags := 0
	if len(p) > smallRead {
		flags = unix.MSG_WAITALL
	}
	for {
		switch n, _, err := unix.Recvfrom(int(s), p, flags); {
		case err == unix.EINTR:
		case err != nil:
			return 0, os.NewSyscallError("recvfrom", err)
		case n == 0:
			return 0, io.EOF
		default:
			return n, nil
		}
	}
}

func (s pixelSocket) Close() error { return unix.Close(int(s)) }

// allThreadsSleep reports whether all threads of a process wait for an event, and not for a core or a disk.
func allThreadsSleep(pid int) (asleep, isKnown bool) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))
	for _, thread := range threads {
		stat, err := os.ReadFile(thread + "/stat")
		if err != nil { // the thread has ended
			continue
		}

		isKnown = true
		if afterName := stat[bytes.LastIndexByte(stat, ')')+1:]; !bytes.HasPrefix(afterName, []byte(" S")) {
			return false, true
		}
	}
	return isKnown, isKnown
}

// loadMeter returns a function that gives the share of the time since its previous call in which
// the busiest thread of a process ran or waited for a core. It gives 1 if that is unknown.
func loadMeter(pid int) func() float64 {
	var before map[string]time.Duration
	var asked time.Time
	return func() float64 {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
		worked, most := map[string]time.Duration{}, time.Duration(0)
		for _, path := range threads {
			var ran, waited time.Duration
			text, _ := os.ReadFile(path) // a thread may end
			if n, _ := fmt.Sscan(string(text), &ran, &waited); n == 2 && ran > 0 {
				worked[path], most = ran+waited, max(most, ran+waited-before[path])
			}
		}
		passed := time.Since(asked)
		if before, asked = worked, time.Now(); len(worked) == 0 {
			return 1
		}
		return most.Seconds() / passed.Seconds()
	}
}

// privateMemory returns the resident bytes of a process without those of its libraries, or 0 if they are unknown.
func privateMemory(pid int) int64 {
	var size, resident, shared int64 // in pages
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if _, err := fmt.Sscan(string(text), &size, &resident, &shared); err != nil {
		return 0
	}
	return (resident - shared) * int64(os.Getpagesize())
}
