package process_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/test/testkit"
)

const alphaUser = "framedb-peer-alpha-7"

// withLogins says whether clusters get their own login. Without one, they are as before data format 10.
func withLogins(ok bool) func(*process.Config) {
	return func(c *process.Config) {
		c.CreateIndex = func(wire.ClusterName) (uint64, bool) { return 7, ok }
	}
}

func (fx *fixture) wantSetting(at deploy.Process, name, want string) {
	fx.t.Helper()
	c := client(at, password)
	defer c.Close()
	if got, err := c.ConfigGet(fx.ctx, name).Result(); err != nil || got[name] != want {
		fx.t.Errorf("port %d: got %v, %v, want %s %q", at.Port, got, err, name, want)
	}
}

// awaitLogin waits until all Sentinels of alpha reach the master and each other as the cluster's user.
func (fx *fixture) awaitLogin(members []deploy.Member) {
	fx.t.Helper()
	servers := []deploy.Process{members[0].Redis}
	for _, m := range members {
		fx.wantSetting(m.Redis, "masteruser", alphaUser)
		fx.wantSetting(m.Redis, "min-replicas-to-write", "0")
		servers = append(servers, m.Sentinel)
	}

	fx.eventually(func() error {
		for _, at := range servers {
			clients := fx.do(at, "CLIENT", "LIST")
			if !strings.Contains(clients, "name=sentinel-") {
				return fmt.Errorf("no Sentinel has logged in at port %d", at.Port)
			}
			for line := range strings.Lines(clients) {
				if strings.Contains(line, "name=sentinel-") && !strings.Contains(line, "user="+alphaUser) {
					return fmt.Errorf("port %d: got %s, want the user %s", at.Port, line, alphaUser)
				}
			}
		}
		return nil
	})
}

// A member of beta gets the ports of a former member of alpha, whose Sentinel still knows them.
func TestLoginKeepsClustersApartAtAnInheritedAddress(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t, withLogins(true))
	alpha := fx.create("alpha", specWithoutFailover(2))
	fx.kill("alpha", alpha[0].Sentinel) // it knows all members from its next start
	fx.apply("alpha", specWithoutFailover(2))
	ports, err := os.ReadFile(filepath.Join(fx.cfg.Dir, "alpha/1/ports.json"))
	fx.must(err)
	fx.eventually(func() error {
		fx.apply("alpha", specWithoutFailover(1))
		if n := len(fx.observe("alpha")); n != 1 {
			return fmt.Errorf("got %d members, want 1", n)
		}
		return nil
	})

	fx.do(fx.create("beta", specWithoutFailover(1))[0].Redis, "SET", "frame", "content")
	fx.must(os.Mkdir(filepath.Join(fx.cfg.Dir, "beta/1"), 0o700))
	fx.must(os.WriteFile(filepath.Join(fx.cfg.Dir, "beta/1/ports.json"), ports, 0o600))
	beta := fx.create("beta", specWithoutFailover(2))
	fx.awaitRefusal(beta[1].Redis, alphaUser)
	fx.awaitRefusal(beta[1].Sentinel, alphaUser)
	fx.hasFrame(beta)

	fx.do(alpha[0].Redis, "REPLICAOF", beta[0].Redis.Host, beta[0].Redis.Port)
	fx.awaitRefusal(beta[0].Redis, alphaUser)
}

func (fx *fixture) awaitRefusal(at deploy.Process, user string) {
	fx.t.Helper()
	c := client(at, password)
	defer c.Close()
	fx.eventually(func() error {
		if log, err := c.Do(fx.ctx, "ACL", "LOG").Result(); !strings.Contains(fmt.Sprint(log), user) {
			return fmt.Errorf("port %d: got the refusals %v, %v, want one of %s", at.Port, log, err, user)
		}
		return nil
	})
}

