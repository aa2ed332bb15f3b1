package agenttest

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// Settings for the environment of an agent.
const (
	// DebugLog makes an agent log each request, and each step of its start and stop.
	DebugLog = "FRAMEDB_LOG_LEVEL=debug"
	// QuickSpill lets frames go to the spool after a short outage, so that a test's faults reach it.
	QuickSpill = "FRAMEDB_INGEST_SPILL_AFTER=100ms"
	// AnonymousAdmin admits each caller without a token, also other users and those behind a proxy.
	AnonymousAdmin = "FRAMEDB_ANONYMOUS_ROLE=admin"
	// WithoutMariaDB hides MariaDB, so the new buckets of a single agent get SQLite.
	WithoutMariaDB = "FRAMEDB_MARIADBD=/nonexistent/mariadbd"
	// DefaultEngine leaves the setting mariadbd empty, as users do. Other agents of tests have it, so that the
	// buckets of a single agent run on the engine of larger deployments.
	DefaultEngine = "FRAMEDB_MARIADBD="
)

// Agent is an agent process with the process driver, and the servers that it starts.
type Agent struct {
	T   testing.TB // the test that has created it
	Dir string     // the data directory
	Log Log

	// ViaSocket sends REST calls to the unix socket, which needs no token, no TLS and no route.
	ViaSocket bool

	// These apply from the next Start.
	Name   wire.NodeName // if empty, the agent takes the name of the host
	Host   string        // a loopback address of its own, so all agents use the same ports
	Binary string
	Env    []string // FRAMEDB_ variables, which override those of its deployment
	Prefix []string // a command that runs the agent without forking, such as "ip netns exec x"
	Attr   syscall.SysProcAttr
	// AsPackaged starts it with the package's addresses, and not as a dev agent. It needs a server of a [Lab].
	AsPackaged bool
	// WithoutSecret keeps Start from giving it the secret of its deployment.
	WithoutSecret bool

	deployment *Deployment
	cmd        *exec.Cmd   // nil while it does not run
	readiness  *readyWatch // of the latest Start
}

// New prepares a single agent without starting it. All its processes are killed when the test ends.
// The test fails if the agent has panicked or raced.
func New(t testing.TB, env ...string) *Agent {
	t.Helper()
	d := &Deployment{T: t, founders: 1, isSingle: true}
	return d.add("", env)
}

// Start returns a single agent that is ready.
func Start(t testing.TB, env ...string) *Agent {
	t.Helper()
	a := New(t, env...)
	a.StartReady()
	return a
}

// cleanUp kills all processes of the agent, and reports a crash.
func (a *Agent) cleanUp() {
	a.PowerOff()

	if report := a.Log.crash(); report != "" {
		a.T.Errorf("the agent at %s has crashed:\n%s", a.Host, report)
	} else if a.T.Failed() {
		a.T.Logf("the end of the log of the agent at %s:\n%s", a.Host, &a.Log)
	}
}

// Addr returns the host and port of the REST API.
func (a *Agent) Addr() string { return net.JoinHostPort(a.Host, "5000") }

// Raft returns the address of Raft's port.
func (a *Agent) Raft() string { return net.JoinHostPort(a.Host, "5001") }

// Gossip returns the address at which other agents join.
func (a *Agent) Gossip() string { return net.JoinHostPort(a.Host, "5002") }

// Socket returns the path of the agent's unix socket.
func (a *Agent) Socket() string { return filepath.Join(a.Dir, "agent.sock") }

// SocketAddr returns the unix socket as a client's address. Faults of the network do not affect it.
func (a *Agent) SocketAddr() string { return "unix://" + a.Socket() }

// RedisSocket returns the path of the Redis socket of a member or a node tag.
func (a *Agent) RedisSocket(name string) string { return filepath.Join(a.Dir, "sockets", name+".sock") }

