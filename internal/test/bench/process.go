package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// envRole makes this program act as a child process of a measurement.
	envRole = "FRAMEDB_BENCH_ROLE"
	// timeout bounds each wait for another process.
	timeout = time.Minute
)

// tempDir returns a directory whose path is short enough for unix sockets.
func (b *bench) tempDir() string {
	dir := must(os.MkdirTemp("", "fdbb"))
	b.cleanup(func() error { return os.RemoveAll(dir) })
	return dir
}

// command prepares a child process that ignores the user's FrameDB settings. The child has
// its own process group, so Ctrl-C does not reach it and the cleanups control the order of
// shutdown.
func command(path string, args []string, env ...string) *exec.Cmd {
	cmd := exec.Command(path, args...)
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(kv string) bool { return strings.HasPrefix(kv, "FRAMEDB_") }), env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	return cmd
}

// child prepares this program to run in another role.
func child(role string, args ...string) *exec.Cmd {
	cmd := command(must(os.Executable()), args, envRole+"="+role)
	cmd.Stderr, cmd.SysProcAttr.Setpgid = os.Stderr, false
	return cmd
}

// server is a running agent or database.
type server struct {
	*os.Process
	log    string
	exited chan struct{}
}

// startServer starts cmd with its log in dir, and stops it at cleanup.
func (b *bench) startServer(cmd *exec.Cmd, dir string) *server {
	log := must(os.Create(filepath.Join(dir, "bench.log")))
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	check(cmd.Start())
	s := &server{cmd.Process, log.Name(), make(chan struct{})}
	go func() { cmd.Wait(); close(s.exited) }()
	b.cleanup(s.stop)
	return s
}

// await polls until ready succeeds. If it never does, the failure quotes the server's log.
func (s *server) await(ctx context.Context, ready func(context.Context) error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for err := ready(ctx); err != nil; err = ready(ctx) {
		if s.Signal(syscall.Signal(0)) != nil || !retry.Sleep(ctx, 2*time.Millisecond) {
			log, _ := os.ReadFile(s.log)
			check(fmt.Errorf("server did not become ready: %w\n%s", err, log[max(0, len(log)-2000):]))
		}
	}
}

// stop sends SIGTERM and waits for the server to exit, killing it after timeout. It is
// idempotent.
func (s *server) stop() error {
	s.Signal(syscall.SIGTERM)
	kill := time.AfterFunc(timeout, func() { s.Kill() })
	<-s.exited
	if !kill.Stop() {
		return fmt.Errorf("server was killed %v after SIGTERM", timeout)
	}
	return nil
}

// memoryMiB returns the resident memory of a process.
func memoryMiB(pid int) (now, peak float64) {
	status := must(must(procfs.NewProc(pid)).NewStatus())
	return float64(status.VmRSS) / (1 << 20), float64(status.VmHWM) / (1 << 20)
}

// proportionalMiB returns the memory of the processes. Each has its share of the pages that several map.
func proportionalMiB(pids ...int) (total float64) {
	for _, pid := range pids {
		total += float64(must(must(procfs.NewProc(pid)).ProcSMapsRollup()).Pss) / (1 << 20)
	}
	return total
}

// cpuTime returns the total processor time of the processes.
func cpuTime(pids ...int) (total time.Duration) {
	for _, pid := range pids {
		var used unix.Timespec
		err := unix.ClockGettime(int32(^pid<<3|2), &used) // the clock of clock_getcpuclockid(3); /proc counts in steps of 10 ms
		if err != nil {
			check(fmt.Errorf("process %d has ended during the measurement: %w", pid, err))
		}
		total += time.Duration(used.Nano())
	}
	return total
}

// machineCPU returns how many seconds all cores were busy, and how many they ran in total.
func machineCPU() (busy, total float64) {
	c := must(must(procfs.NewDefaultFS()).Stat()).CPUTotal
	busy = c.User + c.Nice + c.System + c.IRQ + c.SoftIRQ + c.Steal
	return busy, busy + c.Idle + c.Iowait
}