// upgradeRunningCluster returns the members of a cluster without a login, which the driver may now give it.
func (fx *fixture) upgradeRunningCluster(replicas int) []deploy.Member {
	fx.t.Helper()
	members := fx.create("alpha", specWithoutFailover(replicas))
	fx.do(members[0].Redis, "SET", "frame", "content")
	fx.wantSetting(members[1].Redis, "masteruser", "")
	fx.wantOutdated(false)

	withLogins(true)(&fx.cfg)
	fx.open()
	fx.wantOutdated(true)
	return members
}

func (fx *fixture) finishLogin(members []deploy.Member) {
	fx.t.Helper()
	fx.open()
	fx.wantOutdated(true)
	fx.eventually(func() error { return fx.Apply(fx.ctx, "alpha", specWithoutFailover(len(members))) })
	fx.wantOutdated(false)
	fx.awaitLogin(members)
	fx.hasFrame(members)
}

func TestLoginIsIntroducedWithoutARestart(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t, withLogins(false))
	members := fx.upgradeRunningCluster(2)
	before := fx.pids("alpha")
	fx.finishLogin(members)

	fx.removeFiles("alpha/login.json")
	fx.finishLogin(members)
	if stats := fx.do(members[0].Redis, "INFO", "stats"); !strings.Contains(stats, "sync_full:1\r\nsync_partial_ok:0\r") {
		t.Errorf("got %s, want only the replica's first sync", stats)
	}

	fx.failover("alpha", 1)
	fx.hasFrame(members)
	if after := fx.pids("alpha"); !maps.Equal(before, after) {
		t.Errorf("got the processes %v, want %v", after, before)
	}
}

func TestLoginIsAcceptedByAllBeforeAnyUsesIt(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t, withLogins(false))
	members := fx.upgradeRunningCluster(3)
	fx.kill("alpha", members[1].Redis, members[1].Sentinel)
	frozen := fx.pid(members[2].Redis)

	fx.must(syscall.Kill(frozen, syscall.SIGSTOP))
	defer syscall.Kill(frozen, syscall.SIGCONT)
	fx.eventually(func() error {
		err := fx.Apply(fx.ctx, "alpha", specWithoutFailover(3))
		if !strings.Contains(fmt.Sprint(err), "update the login") || !fx.observe("alpha")[1].Redis.Running {
			return fmt.Errorf("got %v, want an error about the login, and the stopped member to start", err)
		}
		return nil
	})
	for _, m := range members[:2] {
		fx.wantSetting(m.Redis, "masteruser", "")
	}
	fx.wantCode("", members[1].Redis, alphaUser+" "+password, "ROLE")
	if conf, err := os.ReadFile(filepath.Join(fx.cfg.Dir, "alpha/1/sentinel.conf")); err != nil || strings.Contains(string(conf), "auth-user") {
		t.Errorf("got %s, %v, want a Sentinel with the default login", conf, err)
	}

	fx.must(syscall.Kill(frozen, syscall.SIGCONT))
	fx.finishLogin(members)
}

// The agent ends when only some servers use the login, and a Sentinel has one of its two settings.
func TestLoginIsCompletedAfterACrash(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t, withLogins(false))
	members := fx.upgradeRunningCluster(2)
	fx.do(members[0].Sentinel, "ACL", "SETUSER", "default", "-sentinel|set")
	fx.eventually(func() error {
		if err := fx.Apply(fx.ctx, "alpha", specWithoutFailover(2)); !strings.Contains(fmt.Sprint(err), "NOPERM") {
			return fmt.Errorf("got %v, want the Sentinel's refusal", err)
		}
		return nil
	})
	fx.do(members[0].Sentinel, "ACL", "SETUSER", "default", "+@all")
	fx.do(members[0].Sentinel, "SENTINEL", "SET", wire.MasterName, "auth-user", alphaUser)

	fx.kill("alpha", members[1].Redis)
	withLogins(false)(&fx.cfg) // a login that has begun needs no further permission
	fx.finishLogin(members)
}
