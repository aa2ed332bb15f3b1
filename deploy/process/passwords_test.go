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
)

// reopen restarts the driver with other passwords and applies them to cluster alpha.
func (b *fixture) reopen(replicas int, own string, others redisacl.Passwords) {
	b.t.Helper()
	b.cfg.Password, b.cfg.Passwords = own, func() redisacl.Passwords { return others }
	b.open()
	b.wantOutdated(true)
	b.eventually(func() error { return b.Apply(b.ctx, "alpha", slow(replicas)) })
	b.wantOutdated(false)
}

func (b *fixture) wantOutdated(want bool) {
	b.t.Helper()
	if d, err := b.Observe(b.ctx, "alpha"); err != nil || d.FilesLost != want {
		b.t.Fatalf("needs an Apply: %v, want %v (%v)", d.FilesLost, want, err)
	}
}

// wantCode logs in and runs commands. Each must fail with code, or succeed if code is empty.
func (b *fixture) wantCode(code string, at deploy.Process, login string, commands ...string) {
	b.t.Helper()
	c := client(at, "")
	defer c.Close()
	do := func(command string) error {
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, word)
		}
		return c.Do(b.ctx, args...).Err()
	}
	for _, command := range commands {
		err := do("AUTH " + login)
		if err == nil {
			err = do(command)
		}
		if code == "" && err != nil || code != "" && !redis.HasErrorPrefix(err, code) {
			b.t.Errorf("%s as %q: %v, want %q", command, login, err, code)
		}
	}
}

func TestApplicationUserIsLimitedToData(t *testing.T) {
	b := newFixture(t)
	m := b.create("alpha", slow(1))[0]
	const app = "framedb-app first"
	check := func() {
		t.Helper()
		b.wantCode("", m.Redis, app, "SET frame pixels", "LPUSH queue frame", "SCAN 0", "SELECT 1", "INFO", "ROLE", "FUNCTION LIST",
			"PUBLISH cam__routing_updates x", "PUBLISH __cam__routing_updates x", "PUBLISH video x", "PSUBSCRIBE cam*")
		b.wantCode("NOPERM", m.Redis, app, "CONFIG SET maxmemory 1", "CONFIG GET masterauth", "SWAPDB 0 1", "REPLICAOF NO ONE", "FAILOVER",
			"ACL SETUSER other", "CLIENT PAUSE 1", "CLIENT KILL TYPE normal", "FUNCTION FLUSH", "SCRIPT FLUSH", "KEYS *", "SAVE",
			"PUBLISH __sentinel__:hello x", "SHUTDOWN")
		b.wantCode("unknown command", m.Redis, app, "FLUSHALL", "FLUSHDB")
		b.wantCode("", m.Sentinel, app, "SENTINEL MASTERS", "SENTINEL SLAVES mymaster", "SENTINEL SENTINELS mymaster", "SUBSCRIBE +switch-master")
		b.wantCode("NOPERM", m.Sentinel, app, "SENTINEL SET mymaster quorum 2", "SENTINEL FAILOVER mymaster", "SENTINEL REMOVE mymaster",
			"SENTINEL CONFIG GET *", "ACL SETUSER other", "PUBLISH __sentinel__:hello x")
		b.do(m.Redis, "CONFIG", "REWRITE") // as in a failover
		b.do(m.Sentinel, "SENTINEL", "FLUSHCONFIG")
	}
	b.reopen(1, password, redisacl.Passwords{App: []string{"second", "first"}})
	check()
	b.killEverything("alpha")
	b.apply("alpha", slow(1))
	check()
	b.reopen(1, password, redisacl.Passwords{App: []string{"second"}})
	b.wantCode("WRONGPASS", m.Redis, app, "PING")
	b.wantCode("", m.Redis, "framedb-app second", "PING")
	b.reopen(1, password, redisacl.Passwords{})
	b.wantCode("WRONGPASS", m.Redis, "framedb-app second", "PING")
}

func TestFormerPasswordRecoversFromMissedChange(t *testing.T) {
	b := newFixture(t)
	m := b.create("alpha", slow(1))[0]
	b.cfg.Password = "new"
	b.cfg.Passwords = func() redisacl.Passwords { return redisacl.Passwords{App: []string{"first"}} }
	b.open()
	b.eventually(func() error {
		if reason := fmt.Sprint(b.Apply(b.ctx, "alpha", slow(1))); !strings.Contains(reason, "WRONGPASS") || strings.Contains(reason, "\n") {
			return fmt.Errorf("got %q, want one line with WRONGPASS", reason)
		}
		return nil
	})
	b.reopen(1, "new", redisacl.Passwords{Admin: []string{password}})
	b.wantCode("", m.Redis, "new", "PING")
	b.wantCode("", m.Sentinel, "new", "PING")
}

func TestServersReachEachOtherAfterAPasswordChange(t *testing.T) {
	b := newFixture(t, func(c *process.Config) { c.Password = "old" })
	b.apply("alpha", slow(2))
	b.reopen(2, password, redisacl.Passwords{Admin: []string{"old"}})
	b.do(b.synced("alpha", 2).Redis, "SET", "frame", "content")
	members := b.observe("alpha")
	b.hasFrame(members)
	b.kill("alpha", members[1].Sentinel)
	b.apply("alpha", slow(2))
	b.wantCode("", members[1].Sentinel, "old", "PING")
	before := b.pids("alpha")

	// The old password stays valid while one server does not answer.
	frozen := b.pid(members[1].Redis)
	syscall.Kill(frozen, syscall.SIGSTOP)
	b.cfg.Passwords = nil
	b.open()
	err := b.Apply(b.ctx, "alpha", slow(2))
	syscall.Kill(frozen, syscall.SIGCONT)
	if !strings.Contains(fmt.Sprint(err), "update the passwords") {
		t.Errorf("with a frozen replica: %v", err)
	}
	b.wantCode("", members[0].Redis, "old", "PING")

	b.reopen(2, password, redisacl.Passwords{})
	for _, m := range members {
		for _, p := range []deploy.Process{m.Redis, m.Sentinel} {
			b.wantCode("WRONGPASS", p, "old", "PING")
			b.wantCode("", p, password, "CLIENT KILL USER default") // everybody has to log in again
		}
	}
	b.eventually(func() error {
		for _, m := range members {
			if clients := b.do(m.Sentinel, "CLIENT", "LIST"); !strings.Contains(clients, "name=sentinel-") {
				return fmt.Errorf("the other Sentinel has not logged in at %s:\n%s", m.ID, clients)
			}
		}
		return nil
	})
	b.synced("alpha", 2)
	b.failover("alpha", 1)
	b.hasFrame(members)
	if after := b.pids("alpha"); !maps.Equal(before, after) {
		t.Errorf("servers restarted: %v, then %v", before, after)
	}
}
