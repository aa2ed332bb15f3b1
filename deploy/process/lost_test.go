package process_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/appendonly"
	"github.com/framedb/framedb/internal/test/testkit"
)

// removeFiles removes what matches the patterns, below the directory of all clusters.
func (fx *fixture) removeFiles(patterns ...string) {
	fx.t.Helper()
	for _, pattern := range patterns {
		paths, err := filepath.Glob(filepath.Join(fx.cfg.Dir, pattern))
		if err != nil || len(paths) == 0 {
			fx.t.Fatalf("nothing to remove at %s, %v", pattern, err)
		}
		for _, path := range paths {
			// A Redis that runs may just be writing a file there.
			fx.eventually(func() error { return os.RemoveAll(path) })
		}
	}
}

// expectRediscovered checks that the driver sees all members running and reports lost files.
func (fx *fixture) expectRediscovered(name wire.ClusterName, pids map[string]int) {
	fx.t.Helper()
	d, err := fx.Observe(fx.ctx, name)
	if err != nil || !d.Exists || !d.FilesLost {
		fx.t.Errorf("observe: %+v, %v", d, err)
	}
	if seen := fx.pids(name); !maps.Equal(pids, seen) {
		fx.t.Errorf("pids were %v and are %v", pids, seen)
	}
}

// restored checks that Apply restores the files without restarting a process.
func (fx *fixture) restored(name wire.ClusterName, s wire.ClusterSpec, pids map[string]int) {
	fx.t.Helper()
	fx.apply(name, s)
	fx.open()
	d, err := fx.Observe(fx.ctx, name)
	if err != nil || d.FilesLost || len(d.Members) != s.Replicas {
		fx.t.Errorf("observe: %+v, %v", d, err)
	}
	if seen := fx.pids(name); !maps.Equal(pids, seen) {
		fx.t.Errorf("pids were %v and are %v", pids, seen)
	}
	if n := len(fx.processes()); n != len(pids) {
		fx.t.Errorf("%d processes run, want %d", n, len(pids))
	}
}

func TestMasterWithoutDirectoryIsRediscovered(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	members := fx.create("alpha", spec(3))
	fx.do(members[0].Redis, "SET", "frame", "content")
	fx.hasFrame(members)
	pids := fx.pids("alpha")
	fx.removeFiles("alpha/0")
	fx.expectRediscovered("alpha", pids)
	fx.restored("alpha", spec(3), pids)
	// And it fails over as any other.
	fx.kill("alpha", members[0].Redis)
	fx.eventually(func() error {
		fx.apply("alpha", spec(3))
		if m := fx.observe("alpha")[0]; !m.Redis.Running {
			return errors.New(m.Redis.Reason)
		}
		return nil
	})
	fx.synced("alpha", 3)
	fx.hasFrame(fx.observe("alpha"))
}

func TestClusterWithoutDirectoryIsRediscovered(t *testing.T) {
	fx := newFixture(t)
	fx.create("alpha", spec(3))
	pids := fx.pids("alpha")
	fx.removeFiles("alpha")
	fx.open()
	fx.expectRediscovered("alpha", pids)
	fx.restored("alpha", spec(3), pids)
	fx.removeFiles("alpha")
	if err := fx.Remove(fx.ctx, "alpha"); err != nil {
		t.Error(err)
	}
	if left := fx.processes(); len(left) != 0 {
		t.Errorf("processes %v are left", left)
	}
}

// TestClusterRecoversFromLostMasterDirectory: with the member's directory its address is
// gone, which its Sentinel still names.
func TestClusterRecoversFromLostMasterDirectory(t *testing.T) {
	fx := newFixture(t)
	m := fx.create("alpha", specWithoutFailover(1))[0]
	fx.kill("alpha", m.Redis)
	fx.removeFiles("alpha/0")
	fx.apply("alpha", specWithoutFailover(1))
	fx.synced("alpha", 1)
	if got := fmt.Sprint(fx.sentinelMaster(0)); !strings.Contains(got, fmt.Sprint(fx.observe("alpha")[0].Redis.Port)) {
		t.Errorf("the Sentinel names %s", got)
	}
}

// TestEmptyMemberDoesNotStartBeforeDataOnDisk: the master that the Sentinels
// name has lost all, the other member has its append-only file.
func TestEmptyMemberDoesNotStartBeforeDataOnDisk(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(2)
	s.Backup = true
	members := fx.create("alpha", s)
	fx.do(members[0].Redis, "SET", "frame", "content")
	fx.hasFrame(members)
	fx.eventually(func() error {
		if got, err := appendonly.Scan(filepath.Join(fx.cfg.Dir, "alpha", "1"), ""); !got.HasKeys {
			return fmt.Errorf("got %+v, %v, want the frame in the replica's backup", got, err)
		}
		return nil
	})
	fx.kill("alpha", members[0].Redis, members[1].Redis)
	fx.removeFiles("alpha/0")
	fx.apply("alpha", s)
	if master := fx.synced("alpha", 2); master.Ordinal != 1 {
		t.Errorf("got the master %s, want the member with the backup", master.ID)
	}
	fx.hasFrame(fx.observe("alpha"))
}

