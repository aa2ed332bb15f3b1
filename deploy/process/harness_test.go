package process_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

const password = "s3cret-of-the-test"

func TestMain(m *testing.M) {
	if arguments := os.Getenv(envApply); arguments != "" {
		if err := applyInChild(arguments); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	testkit.RunAndCheckLeaks(m)
}

// fixture is one directory and the driver that works on it now.
type fixture struct {
	*process.Driver
	t   *testing.T
	ctx context.Context
	cfg process.Config
}

func newFixture(t *testing.T, change ...func(*process.Config)) *fixture {
	t.Helper()
	t.Parallel()
	dir, err := os.MkdirTemp("", "f")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	fx := &fixture{t: t, ctx: ctx, cfg: process.Config{
		Dir: filepath.Join(dir, "data"), SocketDir: filepath.Join(dir, "s"), Password: password,
		Node: "node-1", Host: proctest.Loopback(), AnyPort: true, DieWithParent: true,
	}}
	for _, c := range change {
		c(&fx.cfg)
	}
	fx.open()
	t.Cleanup(func() {
		defer cancel()
		fx.dumpLogs()
		fx.stopAll()
		os.RemoveAll(dir)
	})
	return fx
}

// open replaces the driver, as a restart of the agent does.
func (fx *fixture) open() {
	fx.t.Helper()
	if fx.Driver != nil {
		if err := fx.Close(fx.ctx); err != nil {
			fx.t.Fatalf("close: %v", err)
		}
	}
	d, err := process.New(fx.cfg)
	if err != nil {
		fx.t.Fatalf("new: %v", err)
	}
	fx.Driver = d
}

func (fx *fixture) stopAll() {
	fx.Close(fx.ctx)
	cfg := fx.cfg
	cfg.StopOnClose = true
	d, err := process.New(cfg)
	if err != nil {
		fx.t.Errorf("clean up: %v", err)
		return
	}
	if err := d.Close(context.Background()); err != nil {
		fx.t.Errorf("clean up: %v", err)
	}
	if left := fx.processes(); len(left) > 0 {
		fx.t.Errorf("processes %v are left behind", left)
		for _, pid := range left {
			syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

func (fx *fixture) dumpLogs() {
	if !fx.t.Failed() {
		return
	}
	logs, _ := filepath.Glob(filepath.Join(fx.cfg.Dir, "*", "*", "*.log"))
	for _, path := range logs {
		content, _ := os.ReadFile(path)
		lines := strings.Split(strings.TrimSpace(string(content)), "\n")
		fx.t.Logf("%s:\n%s", path, strings.Join(lines[max(0, len(lines)-25):], "\n"))
	}
}

// processes finds the running processes with the fixture's directory in their
// command line, independently of the driver.
func (fx *fixture) processes() []int {
	var pids []int
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, f := range files {
		cmdline, err := os.ReadFile(f)
		if err == nil && strings.Contains(string(cmdline), fx.cfg.Dir+"/") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(f)))
			pids = append(pids, pid)
		}
	}
	// Redis forks for a moment to write its files. Such a child is not another server.
	return slices.DeleteFunc(slices.Clone(pids), func(pid int) bool {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		return err != nil || slices.ContainsFunc(pids, func(parent int) bool {
			return strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", parent))
		})
	})
}

// spec has a failover within a few seconds.
func spec(replicas int) wire.ClusterSpec {
	s := wire.ClusterSpec{NodeTag: "node-1", Replicas: replicas, Quorum: replicas/2 + 1, DownAfter: 1500, FailoverTimeout: 3000}
	s.ApplyDefaults()
	return s
}

// apply repeats Apply, as the agent does, while members wait for one that is loading its backup.
// On busy cores, even the smallest backup may take that long.
func (fx *fixture) apply(name wire.ClusterName, s wire.ClusterSpec) {
	fx.t.Helper()
	waitsForLoading := func(m deploy.Member) bool { return strings.Contains(m.Redis.Reason, "is loading its data") }

	testkit.Until(fx.t, "the backup is loaded", testkit.Holds(func() bool {
		if err := fx.Apply(fx.ctx, name, s); err != nil {
			fx.t.Fatalf("apply %s: %v", name, err)
		}
		return !s.Backup || !slices.ContainsFunc(fx.observe(name), waitsForLoading)
	}))
}

func (fx *fixture) observe(name wire.ClusterName) []deploy.Member {
	fx.t.Helper()
	d, err := fx.Observe(fx.ctx, name)
	if err != nil {
		fx.t.Fatalf("observe %s: %v", name, err)
	}
	return d.Members
}

// create applies and waits until all replicas are in sync.
func (fx *fixture) create(name wire.ClusterName, s wire.ClusterSpec) []deploy.Member {
	fx.t.Helper()
	fx.apply(name, s)
	fx.synced(name, s.Replicas)
	return fx.observe(name)
}

// synced waits until one master has all the others as its online replicas.
func (fx *fixture) synced(name wire.ClusterName, replicas int) deploy.Member {
	fx.t.Helper()
	var master deploy.Member
	fx.eventually(func() error {
		members := fx.observe(name)
		if len(members) != replicas {
			return fmt.Errorf("%d members, want %d", len(members), replicas)
		}
		masters := 0
		for _, m := range members {
			if !m.Redis.Running || !m.Sentinel.Running {
				return fmt.Errorf("%s: %q, Sentinel: %q", m.ID, m.Redis.Reason, m.Sentinel.Reason)
			}
			info, err := fx.command(m.Redis, "INFO", "replication")
			if err != nil {
				return err
			}
			if strings.Contains(info, "role:master") {
				masters++
				master = m
				if got := strings.Count(info, "state=online"); got != replicas-1 {
					return fmt.Errorf("%d replicas are online, want %d", got, replicas-1)
				}
			} else if !strings.Contains(info, "master_link_status:up") {
				return fmt.Errorf("%s has no link to its master", m.ID)
			}
		}
		if masters != 1 {
			return fmt.Errorf("%d masters", masters)
		}
		return nil
	})
	return master
}

func (fx *fixture) must(err error) {
	fx.t.Helper()
	if err != nil {
		fx.t.Fatal(err)
	}
}

// eventually polls until check returns nil, for at most a minute.
func (fx *fixture) eventually(check func() error) {
	fx.t.Helper()
	testkit.Until(fx.t, "waiting", check)
}

// client connects by TCP. The caller closes it.
func client(e deploy.Process, password string) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: net.JoinHostPort(e.Host, strconv.Itoa(e.Port)), Password: password, Protocol: 2, MaxRetries: -1, DisableIdentity: true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		DialTimeout:              time.Minute, ReadTimeout: time.Minute, DialerRetries: 1,
	})
}