// ClusterDir returns the directory with the files of a cluster's processes.
func (a *Agent) ClusterDir(name string) string { return filepath.Join(a.Dir, "process", name) }

// BodiesDir returns the directory with the folders of buckets, as the agent's own variables set it.
func (a *Agent) BodiesDir() string {
	dir := filepath.Join(a.Dir, "bodies")
	for _, entry := range a.Env {
		if given, found := strings.CutPrefix(entry, "FRAMEDB_BODIES_DIR="); found {
			dir = given
		}
	}
	return dir
}

// PasswordFile returns the file from which the agent takes its password by default.
func (a *Agent) PasswordFile() string { return filepath.Join(a.Dir, "password") }

// Password returns the content of [Agent.PasswordFile].
func (a *Agent) Password() string {
	a.T.Helper()
	text, err := os.ReadFile(a.PasswordFile())
	Must(a.T, err)
	return strings.TrimSpace(string(text))
}

// Running reports whether the agent was started, and not stopped or killed since.
func (a *Agent) Running() bool { return a.cmd != nil }

// Start starts the agent, with further flags. It does not wait, because an agent may need others
// to become ready.
func (a *Agent) Start(flags ...string) error {
	if err := a.copySecret(); err != nil {
		return err
	}

	command := []string{a.Binary, "agent", "--dev", "--data-dir", a.Dir, "--listen", a.Addr(), "--advertise", a.Host}
	if a.AsPackaged {
		command = []string{a.Binary, "agent", "--data-dir", a.Dir, "--listen", "127.0.0.1:5000"}
	}
	line := slices.Concat(a.Prefix, command, flags)
	cmd := exec.Command(line[0], line[1:]...)

	defaults := []string{"FRAMEDB_REDIS_PORT=0", "FRAMEDB_LOG_LEVEL=info", "FRAMEDB_GOSSIP_BIND=" + a.Gossip(), "FRAMEDB_RAFT_BIND=" + a.Raft()}
	cmd.Env = slices.Concat(Environ(), defaults, a.anonymousRole(), a.namedMariaDB(), a.deployment.settingsOf(a), a.Env)

	a.readiness = &readyWatch{log: &a.Log}
	cmd.Stderr = a.readiness
	cmd.SysProcAttr = new(a.Attr)
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	if err := cmd.Start(); err != nil {
		return err
	}

	a.cmd = cmd
	return nil
}

// anonymousRole admits the test to a dev agent that cannot know it as its own user on loopback. A test that
// sets a file of tokens has access as its subject. Releases know no such setting, and admit everyone.
func (a *Agent) anonymousRole() []string {
	isOwnUser := net.ParseIP(a.Host).IsLoopback() && a.Attr.Credential == nil
	hasTokens := slices.ContainsFunc(slices.Concat(a.deployment.Env, a.Env), func(entry string) bool {
		return strings.HasPrefix(entry, "FRAMEDB_API_TOKENS_FILE=")
	})

	if isOwnUser || hasTokens || a.Binary != Binary() {
		return nil
	}
	return []string{AnonymousAdmin}
}

// namedMariaDB is explained at [DefaultEngine]. A release prefers an installed MariaDB anyway.
func (a *Agent) namedMariaDB() []string {
	if a.Binary != Binary() {
		return nil
	}
	return []string{WithMariaDB()}
}

// WithMariaDB returns the setting that gives the new buckets of a single agent MariaDB.
func WithMariaDB() string {
	path, err := exec.LookPath("mariadbd")
	if err != nil {
		path = "/usr/sbin/mariadbd"
	}
	return "FRAMEDB_MARIADBD=" + path
}

// WaitReady waits until the agent has logged that it is ready. It sends no request.
func (a *Agent) WaitReady() error {
	if err := testkit.Try(testkit.PollTimeout, testkit.Holds(a.readiness.seen.Load)); err != nil {
		return fmt.Errorf("the agent at %s is not ready within %v", a.Host, testkit.PollTimeout)
	}
	return nil
}

