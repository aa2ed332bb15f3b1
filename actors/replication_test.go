package actors_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestHandoverCopiesNoData(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const period = "repl-ping-replica-period"
	fx := newFixture(t, newMachine(t)).start()
	pinging := spec(3)
	pinging.Settings = wire.RedisSettings{period: "1"} // nearly each hand-over would meet a PING
	pinging.DownAfter = 60_000
	fx.create("alpha", pinging)

	fullCopies := func() (counts string) {
		fx.ready("alpha")
		fx.replicated("alpha")
		for _, member := range fx.store.View().InstancesOf("alpha") {
			rdb := fx.redisOf(*member)
			counts += rdb.InfoMap(t.Context(), "stats").Item("Stats", "sync_full") + " "
			eventually(t, func() error {
				if got := rdb.ConfigGet(t.Context(), period).Val()[period]; got != "1" {
					return fmt.Errorf("%s has the period %q, want 1", member.ID, got)
				}
				return nil
			})
		}
		return counts
	}

	before := fullCopies()
	for n := 1; n <= 3; n++ {
		eventually(t, func() error { return fx.Failover(t.Context(), "alpha", wire.ClusterName("alpha").Member(n%3)) })
		if got := fullCopies(); got != before {
			t.Fatalf("got the full copies %s after hand-over %d, want %s", got, n, before)
		}
	}
}

func TestHandoverCopiesNoDataWhileASentinelStalls(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, newMachine(t)).start()
	patient := spec(3)
	patient.DownAfter = 60_000
	fx.create("alpha", patient)
	fx.ready("alpha")
	fx.replicated("alpha")

	const successor = "alpha-redis-node-1"
	stalled := fx.signal(fx.sentinel(fx.sentinels("alpha")[2]), syscall.SIGSTOP)
	defer syscall.Kill(stalled, syscall.SIGCONT)
	eventually(t, func() error { return fx.Failover(t.Context(), "alpha", successor) })

	master := fx.redisOf(fx.member(successor))
	eventually(t, func() error {
		if got := master.InfoMap(t.Context(), "replication").Item("Replication", "connected_slaves"); got != "2" {
			return fmt.Errorf("got %q replicas, want 2", got)
		}
		return nil
	})
	if got := master.InfoMap(t.Context(), "stats").Item("Stats", "sync_full"); got != "0" {
		t.Errorf("got %q full copies, want 0", got)
	}
}

func TestReplicaLagIsExported(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, newMachine(t)).start()
	measured := spec(2)
	measured.EnableMetrics = true
	fx.create("alpha", measured)
	master := fx.redisOf(fx.member(fx.ready("alpha").Status.Master))
	replica := fx.redisOf(fx.member("alpha-redis-node-1"))

	const size = 50_000
	awaitLag := func(isBehind bool) {
		t.Helper()
		eventually(t, func() error {
			fx.SynchronizeCluster(t.Context(), "alpha")
			families, err := fx.registry.Gather()
			for _, f := range families {
				lags := f.GetMetric()
				if f.GetName() == "framedb_redis_replica_lag_bytes" && len(lags) == 1 && (lags[0].GetGauge().GetValue() >= size) == isBehind {
					return nil
				}
			}
			return fmt.Errorf("want one replica for which a lag of %d bytes is %v (%v)", size, isBehind, err)
		})
	}

	replica.Do(t.Context(), "CLIENT", "PAUSE", 600_000, "WRITE")
	master.Set(t.Context(), "frame", strings.Repeat("x", size), 0)
	awaitLag(true)
	replica.ClientUnpause(t.Context())
	awaitLag(false)
}
