package actors_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func TestKilledMasterIsReplacedImmediately(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	m := newMachine(t)
	fx := newFixture(t, m)
	// The actor must notice the death without polling.
	fx.timing.Ready = time.Hour
	fx.start()
	fx.create("alpha", spec(3))
	before := fx.ready("alpha").Status.Master
	master := fx.redisOf(fx.member(before))
	fx.store.must(t, state.CreateMapping{Source: "cam", NodeTag: tag, Cluster: "alpha"})
	onReplica := fx.redisOf(fx.member(wire.ClusterName("alpha").Member(1))).Subscribe(t.Context(), wire.RoutingChannel("cam"))
	defer onReplica.Close()
	ctx := context.Background()
	const keys = 1000
	pipe := master.Pipeline()
	for i := range keys {
		pipe.Set(ctx, fmt.Sprint("key-", i), i, 0)
	}
	acknowledged := pipe.Do(ctx, "WAIT", 1, 10_000)
	if _, err := pipe.Exec(ctx); err != nil {
		t.Fatal(err)
	}
	if n, err := acknowledged.Int(); err != nil || n < 1 {
		t.Fatalf("%d replicas have the writes (%v)", n, err)
	}
	fx.kill(master)
	start := time.Now()

	var after wire.FrameDBID
	eventually(t, func() error {
		after = fx.store.cluster("alpha").Status.Master
		if after == before {
			return fmt.Errorf("master is still %s: %s", after, fx.store.cluster("alpha").Status.Reason)
		}
		return nil
	})
	t.Logf("new master in the store after %s", time.Since(start))
	expectMaster(t, onReplica, fx.member(after))
	if n, err := fx.redisOf(fx.member(after)).DBSize(ctx).Result(); err != nil || n != keys {
		t.Errorf("the new master has %d keys (%v), want %d", n, err, keys)
	}
	fx.ready("alpha")
	t.Logf("ready again after %s", time.Since(start))
	if n, err := fx.redisOf(fx.member(before)).DBSize(ctx).Result(); err != nil || n != keys {
		t.Errorf("the old master has %d keys (%v) as a replica, want %d", n, err, keys)
	}
	socket := fx.redis("unix", filepath.Join(m.SocketDir(), string(tag)+".sock"))
	eventually(t, func() error {
		role, err := socket.Do(ctx, "ROLE").Slice()
		if err != nil || role[0] != "master" {
			return fmt.Errorf("behind the tag's socket: role %v (%v)", role, err)
		}
		return nil
	})
}

// The master and all Sentinels die while no agent runs. To the new Sentinels, the replica
// seems to have lost its link long before the master died.
func TestKilledMasterIsReplacedLongAfterItsSentinelsDied(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, newMachine(t)).start()
	fx.create("alpha", spec(2))
	before := fx.ready("alpha").Status.Master
	fx.replicated("alpha")
	replica := fx.redisOf(fx.member(wire.ClusterName("alpha").Member(1)))

	fx.stop()
	for _, at := range fx.sentinels("alpha") {
		fx.kill(fx.sentinel(at))
	}
	fx.kill(fx.redisOf(fx.member(before)))

	downAfter := int64(300)
	fx.store.must(t, state.UpdateCluster{Name: "alpha", UpdateCluster: wire.UpdateCluster{DownAfter: &downAfter}})
	eventually(t, func() error {
		text := replica.InfoMap(t.Context(), "replication").Item("Replication", "master_link_down_since_seconds")
		if seconds, _ := strconv.ParseInt(text, 10, 64); seconds*1000 <= 25*downAfter {
			return fmt.Errorf("the link has been down for %q seconds, want far more than ten times down-after", text)
		}
		return nil
	})

	fx.start()
	eventually(t, func() error {
		if status := fx.store.cluster("alpha").Status; status.Master == before || status.Master == "" {
			return fmt.Errorf("the master is %q: %s", status.Master, status.Reason)
		}
		return replica.Get(t.Context(), "replicated").Err()
	})
}

