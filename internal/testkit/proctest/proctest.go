// Package proctest runs the server processes of tests: real ones, each on a port
// and a directory of its own, which can be killed and started again. The port is
// the test's until its end: nobody else gets it while the process is down.
//
//	dir := proctest.TempDir(t)
//	p := proctest.Start(t, proctest.Config{Name: "redis-server", Dir: dir, Command: …, Ready: …})
//	p.Kill(), p.Restart()           SIGKILL; again, on its port
//	p.Log()                         the end of what it wrote
//	proctest.Listen(t)              a listener whose port is the test's, too
//	proctest.Serve(t, handler)      the same with an HTTP server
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
	"syscall"
	"testing"
	"time"
)

// upWithin bounds one start, recovery of data included, and one orderly end; a
// loaded machine is slow.
const upWithin = 60 * time.Second

// Config says what runs.
type Config struct {
	Name string // in failures
	Dir  string // what the process writes is the file "log" in it
	// Command makes the command of one start; not its outputs.
	Command func(port int) *exec.Cmd
	// Ready returns nil when the server at the port answers. It is asked again
	// and again.
	Ready func(port int) error
}

// Process is one server process.
type Process struct {
	OnPort int

	t    testing.TB
	cfg  Config
	cmd  *exec.Cmd
	gone chan struct{} // closed when cmd has ended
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
	p.cmd, p.gone = cmd, gone
	go func() { cmd.Wait(); close(gone) }()
	return p.waitReady()
}

func (p *Process) waitReady() error {
	deadline := time.After(upWithin)
	for {
		if err := p.cfg.Ready(p.OnPort); err == nil {
			return nil
		}
		select {
		case <-p.gone:
			return fmt.Errorf("the process ended: %v", p.cmd.ProcessState)
		case <-deadline:
			p.Kill()
			return fmt.Errorf("no answer within %v", upWithin)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Kill ends the process with SIGKILL. It is safe to call more than once.
func (p *Process) Kill() {
	if p.gone != nil {
		p.cmd.Process.Kill()
		<-p.gone
	}
}

// Restart starts a process that has ended again, on its port.
func (p *Process) Restart() {
	p.t.Helper()
	if err := p.start(); err != nil {
		p.t.Fatalf("restart %s: %v\n%s", p.cfg.Name, err, p.Log())
	}
}

// Stop ends the process in order, with SIGTERM.
func (p *Process) Stop() {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	select {
	case <-p.gone:
	case <-time.After(upWithin):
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
	case <-p.gone:
		return false
	default:
		return true
	}
}

// LogFailure writes the log to that of a test that has failed.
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

// Log is the end of what the process wrote.
func (p *Process) Log() string {
	log, _ := os.ReadFile(p.logFile())
	if i := len(log) - 4000; i > 0 {
		log = log[i:]
	}
	return string(bytes.TrimSpace(log))
}

func (p *Process) logFile() string { return filepath.Join(p.cfg.Dir, "log") }

// TempDir makes a directory that goes with the test. It is short, for unix
// sockets, whose paths end at 107 bytes, and not t.TempDir: that may be in
// memory.
func TempDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "f")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// reserve takes a free port of 127.0.0.1 until the end of the test. Who asks for
// any port, to listen or to connect, gets another one; who listens at this one
// can, as servers do, by SO_REUSEADDR, because the socket that is bound here does
// not listen.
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

// Listen listens at a port that is the test's until its end. It is for listeners
// that a test closes to see that nobody is there: at any other port another test
// may listen a moment later.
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

// Serve serves HTTP at a port that is the test's until its end, whether or not
// the test closes the server before.
func Serve(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	s := &httptest.Server{Listener: Listen(t), Config: &http.Server{Handler: h}}
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// Loopback is an address of this machine, one of 16 million. Servers that choose
// their ports themselves belong on one of their own: there nobody else takes the
// port of one that is down, or is taken for it.
func Loopback() string {
	return net.IPv4(127, byte(1+rand.IntN(254)), byte(rand.IntN(256)), byte(1+rand.IntN(254))).String()
}
