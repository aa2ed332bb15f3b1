// Package agenttest runs agents as processes that tests can stop, kill and upgrade. The test
// binary itself acts as the framedb command, so that the race detector covers the agents.
package agenttest

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/proctest"
)

// RunCommand runs the framedb command and exits, if the first argument is not a flag of the
// test binary. Call it first in TestMain, with agent.Version() and agent.AddCommands. They are
// parameters so that the tests of package agent can import this package.
func RunCommand(version string, addCommands func(root *cobra.Command)) {
	logging.Disable()
	if len(os.Args) < 2 || strings.HasPrefix(os.Args[1], "-") {
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	root := cli.NewRoot(version)
	addCommands(root)
	code := cli.Execute(ctx, root)
	stop()
	os.Exit(code)
}

// Binary returns the framedb command under test: FRAMEDB_TEST_BINARY, or else the test binary.
func Binary() string {
	if given := os.Getenv("FRAMEDB_TEST_BINARY"); given != "" {
		return given
	}
	self, _ := os.Executable()
	return self
}

// Agent is an agent process with the process driver, and the servers that it starts.
type Agent struct {
	Dir  string // the data directory
	Host string // a loopback address of its own, so all agents use the same ports
	Log  Log

	// These apply from the next Start.
	Binary string
	Env    []string // FRAMEDB_ variables
	Prefix []string // a command that runs the agent without forking, such as "ip netns exec x"
	Attr   syscall.SysProcAttr

	cmd *exec.Cmd // nil while it does not run
}

// New prepares an agent without starting it. All its processes are killed when the test ends.
// The test fails if the agent has panicked or raced.
func New(t testing.TB, env ...string) *Agent {
	t.Helper()
	a := &Agent{Dir: proctest.TempDir(t), Host: proctest.Loopback(), Binary: Binary(), Env: env}
	t.Cleanup(func() {
		a.Kill()
		for _, pid := range proctest.Below(a.Dir, "") {
			syscall.Kill(pid, syscall.SIGKILL)
		}
		if report := a.Log.crash(); report != "" {
			t.Errorf("the agent at %s has crashed:\n%s", a.Host, report)
		} else if t.Failed() {
			t.Logf("the end of the log of the agent at %s:\n%s", a.Host, &a.Log)
		}
	})
	return a
}

// Socket returns the path of the agent's unix socket.
func (a *Agent) Socket() string { return filepath.Join(a.Dir, "agent.sock") }

// Gossip returns the address at which other agents join.
func (a *Agent) Gossip() string { return net.JoinHostPort(a.Host, "5002") }

// Running reports whether the agent was started, and not stopped or killed since.
func (a *Agent) Running() bool { return a.cmd != nil }

// Start starts the agent, with further flags. It does not wait, because an agent may need others
// to become ready.
func (a *Agent) Start(flags ...string) error {
	line := slices.Concat(a.Prefix, []string{a.Binary, "agent", "--dev", "--data-dir", a.Dir, "--listen", net.JoinHostPort(a.Host, "0"), "--advertise", a.Host}, flags)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Env = append(append(Environ(), "FRAMEDB_REDIS_PORT=0", "FRAMEDB_LOG_LEVEL=info", "FRAMEDB_GOSSIP_BIND="+a.Gossip(),
		"FRAMEDB_RAFT_BIND="+net.JoinHostPort(a.Host, "5001"), "FRAMEDB_INGEST_SPILL_AFTER=100ms"), a.Env...)
	cmd.Stderr = &a.Log
	cmd.SysProcAttr = new(a.Attr)
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	if err := cmd.Start(); err != nil {
		return err
	}
	a.cmd = cmd
	return nil
}

// Environ returns the environment for a framedb command, without the user's settings.
func Environ() []string {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "FRAMEDB_") })
	return append(env, "GORACE=halt_on_error=1 atexit_sleep_ms=0 "+os.Getenv("GORACE")) // the last value of a name counts
}

// WaitReady waits until /readyz succeeds.
func (a *Agent) WaitReady() error {
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", a.Socket())
		},
	}}
	return polltest.Try(polltest.Timeout, func() error {
		res, err := client.Get("http://localhost/readyz")
		if err != nil {
			return err
		}
		res.Body.Close()
		if res.StatusCode != http.StatusOK {
			return fmt.Errorf("the agent at %s is not ready: %s", a.Host, res.Status)
		}
		return nil
	})
}

// Kill ends the agent with SIGKILL. Its servers keep running.
func (a *Agent) Kill() { a.end(syscall.SIGKILL) }

// Stop ends the agent with SIGTERM. Its servers keep running.
func (a *Agent) Stop() error { return a.end(syscall.SIGTERM) }

// Signal sends a signal to the running agent, such as SIGSTOP.
func (a *Agent) Signal(sig syscall.Signal) error { return a.cmd.Process.Signal(sig) }

// PID returns the process ID of the running agent.
func (a *Agent) PID() int { return a.cmd.Process.Pid }

// Wait returns how the running agent has ended. It kills one that takes longer than [polltest.Timeout].
func (a *Agent) Wait() error {
	cmd := a.cmd
	a.cmd = nil
	defer time.AfterFunc(polltest.Timeout, func() { cmd.Process.Kill() }).Stop()
	return cmd.Wait()
}

func (a *Agent) end(sig syscall.Signal) error {
	if !a.Running() {
		return nil
	}
	a.Signal(sig)
	return a.Wait()
}

// RedisPIDs returns the process IDs of the agent's Redis servers, without Sentinels.
func (a *Agent) RedisPIDs() []int {
	return slices.DeleteFunc(proctest.Below(a.Dir, "redis"), func(pid int) bool {
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		return bytes.Contains(line, []byte("sentinel"))
	})
}
