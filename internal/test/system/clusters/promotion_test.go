package clusters

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// trioMember is a member of the cluster "orders", with the agent of its node.
type trioMember struct {
	*agenttest.Agent
	row wire.Instance
	rdb *redis.Client
}

// newTrio creates the cluster "orders" across three nodes, and returns its members once they hold their copies.
// Sentinel starts no failover by itself.
func newTrio(t *testing.T) (master, second, third trioMember) {
	d := agenttest.NewDeployment(t, 3, "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	d.Agents[0].Framedb("cluster create orders --node-tag site --across-nodes --down-after 10m --failover-timeout 10s --wait 2m", 0)

	var rows []wire.Instance
	agenttest.Must(t, d.CatchUp())
	agenttest.Must(t, d.Agents[0].Ask("GET", "/v1/instances?cluster=orders", "", &rows))

	var members []trioMember
	for _, a := range masterFirst(d) {
		row := rows[slices.IndexFunc(rows, func(row wire.Instance) bool { return row.Node == a.Name })]
		rdb := redis.NewClient(&redis.Options{
			Network: "unix", Addr: a.RedisSocket(string(row.ID)), Password: a.Password(), Protocol: 2, ReadTimeout: testkit.PollTimeout,
		})
		t.Cleanup(func() { rdb.Close() })

		testkit.Eventually(t, func() error {
			return agenttest.ContainsAll(rdb.ConfigGet(t.Context(), "repl-diskless-sync-delay").String(), "2000000000")
		})
		members = append(members, trioMember{a, row, rdb})
	}
	return members[0], members[1], members[2]
}

// put repeats a default put until it succeeds.
func (m trioMember) put(key objects.Key) {
	testkit.Until(m.T, "an acknowledged put", func() error {
		return m.Ask("PUT", "/v1/framedbs/orders/objects/"+string(key), "paid", new(any))
	})
}

func (m trioMember) wantObject(key objects.Key) {
	m.T.Helper()
	store, err := m.Client().Objects(m.T.Context(), "orders")
	agenttest.Must(m.T, err)

	var exists bool
	testkit.Eventually(m.T, func() (err error) {
		exists, err = store.Exists(m.T.Context(), key)
		return err
	})
	if !exists {
		m.T.Errorf("got no object %s, want the acknowledged one", key)
	}
}

// disconnect keeps a replica from its master, and returns the function that ends that.
func (m trioMember) disconnect() (reconnect func()) {
	ctx := m.T.Context()
	login, err := m.rdb.ConfigGet(ctx, "masteruser").Result()
	agenttest.Must(m.T, err)
	agenttest.Must(m.T, m.rdb.ConfigSet(ctx, "masteruser", "nobody").Err())
	agenttest.Must(m.T, m.rdb.ClientKillByFilter(ctx, "TYPE", "master").Err())

	return func() { agenttest.Must(m.T, m.rdb.ConfigSet(ctx, "masteruser", login["masteruser"]).Err()) }
}

// promote makes the member's Sentinel prefer and promote it, as if the other replica were unreachable.
func (m trioMember) promote() {
	ctx, at := m.T.Context(), []wire.Endpoint{{Host: m.row.Host, Port: m.row.SentinelPort}}
	sentinels := sentinel.New(sentinel.Config{Password: m.Password()})
	defer sentinels.Close()

	agenttest.Must(m.T, m.rdb.ConfigSet(ctx, "replica-priority", "50").Err())
	testkit.Until(m.T, "a promotion", func() error {
		report := sentinels.Ask(ctx, at)[0]
		switch isPreferred := func(r sentinel.Replica) bool { return r.Priority == 50 }; {
		case report.Epoch > 0:
			return nil
		case slices.ContainsFunc(report.Replicas, isPreferred):
			return fmt.Errorf("the failover has not ended: %v", sentinels.FailoverAsAgent(ctx, at))
		}
		return fmt.Errorf("got %+v, want the new priority", report)
	})
	agenttest.Must(m.T, m.rdb.ConfigSet(ctx, "replica-priority", "100").Err())
}

// awaitSync waits until the members are a master and its synced replicas.
func awaitSync(members ...trioMember) {
	t := members[0].T
	testkit.Eventually(t, func() error {
		var all string
		for _, m := range members {
			all += m.rdb.Info(t.Context(), "replication").Val()
		}
		if replicas := len(members) - 1; strings.Count(all, "master_link_status:up") != replicas || strings.Count(all, "state=online") != replicas {
			return fmt.Errorf("got %s, want %d replicas in sync", all, replicas)
		}
		return nil
	})
}

func TestWrongPromotionBesideTheMasterLosesNoWrite(t *testing.T) {
	t.Parallel()
	master, laggard, confirmer := newTrio(t)
	reconnect := laggard.disconnect()
	master.put("first")

	laggard.Kill() // the other agents must do without it
	laggard.promote()
	reconnect()

	awaitSync(master, laggard, confirmer)
	confirmer.wantObject("first")
}

func TestWrongPromotionAfterTheMastersDeathLosesNoWrite(t *testing.T) {
	t.Parallel()
	master, laggard, confirmer := newTrio(t)
	reconnect := laggard.disconnect()
	master.put("first")

	master.PowerOff()
	laggard.promote()
	reconnect()

	awaitSync(laggard, confirmer)
	confirmer.put("second")
	confirmer.wantObject("first")
}

func TestHeldCopyIsReportedAndCanBeForced(t *testing.T) {
	t.Parallel()
	master, missing, rival := newTrio(t)
	master.put("first")
	missing.PowerOff()

	// The rival begins a history of its own. For all that the agents know, the missing member has confirmed writes there.
	_, err := rival.rdb.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
		p.Do(t.Context(), "REPLICAOF", "NO", "ONE")
		p.Do(t.Context(), "REPLICAOF", master.row.Host, master.row.Port)
		return nil
	})
	agenttest.Must(t, err)

	force := fmt.Sprintf("cluster failover orders --to %s --force", master.row.ID)
	master.AwaitStatus(6, "may lack acknowledged writes of "+string(rival.row.ID), force)

	// A force gives up only the members that answer in its round.
	testkit.Until(t, "a copy after the force", func() error {
		if err := master.TryFramedb(t.Context(), force, 0); err != nil {
			return err
		}
		return agenttest.ContainsAll(rival.rdb.Info(t.Context(), "replication").Val(), "master_link_status:up")
	})
	master.put("second")
	master.wantObject("first")
}

func TestReplicaGetsItsCopyWhileAMemberHasNoNode(t *testing.T) {
	t.Parallel()
	master, replica, removed := newTrio(t)
	master.put("first")

	removed.PowerOff()
	master.AwaitOutput("node remove "+string(removed.Name)+" --yes", 0)
	master.AwaitStatus(6, "has no node")

	// The replica returns empty, and the master takes no write without it.
	replica.rdb.Do(t.Context(), "SHUTDOWN", "NOSAVE") // it ends without an answer
	master.put("second")
	replica.wantObject("first")
}
