// Package redistest starts real redis-server and redis-sentinel processes for
// tests and ends them with the test.
//
//	s := redistest.Start(t)                    one server, TCP and unix socket
//	c := redistest.StartCluster(t, 3)          1 master, 2 replicas, 3 Sentinels
//	c.Members("c1"), c.Sentinels()             as wire.Instance and wire.Endpoint
//	c.Master(), c.Failover()                   by ROLE; by SENTINEL FAILOVER
//	s.Kill(), s.Restart(), s.Pause(), s.Resume()
//	s.Client()                                 go-redis, closed with the test
//	redistest.Silent(t)                        an endpoint that never answers
//	redistest.NewProxy(t, s.Endpoint)          a TCP proxy that can lose replies
//	testkit.Until(t, what, f)           polls until f returns nil, for a minute
//
// All servers listen on 127.0.0.1 on free ports with the password Password.
package redistest

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// Password is the password of every server and Sentinel.
const Password = "redistest"

// waitTimeout limits every wait. It allows for a busy machine; only a failing test waits this
// long.
const waitTimeout = time.Minute

// Server is one redis-server or redis-sentinel process.
type Server struct {
	*proctest.Process
	wire.Endpoint
	// Socket is the unix socket; a Sentinel has none.
	Socket string

	t           testing.TB
	beforeFault func()
}

// Start starts a redis-server without persistence; args are further options,
// such as "--maxmemory", "10mb".
func Start(t testing.TB, args ...string) *Server {
	t.Helper()
	dir := proctest.TempDir(t)
	s := &Server{t: t, Socket: filepath.Join(dir, "s")}
	s.run(dir, "redis-server", append([]string{
		"--bind", localhost, "--unixsocket", s.Socket, "--dir", dir,
		"--save", "", "--appendonly", "no",
		"--requirepass", Password, "--masterauth", Password,
		"--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1",
		"--enable-debug-command", "yes",
	}, args...)...)
	return s
}

const localhost = "127.0.0.1"

// run starts the program, with args and its port.
func (s *Server) run(dir, exe string, args ...string) {
	s.t.Helper()
	s.Process = proctest.Start(s.t, proctest.Config{
		Name: exe, Dir: dir,
		Command: func(port int) *exec.Cmd {
			return exec.Command(exe, append(slices.Clone(args), "--port", strconv.Itoa(port))...)
		},
		Ready: func(port int) error {
			rdb := redis.NewClient(options(net.JoinHostPort(localhost, strconv.Itoa(port))))
			defer rdb.Close()
			return rdb.Ping(context.Background()).Err()
		},
	})
	s.Host, s.Port, s.beforeFault = localhost, s.OnPort, func() {}
}

// Kill ends the process with SIGKILL.
func (s *Server) Kill() {
	s.t.Helper()
	s.beforeFault()
	s.Process.Kill()
	testkit.Until(s.t, "the killed server's port is closed", func() error {
		conn, err := net.Dial("tcp", s.Addr())
		if err != nil {
			return nil
		}
		conn.Close()
		return fmt.Errorf("%s still answers", s.Addr())
	})
}

// Signal sends a signal to the process.
func (s *Server) Signal(sig syscall.Signal) {
	s.beforeFault()
	s.Process.Signal(sig)
}

// Pause suspends the process with SIGSTOP.
func (s *Server) Pause() { s.Signal(syscall.SIGSTOP) }

// Resume continues a paused process.
func (s *Server) Resume() { s.Signal(syscall.SIGCONT) }

// Addr is host:port.
func (s *Server) Addr() string { return net.JoinHostPort(s.Host, strconv.Itoa(s.Port)) }

// Client is a client over TCP that never retries.
func (s *Server) Client() *redis.Client {
	rdb := redis.NewClient(options(s.Addr()))
	s.t.Cleanup(func() { rdb.Close() })
	return rdb
}

func options(addr string) *redis.Options {
	return &redis.Options{
		Addr: addr, Password: Password, Protocol: 2, DisableIdentity: true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		MaxRetries:               -1, DialerRetries: 1, ContextTimeoutEnabled: true,
		DialTimeout: waitTimeout, ReadTimeout: waitTimeout,
	}
}
