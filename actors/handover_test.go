package actors_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestSentinelFailoverIsRefused(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, newMachine(t)).start()
	fx.create("alpha", spec(1))
	fx.ready("alpha")
	one := fx.sentinel(fx.sentinels("alpha")[0])
	answers := func(code string) {
		t.Helper()
		eventually(t, func() error {
			if err := one.Do(t.Context(), "SENTINEL", "FAILOVER", wire.MasterName).Err(); !redis.HasErrorPrefix(err, code) {
				return fmt.Errorf("Sentinel answers %v, want %s", err, code)
			}
			return nil
		})
	}
	answers("NOPERM")
	if err := one.Do(t.Context(), "ACL", "SETUSER", "default", "+sentinel|failover").Err(); err != nil {
		t.Fatal(err)
	}
	answers("NOPERM")
	fx.kill(one)
	answers("NOPERM")
	fx.stop()
	answers("NOPERM")
}

// Nobody may demote the old master, so the pause of its writes expires. The same
// happens when the agent dies.
func TestReplacedMasterRejectsWritesAfterPause(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, newMachine(t)).start()
	fx.create("alpha", spec(3))
	old := fx.redisOf(fx.member(fx.ready("alpha").Status.Master))
	fx.replicated("alpha")
	for _, user := range old.ACLUsers(t.Context()).Val() {
		old.ACLSetUser(t.Context(), user, "-replicaof", "-slaveof")
	}
	pid := fx.signal(fx.sentinel(fx.sentinels("alpha")[2]), syscall.SIGSTOP)
	defer syscall.Kill(pid, syscall.SIGCONT)
	eventually(t, func() error { return fx.Failover(t.Context(), "alpha", "alpha-redis-node-1") })
	eventually(t, func() error {
		if info := old.Info(t.Context(), "replication").Val(); !strings.Contains(info, "connected_slaves:0") {
			return fmt.Errorf("the old master still has replicas: %s", info)
		}
		return nil
	})
	pipe := old.Pipeline()
	pipe.ClientUnpause(t.Context())
	pipe.Set(t.Context(), "late", "pixels", 0)
	if _, err := pipe.Exec(t.Context()); !redis.IsNoReplicasError(err) {
		t.Errorf("got %v for a write that the successor will never have, want NOREPLICAS", err)
	}
}

// If Sentinel starts a failover while the master lives, the owner pauses
// the old master as soon as it hears of the failover. Sentinel would
// leave it only 0.1 s for that, so the test delays the promotion until the pause.
func TestSentinelFailoverLosesNoWrite(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, newMachine(t))
	slowFailover := spec(3)
	slowFailover.DownAfter, slowFailover.FailoverTimeout = 60_000, 180_000
	fx.start().create("alpha", slowFailover)
	before := fx.ready("alpha").Status.Master
	old := fx.redisOf(fx.member(before))
	atAll := func(command ...any) {
		t.Helper()
		for _, row := range fx.store.View().InstancesOf("alpha") {
			if err := fx.redisOf(*row).Do(t.Context(), command...).Err(); err != nil {
				t.Fatal(err)
			}
		}
	}
	sentinels := fx.sentinels("alpha")
	w := fx.write(sentinels)
	w.await(200)
	fx.replicated("alpha")
	c := sentinel.New(sentinel.Config{Password: password})
	defer c.Close()
	eventually(t, func() error {
		if !strings.Contains(fx.sentinel(sentinels[0]).ClientList(t.Context()).Val(), " sub=3 ") {
			return errors.New("the owner has not subscribed to failovers")
		}
		return nil
	})
	users := old.ACLUsers(t.Context()).Val() // the Sentinels have a login of their own
	for _, user := range users {
		atAll("ACL", "SETUSER", user, "-slaveof") // Sentinel promotes with this command
	}
	atAll("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 1_000_000)
	eventually(t, func() error { return c.FailoverAsAgent(t.Context(), sentinels[:1]) })
	fx.awaitCommand(old, "CLIENT PAUSE 3000 WRITE")  // at Sentinel's announcement
	fx.awaitCommand(old, "CLIENT PAUSE 10000 WRITE") // renewed while Sentinel waits
	chosen := fx.chosenReplica(c, sentinels[0])
	eventually(t, func() error {
		if want, have := old.DBSize(t.Context()).Val(), chosen.DBSize(t.Context()).Val(); want == 0 || have != want {
			return fmt.Errorf("the chosen replica has %d of %d keys", have, want)
		}
		return nil
	})

	// Sentinel sends its promotion once, some time after its choice. If it came after the
	// permission, its CLIENT KILL would end the connections of this test.
	fx.awaitRefusal(chosen, "slaveof")
	for _, user := range users {
		atAll("ACL", "SETUSER", user, "+slaveof")
	}
	if err := chosen.Do(t.Context(), "REPLICAOF", "NO", "ONE").Err(); err != nil {
		t.Fatal(err)
	}
	fx.newMaster("alpha", before)
	w.await(200)
	w.expectAll(fx.redisOf(fx.member(fx.store.cluster("alpha").Status.Master)))
}