func TestKilledReplicaIsRestarted(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, newMachine(t)).start()
	fx.create("alpha", spec(2))
	master := fx.ready("alpha").Status.Master
	replica := wire.ClusterName("alpha").Member(1)
	if master == replica {
		t.Fatalf("the first master is %s", master)
	}
	before := fx.runID(fx.member(replica))
	fx.kill(fx.redisOf(fx.member(replica)))
	eventually(t, func() error {
		if now := fx.runID(fx.member(replica)); now == "" || now == before {
			return fmt.Errorf("run ID is %q, was %q: %s", now, before, fx.store.cluster("alpha").Status.Reason)
		}
		return nil
	})
	if row := fx.ready("alpha"); row.Status.Master != master {
		t.Errorf("master is %s, want %s still", row.Status.Master, master)
	}
}

// runID tells one start of a member's Redis from the next; empty when it does
// not answer.
func (fx *fixture) runID(i wire.Instance) string {
	info := fx.redisOf(i).Info(fx.t.Context(), "server").Val()
	_, rest, _ := strings.Cut(info, "run_id:")
	id, _, _ := strings.Cut(rest, "\r\n")
	return id
}

func TestScalingKeepsTheData(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	m := newMachine(t)
	fx := newFixture(t, m).start()
	quick := spec(3)
	// A Sentinel that failed over waits this long for replicas that have left.
	quick.FailoverTimeout = 3000
	fx.create("alpha", quick)
	ctx := context.Background()
	first := fx.ready("alpha").Status.Master
	if err := fx.redisOf(fx.member(first)).Set(ctx, "key", "value", 0).Err(); err != nil {
		t.Fatal(err)
	}
	fx.scale("alpha", 4, 3)
	fx.expectMembers("alpha", 4, 3)

	fx.makeMaster("alpha", wire.ClusterName("alpha").Member(3))
	old := fx.redisOf(fx.member(fx.store.cluster("alpha").Status.Master))
	acknowledged := make(chan int64, 1)
	go func() {
		last := int64(0)
		for {
			n, err := old.Incr(ctx, "count").Result()
			if err != nil {
				acknowledged <- last
				return
			}
			last = n
		}
	}()
	start := time.Now()
	fx.scale("alpha", 2, 2)
	t.Logf("4 to 2 with the master leaving took %s", time.Since(start))
	fx.expectMembers("alpha", 2, 2)
	master := fx.store.cluster("alpha").Status.Master
	if got, err := fx.redisOf(fx.member(master)).Get(ctx, "key").Result(); err != nil || got != "value" {
		t.Errorf("key on the new master %s: %q (%v), want %q", master, got, err, "value")
	}
	last := <-acknowledged
	if got, err := fx.redisOf(fx.member(master)).Get(ctx, "count").Int64(); err != nil || last == 0 || got < last {
		t.Errorf("count is %d (%v) after the master handed over, %d were acknowledged", got, err, last)
	}
	if n := len(m.processes()); n != 4 {
		t.Errorf("%d processes run, want 4", n)
	}
}

// scale changes the number of replicas and waits until the cluster is ready.
func (fx *fixture) scale(name wire.ClusterName, replicas, quorum int) {
	fx.t.Helper()
	fx.store.must(fx.t, state.UpdateCluster{Name: name, UpdateCluster: wire.UpdateCluster{Replicas: &replicas, Quorum: &quorum}})
	fx.ready(name)
}

// expectMembers checks the store, and waits until every Sentinel knows exactly
// the members that there are.
func (fx *fixture) expectMembers(name wire.ClusterName, n, quorum int) {
	fx.t.Helper()
	rows := fx.store.View().InstancesOf(name)
	if len(rows) != n {
		fx.t.Fatalf("%d members in the store, want %d", len(rows), n)
	}
	sentinels := sentinel.New(sentinel.Config{Password: password})
	defer sentinels.Close()
	var at []wire.Endpoint
	for _, row := range rows {
		at = append(at, wire.Endpoint{Host: row.Host, Port: row.SentinelPort})
	}
	eventually(fx.t, func() error {
		for i, r := range sentinels.Ask(fx.t.Context(), at) {
			if r.Err != nil || r.Others != n-1 || len(r.Replicas) != n-1 || r.Quorum != quorum {
				return fmt.Errorf("Sentinel %d knows %d others and %d replicas, quorum %d (%v)", i, r.Others, len(r.Replicas), r.Quorum, r.Err)
			}
		}
		return nil
	})
}