// StartReady starts the agent, with further flags, and waits until it is ready.
func (a *Agent) StartReady(flags ...string) {
	a.T.Helper()
	Must(a.T, a.Start(flags...))
	Must(a.T, a.WaitReady())
}

// RunFailing runs an agent that must fail to start, and returns its log.
func (a *Agent) RunFailing(flags ...string) string {
	a.T.Helper()
	Must(a.T, a.Start(flags...))

	var exit *exec.ExitError
	if err := a.Wait(); !errors.As(err, &exit) || !exit.Exited() {
		a.T.Fatalf("the agent has not failed: %v", err)
	}
	return a.Log.All()
}

// Kill ends the agent with SIGKILL. Its servers keep running.
func (a *Agent) Kill() { a.end(syscall.SIGKILL) }

// Stop ends the agent with SIGTERM, as Kubernetes and systemd do. Its servers keep running.
func (a *Agent) Stop() error { return a.end(syscall.SIGTERM) }

// MustStop is [Agent.Stop] for an agent that must end without an error.
func (a *Agent) MustStop() {
	a.T.Helper()
	if err := a.Stop(); err != nil {
		a.T.Fatalf("SIGTERM: %v", err)
	}
}

// PowerOff ends the agent and all its servers with SIGKILL.
func (a *Agent) PowerOff() {
	a.Kill()
	for _, pid := range a.PIDs("") {
		syscall.Kill(pid, syscall.SIGKILL)
	}
}

// Signal sends a signal to the running agent. After SIGSTOP, it waits until all threads have stopped:
// they work on until the one that takes the signal gets a core.
func (a *Agent) Signal(sig syscall.Signal) error {
	if err := a.cmd.Process.Signal(sig); err != nil || sig != syscall.SIGSTOP {
		return err
	}
	return unix.Waitid(unix.P_PID, a.PID(), nil, unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
}

// PID returns the process ID of the running agent.
func (a *Agent) PID() int { return a.cmd.Process.Pid }

// Wait returns how the running agent has ended. It kills one that takes longer than [testkit.PollTimeout].
func (a *Agent) Wait() error {
	cmd := a.cmd
	a.cmd = nil
	defer time.AfterFunc(testkit.PollTimeout, func() { cmd.Process.Kill() }).Stop()
	return cmd.Wait()
}

func (a *Agent) end(sig syscall.Signal) error {
	if !a.Running() {
		return nil
	}
	a.Signal(sig)
	return a.Wait()
}

// PIDs returns the IDs of the processes whose files are below the data directory, and whose
// program's name contains the text. "redis" finds Sentinels too.
func (a *Agent) PIDs(program string) []int {
	pids := append(proctest.Below(a.Dir, program), proctest.Below(a.BodiesDir(), program)...)
	slices.Sort(pids)
	return slices.Compact(pids)
}

// RedisPIDs returns the process IDs of the agent's Redis servers, without Sentinels.
func (a *Agent) RedisPIDs() []int {
	return slices.DeleteFunc(a.PIDs("redis"), func(pid int) bool { return hasArgument(pid, "sentinel") })
}

// ForwarderPIDs returns the process IDs of the forwarders behind the clusters' stable addresses.
func (a *Agent) ForwarderPIDs() []int {
	return slices.DeleteFunc(a.PIDs(""), func(pid int) bool { return !hasArgument(pid, "forwarder.conf") })
}

func hasArgument(pid int, text string) bool {
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.Contains(string(line), text)
}

// KillServers is [Agent.PowerOff] that waits until all processes are gone, as before a reboot.
func (a *Agent) KillServers() {
	a.T.Helper()
	a.PowerOff()

	testkit.Until(a.T, "the servers end", func() error {
		if left := a.PIDs(""); len(left) > 0 {
			return fmt.Errorf("still running: %v", left)
		}
		return nil
	})
}