// awaitCommand waits until a command is in the slow log of a server.
func (fx *fixture) awaitCommand(rdb *redis.Client, command string) {
	fx.t.Helper()
	eventually(fx.t, func() error {
		entries, err := rdb.SlowLogGet(fx.t.Context(), -1).Result()
		for _, e := range entries {
			if strings.Join(e.Args, " ") == command {
				return nil
			}
		}
		return fmt.Errorf("%s was not executed (%v)", command, err)
	})
}

// awaitRefusal waits until the ACL of a server has refused a command.
func (fx *fixture) awaitRefusal(rdb *redis.Client, command string) {
	fx.t.Helper()
	eventually(fx.t, func() error {
		entries, err := rdb.ACLLog(fx.t.Context(), 100).Result()
		for _, e := range entries {
			if e.Object == command {
				return nil
			}
		}
		return fmt.Errorf("%s was not refused (%v)", command, err)
	})
}

// chosenReplica waits until a Sentinel has chosen the replica to promote.
func (fx *fixture) chosenReplica(c *sentinel.Client, at wire.Endpoint) (chosen *redis.Client) {
	fx.t.Helper()
	eventually(fx.t, func() error {
		for _, r := range c.Ask(fx.t.Context(), []wire.Endpoint{at})[0].Replicas {
			if strings.Contains(r.Flags, "promoted") {
				chosen = fx.redis("tcp", fmt.Sprintf("%s:%d", r.Host, r.Port))
				return nil
			}
		}
		return errors.New("no replica is chosen")
	})
	return chosen
}

func TestHandoverLosesNoWrite(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, newMachine(t)).start()
	fx.create("alpha", spec(3))
	fx.ready("alpha")
	w := fx.write(fx.sentinels("alpha"))
	for _, to := range []wire.FrameDBID{"alpha-redis-node-2", "", "alpha-redis-node-2"} {
		w.await(200)
		before := fx.store.cluster("alpha").Status.Master
		if err := fx.Failover(t.Context(), "alpha", to); err != nil {
			t.Fatal(err)
		}
		if now := fx.store.cluster("alpha").Status.Master; to != "" && now != to || to == "" && now == before {
			t.Fatalf("master is %s after %s, want %q", now, before, to)
		}
		fx.ready("alpha")
	}
	w.await(200)
	w.expectAll(fx.redisOf(fx.member("alpha-redis-node-2")))
	if err := fx.Failover(t.Context(), "alpha", "alpha-redis-node-2"); err != nil {
		t.Errorf("to the master itself: %v", err)
	}
	eventually(t, func() error { // everybody may become master again
		for _, row := range fx.store.View().InstancesOf("alpha") {
			if p := fx.redisOf(*row).ConfigGet(t.Context(), "replica-priority").Val()["replica-priority"]; p != "100" {
				return fmt.Errorf("%s has priority %q", row.ID, p)
			}
			if n := fx.redisOf(*row).ConfigGet(t.Context(), "min-replicas-to-write").Val()["min-replicas-to-write"]; n != "0" {
				return fmt.Errorf("%s is still fenced: it needs %q replicas", row.ID, n)
			}
		}
		return nil
	})
}

func TestInvalidHandoversAreRefused(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, newMachine(t)).start()
	fx.create("alpha", spec(1))
	fx.create("beta", spec(2))
	fx.ready("alpha")
	fx.ready("beta")
	if err := fx.Failover(t.Context(), "nowhere", ""); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("an unknown cluster: %v", err)
	}
	if err := fx.Failover(t.Context(), "alpha", ""); !errors.Is(err, wire.ErrConflict) || !strings.Contains(err.Error(), "framedb cluster scale alpha --replicas 2") {
		t.Errorf("a cluster of one member: %v", err)
	}
	if err := fx.Failover(t.Context(), "beta", "gamma"); !errors.Is(err, wire.ErrInvalidArgument) || wire.AsError(err).Field != "to" {
		t.Errorf("an unknown member: %v", err)
	}
}

func (fx *fixture) sentinel(at wire.Endpoint) *redis.Client {
	return fx.redis("tcp", fmt.Sprintf("%s:%d", at.Host, at.Port))
}

func (fx *fixture) sentinels(name wire.ClusterName) []wire.Endpoint {
	var at []wire.Endpoint
	for _, row := range fx.store.View().InstancesOf(name) {
		at = append(at, wire.Endpoint{Host: row.Host, Port: row.SentinelPort})
	}
	return at
}