// TestClusterRecoversFromLostFiles loses each cluster-wide file while member 0 is not the master.
func TestClusterRecoversFromLostFiles(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	s := specWithoutFailover(3)
	s.Backup = true
	fx.create("alpha", s)
	fx.failover("alpha", 2)
	members := fx.observe("alpha")
	fx.do(members[2].Redis, "SET", "frame", "content")
	fx.hasFrame(members)
	pids := fx.pids("alpha")
	for _, files := range [][]string{{"alpha/spec.json"}, {"alpha/born"}, {"alpha/spec.json", "alpha/born", "alpha/*/ports.json", "alpha/*/*.pid"}} {
		fx.removeFiles(files...)
		fx.expectRediscovered("alpha", pids)
		fx.restored("alpha", s, pids)
	}
	if err := os.WriteFile(filepath.Join(fx.cfg.Dir, "alpha", "spec.json"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	fx.expectRediscovered("alpha", pids)
	fx.restored("alpha", s, pids)

	fx.eventually(func() error {
		if info := fx.do(members[2].Redis, "INFO", "persistence"); !strings.Contains(info, "aof_pending_bio_fsync:0") {
			return errors.New(info)
		}
		return nil
	})
	fx.killEverything("alpha")
	fx.removeFiles("alpha/spec.json", "alpha/born", "alpha/*/ports.json")
	fx.apply("alpha", s)
	if m := fx.synced("alpha", 3); m.Ordinal != 2 || m.Redis.Port != members[2].Redis.Port {
		t.Errorf("the master is %+v, was %+v", m, members[2])
	}
	fx.hasFrame(fx.observe("alpha"))
}

// Remove stops a second server that uses the member's file, but not a program that only
// reads it.
func TestRemoveStopsOnlyClusterProcesses(t *testing.T) {
	fx := newFixture(t)
	fx.create("alpha", specWithoutFailover(1))
	conf := filepath.Join(fx.cfg.Dir, "alpha", "0", "redis.conf")
	l := occupy(t, deploy.Process{Host: fx.cfg.Host})
	second := deploy.Process{Host: fx.cfg.Host, Port: l.Addr().(*net.TCPAddr).Port}
	fx.vacate(l)
	reader := exec.CommandContext(fx.ctx, "tail", conf, "-f")
	server := exec.CommandContext(fx.ctx, "redis-server", conf, "--bind", second.Host, "--port", strconv.Itoa(second.Port))
	for _, cmd := range []*exec.Cmd{reader, server} {
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
	}
	fx.eventually(func() error {
		if _, err := fx.command(second, "PING"); err != nil {
			return fmt.Errorf("the second server: %w", err)
		}
		return nil
	})
	if err := fx.Remove(fx.ctx, "alpha"); err != nil {
		t.Error(err)
	}
	if left := fx.processes(); len(left) != 1 || left[0] != reader.Process.Pid {
		t.Errorf("processes %v are left, want the reader %d", left, reader.Process.Pid)
	}
	reader.Process.Kill()
	reader.Wait()
	server.Wait() // the driver has reaped it
}

func TestLostSocketIsRestoredByRestart(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	members := fx.create("alpha", specWithoutFailover(2))
	fx.do(members[0].Redis, "SET", "frame", "content")
	fx.hasFrame(members)
	if err := os.RemoveAll(fx.cfg.SocketDir); err != nil {
		t.Fatal(err)
	}
	for _, m := range fx.observe("alpha") {
		if p := m.Redis; !p.Running || !p.NeedsRestart || p.Socket != "" || !strings.Contains(p.Reason, "socket") || m.Sentinel.NeedsRestart {
			t.Errorf("%s: %+v", m.ID, m)
		}
	}
	for id, want := range map[wire.FrameDBID]error{
		members[0].ID:        wire.ErrConflict, // the master
		"alpha-redis-node-7": wire.ErrNotFound, "beta-redis-node-0": wire.ErrNotFound, "node-1": wire.ErrInvalidArgument,
	} {
		if err := fx.Restart(fx.ctx, id); !errors.Is(err, want) {
			t.Errorf("restart %s: %v, want %v", id, err, want)
		}
	}
	pid := fx.pid(members[0].Redis)
	if err := fx.Restart(fx.ctx, members[1].ID); err != nil {
		t.Fatal(err)
	}
	fx.synced("alpha", 2)
	fx.hasFrame(members)
	if p := fx.observe("alpha")[1].Redis; p.NeedsRestart || p.Socket != members[1].Redis.Socket || p.Reason != "" {
		t.Errorf("after the restart: %+v", p)
	}
	if now := fx.pid(members[0].Redis); now != pid {
		t.Errorf("the master was restarted")
	}
	// The master hands over first.
	fx.failover("alpha", 1)
	if err := fx.Restart(fx.ctx, members[0].ID); err != nil {
		t.Fatal(err)
	}
	fx.synced("alpha", 2)
	fx.hasFrame(members)
	for _, m := range members {
		if info, err := os.Lstat(m.Redis.Socket); err != nil || info.Mode().Type() != fs.ModeSocket {
			t.Errorf("the socket of %s is %v, %v", m.ID, info, err)
		}
	}
}

func TestReplicaIsNotRestartedWithoutMaster(t *testing.T) {
	fx := newFixture(t)
	members := fx.create("alpha", specWithoutFailover(2))
	fx.kill("alpha", members[0].Redis)
	pid := fx.pid(members[1].Redis)
	if err := fx.Restart(fx.ctx, members[1].ID); !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), "does not run") {
		t.Errorf("restart: %v", err)
	}
	fx.kill("alpha", members[0].Sentinel, members[1].Sentinel)
	if err := fx.Restart(fx.ctx, members[1].ID); !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), "no master") {
		t.Errorf("restart: %v", err)
	}
	if now := fx.pid(members[1].Redis); now != pid {
		t.Error("the replica was restarted")
	}
}

