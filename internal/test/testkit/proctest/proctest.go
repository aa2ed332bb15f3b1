// Package proctest runs real server processes that tests can kill and restart. Each has
// its own directory and port. The port stays reserved until the test ends, even while the
// process is down.
//
//	dir := proctest.TempDir(t)
//	p := proctest.Start(t, proctest.Config{Name: "redis-server", Dir: dir, Command: …, Ready: …})
//	p.Kill(), p.Restart()           send SIGKILL; start again on the same port
//	p.Log()                         the end of the process's output
//	proctest.Below(dir, "redis")    the servers that another process has started
//	proctest.Listen(t)              a listener on a reserved port
//	proctest.Serve(t, handler)      an HTTP server on a reserved port
//	proctest.Loopback()             an address for servers that choose their ports
package proctest

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// startTimeout limits a start, including recovery, and a clean shutdown. It allows for a busy
// machine.
const startTimeout = 3 * time.Minute

// Config describes a server process.
type Config struct {
	Name string // used in failure messages
	Dir  string // the process's output goes to the file "log" here
	// Command returns the command for one start. It need not set Stdout or Stderr.
	Command func(port int) *exec.Cmd
	// Ready is polled until it returns nil, meaning that the server answers.
	Ready func(port int) error
}

// Process is one server process.
type Process struct {
	OnPort int

	t      testing.TB
	cfg    Config
	cmd    *exec.Cmd
	exited chan struct{} // closed when cmd has ended
}

// Start starts a process on a free port, returns when it answers, and kills it
// at the end of the test.
func Start(t testing.TB, cfg Config) *Process {
	t.Helper()
	p := &Process{t: t, cfg: cfg, OnPort: reserve(t)}
	t.Cleanup(p.Kill)
	if err := p.start(); err != nil {
		t.Fatalf("%s does not start: %v\n%s", cfg.Name, err, p.Log())
	}
	return p
}

func (p *Process) start() error {
	log, err := os.OpenFile(p.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := p.cfg.Command(p.OnPort)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	gone := make(chan struct{})
	p.cmd, p.exited = cmd, gone
	go func() { cmd.Wait(); close(gone) }()
	return p.waitReady()
}

func (p *Process) waitReady() error {
	deadline := time.After(startTimeout)
	for {
		if err := p.cfg.Ready(p.OnPort); err == nil {
			return nil
		}
		select {
		case <-p.exited:
			return fmt.Errorf("the process ended: %v", p.cmd.ProcessState)
		case <-deadline:
			p.Kill()
			return fmt.Errorf("no answer within %v", startTimeout)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Kill ends the process with SIGKILL. It is safe to call more than once.
func (p *Process) Kill() {
	if p.exited != nil {
		p.cmd.Process.Kill()
		<-p.exited
	}
}

// Restart starts a stopped process on the same port.
func (p *Process) Restart() {
	p.t.Helper()
	if err := p.start(); err != nil {
		p.t.Fatalf("restart %s: %v\n%s", p.cfg.Name, err, p.Log())
	}
}

// Stop shuts the process down with SIGTERM.
func (p *Process) Stop() {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	select {
	case <-p.exited:
	case <-time.After(startTimeout):
		p.t.Fatalf("%s does not stop\n%s", p.cfg.Name, p.Log())
	}
}

// Signal sends a signal.
func (p *Process) Signal(sig os.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(sig); err != nil {
		p.t.Fatalf("signal %v to %s: %v", sig, p.cfg.Name, err)
	}
}

// Running reports whether the process has not ended.
func (p *Process) Running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// LogFailure logs the process's output if the test has failed.
func (p *Process) LogFailure() {
	if !p.t.Failed() {
		return
	}
	state := "running"
	if !p.Running() {
		state = p.cmd.ProcessState.String()
	}
	p.t.Logf("%s: %s\n%s", p.cfg.Name, state, p.Log())
}

// Log returns the end of the process's output.
func (p *Process) Log() string {
	log, _ := os.ReadFile(p.logFile())
	if i := len(log) - 4000; i > 0 {
		log = log[i:]
	}
	return string(bytes.TrimSpace(log))
}

// PID returns the ID of the latest process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

func (p *Process) logFile() string { return filepath.Join(p.cfg.Dir, "log") }

// TempDir creates a directory that is removed when the test ends. Its path is short enough
// for unix sockets (107 bytes). It avoids t.TempDir, which may be in memory.
func TempDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "f")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// Below returns the IDs of the processes that work or have their files below dir, and whose
// program's name contains the given text.
func Below(dir, program string) (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		proc := "/proc/" + entry.Name()
		if exe, _ := os.Readlink(proc + "/exe"); !strings.Contains(filepath.Base(exe), program) {
			continue
		}
		cwd, _ := os.Readlink(proc + "/cwd")
		line, _ := os.ReadFile(proc + "/cmdline")
		if strings.HasPrefix(cwd, dir+"/") || bytes.Contains(line, []byte(dir+"/")) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// WriteFile is os.WriteFile for a file that must have no writer afterwards, such as a
// script. A process that a parallel test forks meanwhile would keep the file open until
// its exec, and running the script would fail with ETXTBSY.
func WriteFile(path string, data []byte, mode os.FileMode) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, data, mode)
}

// reserve binds a free port of 127.0.0.1, without listening, until the test ends. The
// kernel then never picks it as an ephemeral port, but a server can still listen on it
// with SO_REUSEADDR.
func reserve(t testing.TB) int {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Close(fd) })
	err = errors.Join(
		syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1),
		syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	if err != nil {
		t.Fatal(err)
	}
	name, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	return name.(*syscall.SockaddrInet4).Port
}

// Listen listens on a reserved port. After the test closes the listener, no other test can
// get that port.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(reserve(t))))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// Unreachable returns an address that refuses connections until the test ends.
func Unreachable(t testing.TB) string {
	t.Helper()
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(reserve(t)))
}

// Serve serves HTTP on a port that stays reserved even if the test closes the server.
func Serve(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	s := &httptest.Server{Listener: Listen(t), Config: &http.Server{Handler: h}}
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// Loopback returns a random loopback address, one of 16 million. Give one to servers that
// choose their own ports, so that no other test can take a port while its server is down.
func Loopback() string {
	return net.IPv4(127, byte(1+rand.IntN(254)), byte(rand.IntN(256)), byte(1+rand.IntN(254))).String()
}