// makeMaster has Sentinel prefer a member, and kills the master.
func (fx *fixture) makeMaster(name wire.ClusterName, successor wire.FrameDBID) {
	fx.t.Helper()
	if err := fx.redisOf(fx.member(successor)).ConfigSet(fx.t.Context(), "replica-priority", "1").Err(); err != nil {
		fx.t.Fatal(err)
	}
	sentinels := sentinel.New(sentinel.Config{Password: password})
	defer sentinels.Close()
	preferred := func(r sentinel.Replica) bool { return r.Port == fx.member(successor).Port && r.Priority == 1 }
	eventually(fx.t, func() error {
		for _, row := range fx.store.View().InstancesOf(name) {
			r := sentinels.Ask(fx.t.Context(), []wire.Endpoint{{Host: row.Host, Port: row.SentinelPort}})[0]
			if !slices.ContainsFunc(r.Replicas, preferred) {
				return fmt.Errorf("the Sentinel of %s has not read the priority (%v)", row.ID, r.Err)
			}
		}
		return nil
	})
	fx.kill(fx.redisOf(fx.member(fx.store.cluster(name).Status.Master)))
	eventually(fx.t, func() error {
		if now := fx.store.cluster(name).Status; now.Master != successor || now.Phase != wire.PhaseReady {
			return fmt.Errorf("master is %s: %s", now.Master, now.Reason)
		}
		return nil
	})
}

func TestRemoveLeavesNothing(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	fx := newFixture(t, m).start()
	fx.create("alpha", spec(3))
	fx.ready("alpha")
	fx.store.must(t, state.RemoveCluster{Name: "alpha"})
	eventually(t, func() error {
		if row := fx.store.cluster("alpha"); row.Name != "" {
			return fmt.Errorf("the cluster is still in the store: %+v", row.Status)
		}
		return nil
	})
	if left := m.processes(); len(left) > 0 {
		t.Errorf("processes %v still run", left)
	}
	fx.expectNoTag(m) // a separate job removes it
	for _, dir := range []string{m.cfg.Dir, m.SocketDir()} {
		left, err := os.ReadDir(dir)
		left = slices.DeleteFunc(left, func(e os.DirEntry) bool { return e.Name() == ".used-ports.json" })
		if err != nil || len(left) > 0 {
			t.Errorf("%s has %v (%v)", dir, left, err)
		}
	}
	if rows := fx.store.View().Instances(); len(rows) > 0 {
		t.Errorf("%d instances are left in the store", len(rows))
	}
}

func TestRestartedAgentAdoptsClusters(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	fx := newFixture(t, m).start()
	fx.create("alpha", spec(3))
	fx.ready("alpha")
	before := fmt.Sprint(m.processes())
	fx.stop()
	m.Close(context.Background())
	m.open()
	fx.driver = m
	fx.start()
	if err := fx.SynchronizeCluster(t.Context(), "alpha"); err != nil {
		t.Fatal(err)
	}
	fx.ready("alpha")
	if after := fmt.Sprint(m.processes()); after != before {
		t.Errorf("processes %s became %s", before, after)
	}
}

func TestSynchronizeImportsRunningClusters(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	fx := newFixture(t, m).start()
	if err := m.Apply(t.Context(), "found", spec(2)); err != nil {
		t.Fatal(err)
	}
	names, err := fx.Synchronize(t.Context(), false)
	if err != nil || !slices.Equal(names, []wire.ClusterName{"found"}) {
		t.Fatalf("names %v (%v)", names, err)
	}
	if row := fx.store.cluster("found"); row.Name != "" {
		t.Fatal("a listing alone imported a cluster")
	}
	if err := fx.SynchronizeCluster(t.Context(), "nowhere"); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("an unknown cluster: %v, want ErrNotFound", err)
	}
	if _, err := fx.Synchronize(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	if n := len(fx.store.View().InstancesOf("found")); n != 2 {
		t.Errorf("%d members are stored when Synchronize returns, want 2", n)
	}
	fx.ready("found")
}