// replicated waits until every replica takes the stream of writes: after a full
// copy that begins up to a second later.
func (fx *fixture) replicated(name wire.ClusterName) {
	fx.t.Helper()
	row := fx.store.cluster(name)
	master := fx.redisOf(fx.member(row.Status.Master))
	eventually(fx.t, func() error {
		pipe := master.Pipeline()
		pipe.Incr(fx.t.Context(), "replicated")
		have := pipe.Do(fx.t.Context(), "WAIT", row.Replicas-1, 1000)
		if _, err := pipe.Exec(fx.t.Context()); err != nil {
			return err
		}
		if n, err := have.Int(); err != nil || n < row.Replicas-1 {
			return fmt.Errorf("%d replicas have a write (%v)", n, err)
		}
		return nil
	})
}

// newMaster waits until the cluster is ready with another master, and all
// members follow it.
func (fx *fixture) newMaster(name wire.ClusterName, before wire.FrameDBID) {
	fx.t.Helper()
	eventually(fx.t, func() error {
		row := fx.store.cluster(name)
		if row.Status.Master == before || row.Status.Phase != wire.PhaseReady {
			return fmt.Errorf("master is %s, phase %s: %s", row.Status.Master, row.Status.Phase, row.Status.Reason)
		}
		return nil
	})
}

// writers write keys of their own and ask the Sentinels for the master after
// each error, as applications do.
type writers struct {
	t     *testing.T
	stop  context.CancelFunc
	done  sync.WaitGroup
	total atomic.Int64

	mu    sync.Mutex
	acked []string // guarded by mu
}

func (fx *fixture) write(sentinels []wire.Endpoint) *writers {
	ctx, cancel := context.WithCancel(context.Background())
	w := &writers{t: fx.t, stop: cancel}
	c := sentinel.New(sentinel.Config{Password: password})
	fx.t.Cleanup(func() {
		cancel()
		w.done.Wait()
		c.Close()
	})
	for i := range 4 {
		w.done.Go(func() {
			for n := 0; ctx.Err() == nil; {
				master, err := c.Master(ctx, sentinels)
				if err != nil {
					continue
				}
				rdb := fx.redis("tcp", fmt.Sprintf("%s:%d", master.Host, master.Port))
				n = w.to(ctx, rdb, i, n)
				rdb.Close()
			}
		})
	}
	return w
}

// to writes until an error, and returns the number of the next key.
func (w *writers) to(ctx context.Context, rdb *redis.Client, writer, n int) int {
	for ; ; n++ {
		key := fmt.Sprintf("frame-%d-%d", writer, n)
		if rdb.Set(ctx, key, "pixels", 0).Err() != nil {
			return n + 1
		}
		w.total.Add(1)
		w.mu.Lock()
		w.acked = append(w.acked, key)
		w.mu.Unlock()
	}
}

// await waits until so many more writes are acknowledged.
func (w *writers) await(more int64) {
	w.t.Helper()
	from := w.total.Load()
	eventually(w.t, func() error {
		if n := w.total.Load() - from; n < more {
			return fmt.Errorf("%d writes were acknowledged, want %d", n, more)
		}
		return nil
	})
}

// expectAll ends the writers and looks for every acknowledged key.
func (w *writers) expectAll(master *redis.Client) {
	w.t.Helper()
	w.stop()
	w.done.Wait()
	var lost []string
	for _, key := range w.acked {
		n, err := master.Exists(context.Background(), key).Result()
		if err != nil {
			w.t.Fatal(err)
		}
		if n == 0 {
			lost = append(lost, key)
		}
	}
	w.t.Logf("%d writes were acknowledged", len(w.acked))
	if len(lost) > 0 {
		w.t.Errorf("%d of %d acknowledged writes are lost, from %s to %s", len(lost), len(w.acked), lost[0], lost[len(lost)-1])
	}
}

// A Sentinel that is late to learn of a failover sends the new master the same command as this test.
func TestMasterThatFollowsItsReplicaIsReinstated(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	patient := spec(2)
	patient.DownAfter = 600_000 // so that Sentinel starts no failover
	fx := newFixture(t, newMachine(t)).start()
	fx.create("alpha", patient)
	master := fx.redisOf(fx.member(fx.ready("alpha").Status.Master))
	replica := fx.member("alpha-redis-node-1")
	copies := fx.redisOf(replica)

	replicate := func(key string) {
		t.Helper()
		eventually(t, func() error { return master.Set(t.Context(), key, "pixels", 0).Err() })
		eventually(t, func() error { return copies.Get(t.Context(), key).Err() })
	}

	replicate("before")
	if err := master.Do(t.Context(), "REPLICAOF", replica.Host, replica.Port).Err(); err != nil {
		t.Fatal(err)
	}
	replicate("after")

	if got, err := master.Get(t.Context(), "before").Result(); got != "pixels" {
		t.Errorf("got %q, %v; want the value from before the cycle", got, err)
	}
}