func TestLostBackupIsRestoredByRestart(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(2)
	s.Backup = true
	members := fx.create("alpha", s)
	fx.removeFiles("alpha/1")
	fx.apply("alpha", s)
	if m := fx.observe("alpha"); m[0].Redis.NeedsRestart || !m[1].Redis.NeedsRestart || !strings.Contains(m[1].Redis.Reason, "backed up") {
		t.Errorf("members are %+v", m)
	}
	if err := fx.Restart(fx.ctx, members[1].ID); err != nil {
		t.Fatal(err)
	}
	fx.synced("alpha", 2)
	if _, err := os.Stat(filepath.Join(fx.cfg.Dir, "alpha", "1", "appendonlydir")); err != nil {
		t.Error(err)
	}
	if m := fx.observe("alpha"); m[1].Redis.NeedsRestart {
		t.Errorf("members are %+v", m)
	}
}

// emptySentinels stops all Sentinels and deletes their state.
func (fx *fixture) emptySentinels(members []deploy.Member, extra ...deploy.Process) {
	fx.t.Helper()
	for _, m := range members {
		extra = append(extra, m.Sentinel)
	}
	fx.kill("alpha", extra...)
	for _, m := range members {
		if err := os.WriteFile(filepath.Join(fx.cfg.Dir, "alpha", fmt.Sprint(m.Ordinal), "sentinel.conf"), nil, 0o600); err != nil {
			fx.t.Fatal(err)
		}
	}
}

func TestSentinelsLearnMasterFromMembers(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	fx.create("alpha", spec(3))
	fx.failover("alpha", 2)
	members := fx.observe("alpha")
	fx.do(members[2].Redis, "SET", "frame", "content")
	fx.hasFrame(members)
	fx.emptySentinels(members)
	fx.apply("alpha", spec(3))
	if m := fx.synced("alpha", 3); m.Ordinal != 2 {
		t.Errorf("%s is master", m.ID)
	}
	for i := range members {
		if got := fmt.Sprint(fx.sentinelMaster(i)); !strings.Contains(got, fmt.Sprint(members[2].Redis.Port)) {
			t.Errorf("Sentinel %d names %s, want port %d", i, got, members[2].Redis.Port)
		}
	}
	// The master dies too. The replicas still name it.
	fx.emptySentinels(members, members[2].Redis)
	fx.eventually(func() error {
		fx.apply("alpha", spec(3))
		if m := fx.observe("alpha")[2]; !m.Redis.Running {
			return errors.New(m.Redis.Reason)
		}
		return nil
	})
	if m := fx.synced("alpha", 3); m.Ordinal == 2 {
		t.Error("the empty member is master")
	}
	fx.hasFrame(members)
}

func TestMasterIsUnknownWhenMembersDisagree(t *testing.T) {
	fx := newFixture(t)
	members := fx.create("alpha", specWithoutFailover(3))
	fx.emptySentinels(members)
	fx.do(members[1].Redis, "REPLICAOF", "NO", "ONE")
	fx.apply("alpha", specWithoutFailover(3))
	for _, m := range fx.observe("alpha") {
		if m.Sentinel.Running || !strings.Contains(m.Sentinel.Reason, "could be asked") {
			t.Errorf("the Sentinel of %s: %+v", m.ID, m.Sentinel)
		}
	}
}