func (fx *fixture) command(e deploy.Process, args ...any) (string, error) {
	c := client(e, password)
	defer c.Close()
	return c.Do(fx.ctx, args...).Text()
}

func (fx *fixture) do(e deploy.Process, args ...any) string {
	fx.t.Helper()
	answer, err := fx.command(e, args...)
	if err != nil {
		fx.t.Fatalf("%v: %v", args, err)
	}
	return answer
}

// pid asks the server itself.
func (fx *fixture) pid(e deploy.Process) int {
	fx.t.Helper()
	_, rest, _ := strings.Cut(fx.do(e, "INFO", "server"), "process_id:")
	line, _, _ := strings.Cut(rest, "\r\n")
	pid, err := strconv.Atoi(line)
	if err != nil {
		fx.t.Fatal(err)
	}
	return pid
}

func (fx *fixture) pids(name wire.ClusterName) map[string]int {
	fx.t.Helper()
	pids := map[string]int{}
	for _, m := range fx.observe(name) {
		pids[string(m.ID)] = fx.pid(m.Redis)
		pids[string(m.ID)+" sentinel"] = fx.pid(m.Sentinel)
	}
	return pids
}

// kill is kill -9, and waits until the driver sees it.
func (fx *fixture) kill(name wire.ClusterName, processes ...deploy.Process) {
	fx.t.Helper()
	for _, p := range processes {
		if err := syscall.Kill(fx.pid(p), syscall.SIGKILL); err != nil {
			fx.t.Fatal(err)
		}
	}
	fx.eventually(func() error {
		for _, m := range fx.observe(name) {
			for _, p := range processes {
				if m.Redis.Port == p.Port && m.Redis.Running || m.Sentinel.Port == p.Port && m.Sentinel.Running {
					return fmt.Errorf("port %d is still reported to run", p.Port)
				}
			}
		}
		return nil
	})
}

// sentinelMaster is the address that the Sentinel of a member names.
func (fx *fixture) sentinelMaster(ordinal int) []any {
	fx.t.Helper()
	c := client(fx.observe("alpha")[ordinal].Sentinel, password)
	defer c.Close()
	reply, err := c.Do(fx.ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster").Slice()
	if err != nil {
		fx.t.Fatal(err)
	}
	return reply
}
