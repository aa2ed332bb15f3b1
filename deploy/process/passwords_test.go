package process_test

import (
	"fmt"
	"maps"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/internal/test/testkit"
)

// reopen restarts the driver with other passwords and applies them to cluster alpha.
func (fx *fixture) reopen(replicas int, own string, others redisacl.Passwords) {
	fx.t.Helper()
	fx.cfg.Password, fx.cfg.Passwords = own, func() redisacl.Passwords { return others }
	fx.open()
	fx.wantOutdated(true)
	fx.eventually(func() error { return fx.Apply(fx.ctx, "alpha", specWithoutFailover(replicas)) })
	fx.wantOutdated(false)
}

func (fx *fixture) wantOutdated(want bool) {
	fx.t.Helper()
	if d, err := fx.Observe(fx.ctx, "alpha"); err != nil || d.FilesLost != want {
		fx.t.Fatalf("needs an Apply: %v, want %v (%v)", d.FilesLost, want, err)
	}
}

// wantCode logs in and runs commands. Each must fail with code, or succeed if code is empty.
func (fx *fixture) wantCode(code string, at deploy.Process, login string, commands ...string) {
	fx.t.Helper()
	c := client(at, "")
	defer c.Close()
	do := func(command string) error {
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, word)
		}
		return c.Do(fx.ctx, args...).Err()
	}
	for _, command := range commands {
		err := do("AUTH " + login)
		if err == nil {
			err = do(command)
		}
		if code == "" && err != nil || code != "" && !redis.HasErrorPrefix(err, code) {
			fx.t.Errorf("%s as %q: %v, want %q", command, login, err, code)
		}
	}
}

func TestApplicationUserIsLimitedToData(t *testing.T) {
	fx := newFixture(t)
	m := fx.create("alpha", specWithoutFailover(1))[0]
	const app = "framedb-app first"
	check := func() {
		t.Helper()
		fx.wantCode("", m.Redis, app, "SET frame pixels", "LPUSH queue frame", "SCAN 0", "SELECT 1", "INFO", "ROLE", "FUNCTION LIST",
			"PUBLISH cam__routing_updates x", "PUBLISH __cam__routing_updates x", "PUBLISH video x", "PSUBSCRIBE cam*")
		fx.wantCode("NOPERM", m.Redis, app, "CONFIG SET maxmemory 1", "CONFIG GET masterauth", "SWAPDB 0 1", "REPLICAOF NO ONE", "FAILOVER",
			"ACL SETUSER other", "CLIENT PAUSE 1", "CLIENT KILL TYPE normal", "FUNCTION FLUSH", "SCRIPT FLUSH", "KEYS *", "SAVE",
			"PUBLISH __sentinel__:hello x", "SHUTDOWN")
		fx.wantCode("unknown command", m.Redis, app, "FLUSHALL", "FLUSHDB")
		fx.wantCode("", m.Sentinel, app, "SENTINEL MASTERS", "SENTINEL SLAVES mymaster", "SENTINEL SENTINELS mymaster", "SUBSCRIBE +switch-master")
		fx.wantCode("NOPERM", m.Sentinel, app, "SENTINEL SET mymaster quorum 2", "SENTINEL FAILOVER mymaster", "SENTINEL REMOVE mymaster",
			"SENTINEL CONFIG GET *", "ACL SETUSER other", "PUBLISH __sentinel__:hello x")
		fx.do(m.Redis, "CONFIG", "REWRITE") // as in a failover
		fx.do(m.Sentinel, "SENTINEL", "FLUSHCONFIG")
	}
	fx.reopen(1, password, redisacl.Passwords{App: []string{"second", "first"}})
	check()
	fx.killEverything("alpha")
	fx.apply("alpha", specWithoutFailover(1))
	check()
	fx.reopen(1, password, redisacl.Passwords{App: []string{"second"}})
	fx.wantCode("WRONGPASS", m.Redis, app, "PING")
	fx.wantCode("", m.Redis, "framedb-app second", "PING")
	fx.reopen(1, password, redisacl.Passwords{})
	fx.wantCode("WRONGPASS", m.Redis, "framedb-app second", "PING")
}

func TestFormerPasswordRecoversFromMissedChange(t *testing.T) {
	fx := newFixture(t)
	m := fx.create("alpha", specWithoutFailover(1))[0]
	fx.cfg.Password = "new"
	fx.cfg.Passwords = func() redisacl.Passwords { return redisacl.Passwords{App: []string{"first"}} }
	fx.open()
	fx.eventually(func() error {
		if reason := fmt.Sprint(fx.Apply(fx.ctx, "alpha", specWithoutFailover(1))); !strings.Contains(reason, "WRONGPASS") || strings.Contains(reason, "\n") {
			return fmt.Errorf("got %q, want one line with WRONGPASS", reason)
		}
		return nil
	})
	fx.reopen(1, "new", redisacl.Passwords{Admin: []string{password}})
	fx.wantCode("", m.Redis, "new", "PING")
	fx.wantCode("", m.Sentinel, "new", "PING")
}

func TestServersReachEachOtherAfterAPasswordChange(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t, func(c *process.Config) { c.Password = "old" })
	fx.apply("alpha", specWithoutFailover(2))
	fx.reopen(2, password, redisacl.Passwords{Admin: []string{"old"}})
	fx.do(fx.synced("alpha", 2).Redis, "SET", "frame", "content")
	members := fx.observe("alpha")
	fx.hasFrame(members)
	fx.kill("alpha", members[1].Sentinel)
	fx.apply("alpha", specWithoutFailover(2))
	fx.wantCode("", members[1].Sentinel, "old", "PING")
	before := fx.pids("alpha")

	// The old password stays valid while one server does not answer.
	frozen := fx.pid(members[1].Redis)
	syscall.Kill(frozen, syscall.SIGSTOP)
	fx.cfg.Passwords = nil
	fx.open()
	err := fx.Apply(fx.ctx, "alpha", specWithoutFailover(2))
	syscall.Kill(frozen, syscall.SIGCONT)
	if !strings.Contains(fmt.Sprint(err), "update the passwords") {
		t.Errorf("with a frozen replica: %v", err)
	}
	fx.wantCode("", members[0].Redis, "old", "PING")

	fx.reopen(2, password, redisacl.Passwords{})
	for _, m := range members {
		for _, p := range []deploy.Process{m.Redis, m.Sentinel} {
			fx.wantCode("WRONGPASS", p, "old", "PING")
			fx.wantCode("", p, password, "CLIENT KILL USER framedb-peer-alpha-0") // everybody has to log in again
		}
	}
	fx.eventually(func() error {
		for _, m := range members {
			if clients := fx.do(m.Sentinel, "CLIENT", "LIST"); !strings.Contains(clients, "name=sentinel-") {
				return fmt.Errorf("the other Sentinel has not logged in at %s:\n%s", m.ID, clients)
			}
		}
		return nil
	})
	fx.synced("alpha", 2)
	fx.failover("alpha", 1)
	fx.hasFrame(members)
	if after := fx.pids("alpha"); !maps.Equal(before, after) {
		t.Errorf("servers restarted: %v, then %v", before, after)
	}
}
