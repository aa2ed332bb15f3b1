package soak

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/internal/testkit/proctest"
)

// childEnv makes the test binary run as an agent, with its arguments as flags.
const childEnv = "FRAMEDB_TEST_AGENT"

func child() int {
	logging.Disable()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	flags := pflag.NewFlagSet("agent", pflag.ContinueOnError)
	agent.Flags(flags)
	err := flags.Parse(os.Args[1:])
	var cfg agent.Config
	if err == nil {
		cfg, err = agent.Load(flags, os.Environ())
	}
	if err == nil {
		err = agent.Run(ctx, cfg, agent.NewLogger(cfg, os.Stderr), func(agent.Config) { fmt.Println("ready") })
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "framedb:", err)
		return 1
	}
	return 0
}

// gossipPort is the same for all agents, because each has its own address.
const gossipPort = "5002"

// node is an agent in a child process that runs real Redis servers.
type node struct {
	t    *testing.T
	dir  string
	host string // its Redis listens there
	env  []string
	cmd  *exec.Cmd // nil while it does not run
	log  tail
}

// newNode starts an agent in a new directory with a short path. All its processes are
// stopped when the test ends.
func newNode(t *testing.T, env ...string) *node {
	t.Helper()
	dir, err := os.MkdirTemp("", "fdb")
	if err != nil {
		t.Fatal(err)
	}
	n := &node{t: t, dir: dir, host: proctest.Loopback(), env: env}
	t.Cleanup(n.cleanup)
	if err := n.up(); err != nil {
		t.Fatal(err)
	}
	return n
}

func (n *node) cleanup() {
	n.kill()
	for _, pid := range n.redisPIDs() {
		syscall.Kill(pid, syscall.SIGCONT)
		syscall.Kill(pid, syscall.SIGKILL)
	}
	if race := n.log.String(); strings.Contains(race, "DATA RACE") || strings.Contains(race, "panic:") {
		n.t.Errorf("the agent is at fault:\n%s", race)
	} else if n.t.Failed() {
		n.t.Logf("the end of the agent's log:\n%s", race)
	}
	os.RemoveAll(n.dir)
}

func (n *node) socket() string { return filepath.Join(n.dir, "agent.sock") }

// up runs the agent and waits until it is ready.
func (n *node) up() error {
	n.cmd = exec.Command(os.Args[0], "--dev", "--data-dir", n.dir, "--listen", net.JoinHostPort(n.host, "0"), "--advertise", n.host)
	n.cmd.Env = append(append(os.Environ(), childEnv+"=1", "FRAMEDB_REDIS_PORT=0", "FRAMEDB_LOG_LEVEL=info",
		"FRAMEDB_GOSSIP_BIND="+net.JoinHostPort(n.host, gossipPort), "FRAMEDB_RAFT_BIND="+net.JoinHostPort(n.host, "5001"),
		"FRAMEDB_INGEST_SPILL_AFTER=100ms", "GORACE=halt_on_error=1"), n.env...)
	n.cmd.Stderr = &n.log
	n.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := n.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := n.cmd.Start(); err != nil {
		return err
	}
	ready := make(chan error, 1)
	go func() {
		_, err := fmt.Fscanln(out, new(string))
		ready <- err
		io.Copy(io.Discard, out)
	}()
	select {
	case err = <-ready:
	case <-time.After(patience):
		err = context.DeadlineExceeded
	}
	if err != nil {
		return fmt.Errorf("the agent did not start: %w", err)
	}
	return nil
}

// kill ends the agent with SIGKILL.
func (n *node) kill() {
	if n.cmd != nil {
		n.cmd.Process.Kill()
		n.cmd.Wait()
		n.cmd = nil
	}
}

// isSentinel reports whether a process from redisPIDs is a Sentinel.
func isSentinel(pid int) bool {
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return bytes.Contains(line, []byte("sentinel"))
}

// redisPIDs finds the Redis and Sentinel processes of the agent.
func (n *node) redisPIDs() []int {
	var pids []int
	dirs, _ := filepath.Glob("/proc/[0-9]*/cwd")
	for _, d := range dirs {
		var pid int
		fmt.Sscanf(d, "/proc/%d/cwd", &pid)
		exe, _ := os.Readlink(filepath.Join(filepath.Dir(d), "exe"))
		cwd, err := os.Readlink(d)
		line, _ := os.ReadFile(filepath.Join(filepath.Dir(d), "cmdline"))
		below := err == nil && strings.HasPrefix(cwd, n.dir+"/") || bytes.Contains(line, []byte(n.dir+"/"))
		if below && strings.Contains(filepath.Base(exe), "redis") {
			pids = append(pids, pid)
		}
	}
	return pids
}

// tail keeps the end of the agent's log, without the request lines.
type tail struct {
	mu  sync.Mutex
	buf []byte
	// readKeys is set when the agent logs that it has read its gossip keys.
	readKeys atomic.Bool
}

const tailBytes = 64 << 10

func (l *tail) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range bytes.Lines(p) {
		if bytes.Contains(line, []byte("gossip keys changed")) {
			l.readKeys.Store(true)
		}
		if !bytes.Contains(line, []byte("msg=request")) {
			l.buf = append(l.buf, line...)
		}
	}
	if extra := len(l.buf) - 2*tailBytes; extra > 0 {
		l.buf = append([]byte(nil), l.buf[extra+tailBytes:]...)
	}
	return len(p), nil
}

func (l *tail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.buf)
}

// eventually polls until f returns nil.
func eventually(what string, within time.Duration, f func() error) error {
	deadline := time.Now().Add(within)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		err := f()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s: still not after %v: %w", what, within, err)
		}
		<-tick.C
	}
}
