package kubernetes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// member is a real Redis and a real Sentinel with the files that their pod would
// mount, on a loopback address of their own.
type realMember struct {
	t   *testing.T
	ip  string
	dir string
}

const (
	peer        = "the-clusters-own"
	appPassword = "of-applications"
)

func startMember(t *testing.T, name wire.ClusterName) *realMember {
	t.Helper()
	return startMemberAt(t, name, randomLoopback(), peer)
}

func randomLoopback() string {
	return fmt.Sprintf("127.%d.%d.%d", 1+rand.N(250), rand.N(250), 2+rand.N(250))
}

func startMemberAt(t *testing.T, name wire.ClusterName, ip, peer string) *realMember {
	t.Helper()
	return startMemberWith(t, name, ip, peer, bundle{})
}

func startMemberWith(t *testing.T, name wire.ClusterName, ip, peer string, b bundle, args ...string) *realMember {
	t.Helper()
	m := &realMember{t: t, ip: ip, dir: t.TempDir()}
	data := filepath.Join(m.dir, "data")
	if err := os.Mkdir(data, 0o700); err != nil {
		t.Fatal(err)
	}
	p := Passwords{Deployment: password, Peer: peer, App: []string{appPassword}}
	s := spec(2)
	start := startSentinel(sentinelID("ns", name), "invalid")
	for file, content := range map[string]string{
		redisConfKey: redisConf(&s, b), sentinelConfKey: sentinelConf(b), startSentinelKey: start, readyKey: ready(),
		redisAuthKey: redisAuth(p), sentinelAuthKey: sentinelAuth(p), monitorAuthKey: monitorAuth(p), peerKey: peer,
		b.key(): string(b.pem),
	} {
		content = strings.NewReplacer(
			confDir+"/", m.dir+"/", "dir "+dataDir, "dir "+data, "file="+dataDir, "file="+data, "snapshot="+dataDir, "snapshot="+data,
			"bind * -::*", "bind "+m.ip, "redis-cli ", "redis-cli -h "+m.ip+" ", "%s.invalid", m.ip,
		).Replace(content)
		if err := os.WriteFile(filepath.Join(m.dir, file), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m.start("redis-server", append([]string{filepath.Join(m.dir, redisConfKey), "--replica-announce-ip", m.ip}, args...)...)
	return m
}

func (m *realMember) start(program string, args ...string) {
	m.t.Helper()
	log, err := os.OpenFile(filepath.Join(m.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		m.t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(program, args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(os.Environ(), "POD_NAME=alpha-redis-node-0")
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
}

func (m *realMember) observe(name string, ask func(context.Context, string, string, *memberState) error) memberState {
	m.t.Helper()
	var s memberState
	deadline := time.Now().Add(time.Minute)
	for {
		err := ask(context.Background(), m.ip, peer, &s)
		if err == nil {
			return s
		}
		if time.Now().After(deadline) {
			m.t.Fatalf("%s: %v; %s", name, err, m.log())
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// cli runs redis-cli as an application does.
func (m *realMember) cli(args ...string) string {
	out, _ := exec.Command("redis-cli", append([]string{"-h", m.ip, "--no-auth-warning", "-a", password}, args...)...).Output()
	return strings.TrimSpace(string(out))
}

func (m *realMember) log() string {
	b, err := os.ReadFile(filepath.Join(m.dir, "log"))
	if err != nil {
		m.t.Fatal(err)
	}
	return string(b)
}

func (m *realMember) eventually(desc string, ok func() bool) {
	m.t.Helper()
	if err := testkit.Try(testkit.PollTimeout, testkit.Holds(ok)); err != nil {
		m.t.Fatalf("%s: %v; %s", desc, err, m.log())
	}
}

// isReady runs the readiness probe.
func (m *realMember) isReady() bool {
	return exec.Command("sh", filepath.Join(m.dir, readyKey)).Run() == nil
}

func TestHeldRedisServesNothingUntilAssignedMaster(t *testing.T) {
	first, second := startMember(t, "alpha"), startMember(t, "alpha")
	servers := realServers{}
	ctx := context.Background()
	for _, m := range []*realMember{first, second} {
		if s := m.observe("redis", servers.redis); s.redis != serverHeld || s.data {
			t.Fatalf("a Redis that just started: %+v", s)
		}
		if m.isReady() {
			t.Error("a member without data is ready")
		}
		if got := m.cli("exists", "frame"); !strings.HasPrefix(got, "MASTERDOWN") {
			t.Errorf("a member without data says of a frame: %q", got)
		}
	}
	s := spec(2)
	at := func(m *realMember) wire.Endpoint { return wire.Endpoint{Host: m.ip, Port: redisPort} }
	// One that follows a held member gets no data from it, and loses none.
	if err := servers.assignRole(ctx, second.ip, peer, order{master: at(second), promotes: true}, &s); err != nil {
		t.Fatal(err)
	}
	second.cli("set", "frame", "kept")
	if !second.isReady() {
		t.Error("a master is not ready")
	}
	if err := servers.assignRole(ctx, second.ip, peer, order{master: at(first)}, &s); err != nil {
		t.Fatal(err)
	}
	second.eventually("it was refused a copy", func() bool {
		return strings.Contains(second.log(), "Unable to AUTH to MASTER: -WRONGPASS")
	})
	if got := second.cli("get", "frame"); got != "kept" {
		t.Errorf("who asked a held member for a copy has %q now", got)
	}
	if err := servers.assignRole(ctx, second.ip, peer, order{master: at(second), promotes: true}, &s); err != nil {
		t.Fatal(err)
	}
	if err := servers.assignRole(ctx, first.ip, peer, order{master: at(second)}, &s); err != nil {
		t.Fatal(err)
	}
	first.eventually("it has copied", func() bool { return first.isReady() && first.cli("get", "frame") == "kept" })
	if got := second.observe("redis", servers.redis); got.redis != serverActive || got.master.Port != 0 {
		t.Errorf("a master: %+v", got)
	}
	if got := first.observe("redis", servers.redis); got.redis != serverActive || got.master != at(second) {
		t.Errorf("a replica: %+v", got)
	}
	if got, err := servers.peerPassword(ctx, "alpha", first.ip, password); err != nil || got != peer {
		t.Errorf("it tells the password %q, %v", got, err)
	}
	var wrong memberState
	if err := servers.redis(ctx, first.ip, "another-clusters", &wrong); err == nil || wrong.redis == serverActive {
		t.Error("another cluster's driver was let in")
	}
}

func TestReadinessProbeDeletesASnapshotOnlyBesideAMemberWithoutBackup(t *testing.T) {
	m, servers, s := startMember(t, "alpha"), realServers{}, spec(2)
	m.observe("redis", servers.redis)
	snapshot := filepath.Join(m.dir, "data", "dump.rdb")
	probe := func(when string, wantKept bool) {
		t.Helper()
		if err := os.WriteFile(snapshot, nil, 0o600); err != nil {
			t.Fatal(err)
		}

		m.isReady()
		if _, err := os.Stat(snapshot); (err == nil) != wantKept {
			t.Errorf("%s: got %v, want to keep the file: %v", when, err, wantKept)
		}
	}
	probe("held", true)

	self := wire.Endpoint{Host: m.ip, Port: redisPort}
	if err := servers.assignRole(t.Context(), m.ip, peer, order{master: self, promotes: true}, &s); err != nil {
		t.Fatal(err)
	}
	m.cli("config", "set", "appendonly", "yes")
	probe("with backup", true)

	m.cli("config", "set", "appendonly", "no")
	probe("without backup", false)
	if !m.isReady() {
		t.Error("got a master that is not ready, want a ready one")
	}
}

// TestMasterAddressReusedByAnotherCluster: a pod of beta gets the address of
// alpha's master, which its replica and its Sentinel still go by.
func TestMasterAddressReusedByAnotherCluster(t *testing.T) {
	master, replica := startMember(t, "alpha"), startMember(t, "alpha")
	servers, ctx, s := realServers{}, context.Background(), spec(2)
	s.DownAfter = 500
	at := wire.Endpoint{Host: master.ip, Port: redisPort}
	master.observe("redis", servers.redis)
	replica.observe("redis", servers.redis)
	replica.start("sh", filepath.Join(replica.dir, startSentinelKey))
	replica.observe("sentinel", servers.sentinel)
	for _, reported := range []struct {
		*realMember
		order
	}{{master, order{promotes: true}}, {replica, order{master: at}}, {replica, order{master: at, sentinel: true}}} {
		if err := servers.assignRole(ctx, reported.ip, peer, reported.order, &s); err != nil {
			t.Fatal(err)
		}
	}
	master.cli("set", "frame", "alphas")
	replica.eventually("it has copied", func() bool { return replica.isReady() && replica.cli("get", "frame") == "alphas" })
	flags := func() string {
		fields := strings.Split(replica.cli("-p", "26379", "sentinel", "master", wire.MasterName), "\n")
		if i := slices.Index(fields, "flags"); i >= 0 {
			return fields[i+1]
		}
		return ""
	}
	replica.eventually("its Sentinel has reached the master", func() bool { return flags() == "master" })

	master.cli("shutdown", "nosave")
	other := startMemberAt(t, "beta", master.ip, "another-clusters")
	other.eventually("it is a master", func() bool {
		return servers.assignRole(ctx, other.ip, "another-clusters", order{promotes: true}, &s) == nil
	})
	other.cli("set", "frame", "betas")
	replica.eventually("it was refused", func() bool { return strings.Contains(replica.log(), "WRONGPASS") })
	replica.eventually("its Sentinel holds the master for down", func() bool { return strings.Contains(flags(), "s_down") })
	if got := replica.cli("get", "frame"); got != "alphas" {
		t.Errorf("alpha's replica has the frame %q", got)
	}
	if got := other.cli("info", "replication"); !strings.Contains(got, "connected_slaves:0") {
		t.Errorf("beta's master has a replica: %s", got)
	}
}

func TestSentinelWaitsForConfigAndKeepsIt(t *testing.T) {
	m := startMember(t, "alpha")
	servers := realServers{}
	ctx := context.Background()
	s := spec(1)
	m.observe("redis", servers.redis)
	if err := servers.assignRole(ctx, m.ip, peer, order{promotes: true}, &s); err != nil {
		t.Fatal(err)
	}
	m.start("sh", filepath.Join(m.dir, startSentinelKey))
	if got := m.observe("sentinel", servers.sentinel); got.sentinel != serverHeld {
		t.Fatalf("a Sentinel that knows nobody: %+v", got)
	}
	master := wire.Endpoint{Host: m.ip, Port: redisPort}
	if err := servers.assignRole(ctx, m.ip, peer, order{master: master, sentinel: true}, &s); err != nil {
		t.Fatal(err)
	}
	if got := m.observe("sentinel", servers.sentinel); got.sentinel != serverActive || got.claim.Master != master {
		t.Fatalf("told: %+v", got)
	}
	m.cli("-p", "26379", "shutdown")
	m.start("sh", filepath.Join(m.dir, startSentinelKey))
	if got := m.observe("sentinel", servers.sentinel); got.sentinel != serverActive || got.claim.Master != master {
		t.Errorf("after a restart: %+v", got)
	}
}

// The Sentinel received MONITOR after the sender timed out, so it has no credentials for
// its master.
func TestHalfConfiguredSentinelIsReconfigured(t *testing.T) {
	m := startMember(t, "alpha")
	servers, ctx, s := realServers{}, context.Background(), spec(1)
	m.observe("redis", servers.redis)
	if err := servers.assignRole(ctx, m.ip, peer, order{promotes: true}, &s); err != nil {
		t.Fatal(err)
	}
	m.start("sh", filepath.Join(m.dir, startSentinelKey))
	m.observe("sentinel", servers.sentinel)
	err := (realServers{}).withClient(ctx, m.ip, sentinelPort, agentUser, peer, func(ctx context.Context, rdb *redis.Client) error {
		return rdb.Do(ctx, "SENTINEL", "MONITOR", wire.MasterName, m.ip, redisPort, 1).Err()
	})
	if err != nil {
		t.Fatal(err)
	}
	m.eventually("it is seen to know nobody", func() bool { return m.observe("sentinel", servers.sentinel).sentinel == serverHeld })
	if err := servers.assignRole(ctx, m.ip, peer, order{master: wire.Endpoint{Host: m.ip, Port: redisPort}, sentinel: true}, &s); err != nil {
		t.Fatal(err)
	}
	m.eventually("it has reached its master", func() bool {
		fields := strings.Fields(m.cli("-p", "26379", "sentinel", "master", wire.MasterName))
		at := slices.Index(fields, "runid")
		return at >= 0 && fields[at+1] != "flags"
	})
	if got := m.observe("sentinel", servers.sentinel); got.sentinel != serverActive {
		t.Errorf("told again: %+v", got)
	}
}