// Programs use a tag's socket for all sources on the tag.
func TestTagSocketFollowsSources(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	fx := newFixture(t, m).start()
	fx.create("beta", spec(1))
	fx.ready("beta")
	fx.expectTag(m, "beta")
	fx.store.must(t, state.CreateMapping{Source: "cam-1", NodeTag: tag})
	fx.create("alpha", spec(1))
	fx.ready("alpha")
	fx.expectTag(m, "beta")
	fx.store.must(t, state.CreateMapping{Source: "cam-2", NodeTag: tag, Cluster: "alpha"})
	fx.expectNoTag(m)
	fx.store.must(t, state.RemoveMapping{Source: "cam-1", NodeTag: tag})
	fx.expectTag(m, "alpha")
	fx.store.must(t, state.RemoveCluster{Name: "alpha"})
	fx.expectTag(m, "beta")
	fx.store.must(t, state.RemoveCluster{Name: "beta"})
	fx.expectNoTag(m)
}

func (fx *fixture) tagSocket(m *machine) string {
	return filepath.Join(m.SocketDir(), string(tag)+".sock")
}

func (fx *fixture) expectTag(m *machine, name wire.ClusterName) {
	fx.t.Helper()
	want := string(name.Member(0)) + ".sock"
	eventually(fx.t, func() error {
		if got, err := os.Readlink(fx.tagSocket(m)); got != want {
			return fmt.Errorf("the tag leads to %q (%v), want %q", got, err, want)
		}
		return nil
	})
}

func TestRedisGaugesReportServerState(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, newMachine(t)).start()
	s := spec(2)
	s.EnableMetrics = true
	fx.create("alpha", s)
	fx.create("beta", spec(1))
	fx.ready("alpha")
	fx.ready("beta")
	families, err := fx.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string][]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if m.GetGauge() != nil {
				got[f.GetName()] = append(got[f.GetName()], m.GetGauge().GetValue())
			}
		}
	}
	for name, want := range map[string][]float64{"framedb_redis_up": {1, 1}, "framedb_redis_master": {1, 0}, "framedb_redis_keys": {0, 0}} {
		if !slices.Equal(got[name], want) {
			t.Errorf("%s is %v, want %v", name, got[name], want)
		}
	}
	if memory := got["framedb_redis_used_memory_bytes"]; len(memory) != 2 || memory[0] == 0 {
		t.Errorf("used memory is %v", memory)
	}
}

// Every member restarts, the master after a handover, while a client keeps writing.
func TestDeletedSocketsAreRecreated(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	m := newMachine(t)
	fx := newFixture(t, m).start()
	fx.create("alpha", spec(2))
	before := fx.ready("alpha").Status.Master
	members := []*redis.Client{fx.redisOf(fx.member("alpha-redis-node-0")), fx.redisOf(fx.member("alpha-redis-node-1"))}
	sockets, err := filepath.Glob(filepath.Join(m.cfg.SocketDir, "alpha-*"))
	if err != nil || len(sockets) != 2 {
		t.Fatalf("sockets are %v, %v", sockets, err)
	}
	for _, path := range sockets {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	acked := 0
	eventually(t, func() error {
		row := fx.store.cluster("alpha")
		for _, member := range members { // a replica refuses
			if member.Set(t.Context(), fmt.Sprint("key-", acked), "x", 0).Err() == nil {
				acked++
			}
		}
		if row.Status.Master == before || row.Status.Phase != wire.PhaseReady {
			return fmt.Errorf("master is %s, phase %s: %s", row.Status.Master, row.Status.Phase, row.Status.Reason)
		}
		return nil
	})
	for _, path := range sockets {
		if _, err := os.Stat(path); err != nil {
			t.Error(err)
		}
	}
	master := fx.redisOf(fx.member(fx.store.cluster("alpha").Status.Master))
	if n, err := master.DBSize(context.Background()).Result(); err != nil || int(n) < acked {
		t.Errorf("the master has %d keys, %v; %d were acknowledged", n, err, acked)
	}
}
