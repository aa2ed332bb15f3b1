package kubernetes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// startForeign starts a Redis, or a Sentinel if master is set, with only the deployment's
// password, as another tool would.
func startForeign(t *testing.T, master string) *realMember {
	t.Helper()
	m := &realMember{t: t, dir: t.TempDir(), ip: fmt.Sprintf("127.%d.%d.%d", 1+rand.N(250), rand.N(250), 2+rand.N(250))}
	if master == "" {
		m.start("redis-server", "--bind", m.ip, "--port", "6379", "--dir", m.dir, "--save", "", "--requirepass", password, "--masterauth", password)
		return m
	}
	conf := filepath.Join(m.dir, "sentinel.conf")
	text := fmt.Sprintf("bind %s\nport 26379\ndir %s\nrequirepass %s\nsentinel monitor mymaster %s 6379 1\nsentinel auth-pass mymaster %[3]s\n", m.ip, m.dir, password, master)
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	m.start("redis-sentinel", conf)
	return m
}

// After the introduction, the driver can query the servers and a new member can replicate
// from them.
func TestAdoptedServersGetInternalUsers(t *testing.T) {
	servers, ctx := realServers{}, context.Background()
	theirs := startForeign(t, "")
	theirs.eventually("it runs", func() bool { return theirs.cli("ping") == "PONG" })
	sentinel := startForeign(t, theirs.ip)
	sentinel.eventually("it runs", func() bool { return sentinel.cli("-p", "26379", "ping") == "PONG" })
	theirs.cli("set", "frame", "kept")
	d := &Driver{log: newFixture(t).log}
	strange := func() (both [2]bool) {
		var m memberState
		return [2]bool{
			d.loginRejected("alpha", "redis", &m, servers.redis(ctx, theirs.ip, peer, &m)),
			d.loginRejected("alpha", "sentinel", &m, servers.sentinel(ctx, sentinel.ip, peer, &m)),
		}
	}
	if got := strange(); got != [2]bool{true, true} {
		t.Errorf("before: strangers %v", got)
	}
	for at, port := range map[string]int{theirs.ip: redisPort, sentinel.ip: sentinelPort} {
		if err := servers.createUsers(ctx, at, port, "another", peer); err == nil {
			t.Errorf("port %d: another deployment's are introduced", port)
		}
		if err := servers.createUsers(ctx, at, port, password, peer); err != nil {
			t.Fatalf("port %d: %v", port, err)
		}
		if err := servers.createUsers(ctx, at, port, password, "another-clusters"); err == nil {
			t.Errorf("port %d: a member of another cluster is taken", port)
		}
	}
	if got := strange(); got != [2]bool{} {
		t.Errorf("after: strangers %v", got)
	}
	if got, err := servers.peerPassword(ctx, "alpha", theirs.ip, password); err != nil || got != peer {
		t.Errorf("it tells the password %q, %v", got, err)
	}
	if got := sentinel.observe("sentinel", servers.sentinel); got.sentinel != serverActive || got.claim.Master.Host != theirs.ip {
		t.Errorf("the Sentinel: %+v", got)
	}
	ours, s := startMember(t, "alpha"), spec(2)
	ours.observe("redis", servers.redis)
	if err := servers.assignRole(ctx, ours.ip, peer, order{master: wire.Endpoint{Host: theirs.ip, Port: redisPort}}, &s); err != nil {
		t.Fatal(err)
	}
	ours.eventually("it has copied", func() bool { return ours.isReady() && ours.cli("get", "frame") == "kept" })
}

// The introduction restarts nothing.
func TestApplyCreatesUsersOnAdoptedServers(t *testing.T) {
	fx := newFixture(t)
	fx.apply("alpha", spec(2))
	fx.watching()
	fx.run("alpha", 0, 1)
	for i := range 2 {
		fx.setReplies("alpha", i, func(m *memberState) {
			m.redis, m.sentinel, m.claim.Master, m.master, m.redisForeign = serverActive, serverActive, at(0), at(0), i == 1
		})
	}
	fx.awaitWatches("alpha", func(s clusterView) bool { return len(s.pods) == 2 && s.missing == "" })
	lost := func() bool {
		t.Helper()
		d, err := fx.Observe(fx.ctx, "alpha")
		if err != nil || len(d.Members) != 2 {
			t.Fatal(d, err)
		}
		return d.FilesLost
	}
	if !lost() {
		t.Error("a stranger is in order")
	}
	fx.apply("alpha", spec(2))
	if len(fx.servers.introduced) != 1 || !fx.servers.introduced["1:6379"] {
		t.Errorf("introduced %v", fx.servers.introduced)
	}
	if got := fx.servers.takeOrders(); !slices.Equal(got, []string{"10.0.0.1: unguard", "10.0.0.2: unguard"}) {
		t.Errorf("told %q", got)
	}
	if lost() {
		t.Error("one that was introduced is a stranger")
	}
}
