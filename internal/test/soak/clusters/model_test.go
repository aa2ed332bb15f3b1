package clusters

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestMain(m *testing.M) {
	agenttest.RunCommand(agent.Version(), agent.AddCommands)
	testkit.RunAndCheckLeaks(m)
}

func TestClustersKeepTheirOwnObjects(t *testing.T) {
	t.Parallel()
	runModel(t, agenttest.Binary())
}

func TestClustersOfTheReleaseKeepTheirOwnObjects(t *testing.T) {
	_, release := agenttest.Release(t)
	t.Parallel()
	runModel(t, release)
}

func TestClustersOfFormat11KeepTheirOwnObjects(t *testing.T) {
	_, release := agenttest.ReleaseOf(t, 11)
	t.Parallel()
	runModel(t, release)
}

// runModel lets the command founder create the first clusters of each round.
func runModel(t *testing.T, founder string) {
	random, passes := testkit.Random(t), 1
	if testkit.SoakLength(t) > 0 {
		passes = 4
	}

	testkit.Repeat(t, func(t *testing.T) {
		m := newModel(t, random, founder)

		// Alpha's Sentinels have the newer epoch, and remember the ports that are freed here.
		if founder == agenttest.Binary() {
			alpha, _ := m.create("alpha", 4), m.create("beta", 2)
			m.failOver(alpha)
			m.scale(alpha, 3)
		} else {
			m.inherit()
		}
		m.scale(m.clusters["beta"], 3)
		m.check()

		for range passes {
			m.pass()
			m.check()
		}
	})
}

const maxMembers = 4

// model is one agent, and what its clusters should hold.
type model struct {
	t      *testing.T
	random *rand.Rand
	agent  *agenttest.Agent
	api    *client.Client

	clusters map[wire.ClusterName]*cluster
	// stores has the first store of each name. A program keeps it, whatever happens to the cluster.
	stores map[wire.ClusterName]*objects.Store
}

func newModel(t *testing.T, random *rand.Rand, founder string) *model {
	a := agenttest.New(t, "FRAMEDB_REDIS_PORT=6379") // random ports would never be inherited
	a.Binary = founder
	a.StartReady()

	return &model{
		t: t, random: random, agent: a, api: a.Client(),
		clusters: map[wire.ClusterName]*cluster{}, stores: map[wire.ClusterName]*objects.Store{},
	}
}

// pass takes each kind of step in a random order. It leaves as many clusters as it has found.
func (m *model) pass() {
	scale := func() {
		c := m.anyCluster()
		m.scale(c, m.otherSize(c))
	}
	steps := []func(){
		scale, scale, m.restart, m.crashWhileScaling,
		func() { m.create(m.freeName(), 1+m.random.IntN(maxMembers)) },
		func() { m.failOver(m.anyCluster()) },
		func() { m.remove(m.anyCluster()) },
	}
	for _, i := range m.random.Perm(len(steps)) {
		steps[i]()
	}
}

func (m *model) anyCluster() *cluster {
	names := slices.Sorted(maps.Keys(m.clusters))
	return m.clusters[names[m.random.IntN(len(names))]]
}

func (m *model) freeName() wire.ClusterName {
	names := slices.DeleteFunc([]wire.ClusterName{"alpha", "beta", "gamma", "delta"}, func(name wire.ClusterName) bool {
		return m.clusters[name] != nil
	})
	return names[m.random.IntN(len(names))]
}

func (m *model) otherSize(c *cluster) int {
	return 1 + (c.members+m.random.IntN(maxMembers-1))%maxMembers
}

func (m *model) create(name wire.ClusterName, members int) *cluster {
	// A busy machine must cause no failover by Sentinel.
	spec := wire.ClusterSpec{NodeTag: "node-1", Replicas: members, Quorum: members/2 + 1, Backup: m.random.IntN(2) == 0, DownAfter: 60_000}
	m.t.Logf("create %s with %d members, backup: %v", name, members, spec.Backup)
	row, err := m.api.CreateCluster(m.t.Context(), wire.CreateCluster{Name: name, ClusterSpec: spec}, testkit.PollTimeout)
	agenttest.Must(m.t, err)
	return m.add(row)
}

// add starts the writer of a cluster.
func (m *model) add(row wire.Cluster) *cluster {
	if m.stores[row.Name] == nil {
		store, err := m.api.Objects(m.t.Context(), wire.FrameDBID(row.Name))
		agenttest.Must(m.t, err)
		m.stores[row.Name] = store
	}

	m.clusters[row.Name] = startWriting(m.t, row, m.stores[row.Name])
	return m.clusters[row.Name]
}

// inherit lets a release take the first steps with its own command, and upgrades its agent.
func (m *model) inherit() {
	stored := map[wire.ClusterName]objects.Key{}
	for i, name := range []wire.ClusterName{"alpha", "beta"} {
		members, backup := 4-2*i, m.random.IntN(2) == 0
		m.agent.Framedb(fmt.Sprintf("cluster create %s --replicas %d --backup=%v --down-after 1m", name, members, backup), 0)

		var row wire.Cluster
		agenttest.Must(m.t, m.agent.Ask(http.MethodGet, "/v1/clusters/"+string(name), "", &row))
		stored[name] = objects.Key(identityOf(row) + "/released")
		path := fmt.Sprintf("/v1/framedbs/%s/objects/%s", name, stored[name])
		agenttest.Must(m.t, m.agent.Ask(http.MethodPut, path, string(stored[name]), new(any)))
	}
	m.agent.AwaitOutput("cluster failover alpha", 0)
	m.agent.Framedb("cluster scale alpha --replicas 3 --quorum 2", 0)

	m.upgrade()
	for name, key := range stored {
		row, err := m.api.Cluster(m.t.Context(), name)
		agenttest.Must(m.t, err)

		c := m.add(row)
		c.mu.Lock()
		c.acknowledged = append(c.acknowledged, key)
		c.mu.Unlock()
	}
}

func sizeOf(members int) wire.UpdateCluster {
	return wire.UpdateCluster{Replicas: &members, Quorum: new(members/2 + 1)}
}

func (m *model) scale(c *cluster, members int) {
	m.t.Logf("scale %s from %d to %d", c.name, c.members, members)
	_, err := m.api.UpdateCluster(m.t.Context(), c.name, sizeOf(members), testkit.PollTimeout)
	agenttest.Must(m.t, err)
	c.members = members
}

func (m *model) failOver(c *cluster) {
	if c.members == 1 {
		m.scale(c, 2)
	}

	// The agent refuses a failover while the previous step still goes on.
	m.t.Logf("fail %s over", c.name)
	testkit.Until(m.t, "a failover", func() error {
		_, err := m.api.FailoverCluster(m.t.Context(), c.name, "", testkit.PollTimeout)
		if !errors.Is(err, wire.ErrConflict) && !errors.Is(err, wire.ErrUnavailable) {
			agenttest.Must(m.t, err)
		}
		return err
	})
}

func (m *model) remove(c *cluster) {
	m.t.Logf("remove %s", c.name)
	c.stopWriting()
	agenttest.Must(m.t, c.checkObjects(m.t.Context()))

	_, err := m.api.RemoveCluster(m.t.Context(), c.name, testkit.PollTimeout)
	agenttest.Must(m.t, err)
	delete(m.clusters, c.name)
}

// restart may also delete the record of freed ports, so that the next servers inherit them.
func (m *model) restart() {
	forgetsPorts := m.random.IntN(2) == 0
	m.t.Logf("restart the agent, without its freed ports: %v", forgetsPorts)
	m.agent.MustStop()
	if forgetsPorts {
		agenttest.Must(m.t, os.Remove(filepath.Join(m.agent.Dir, "process", ".used-ports.json")))
	}
	m.agent.StartReady()
}

func (m *model) crashWhileScaling() {
	c := m.anyCluster()
	c.members = m.otherSize(c)
	m.t.Logf("kill the agent while it scales %s to %d", c.name, c.members)
	_, err := m.api.UpdateCluster(m.t.Context(), c.name, sizeOf(c.members), 0)
	agenttest.Must(m.t, err)

	m.agent.Kill()
	m.agent.StartReady()
}

// upgrade kills the new agent once it has begun to give a cluster its login.
func (m *model) upgrade() {
	m.t.Log("upgrade, and kill the new agent")
	m.agent.MustStop()
	m.agent.Binary = agenttest.Binary()
	agenttest.Must(m.t, m.agent.Start())

	agenttest.Must(m.t, testkit.TryEvery(time.Millisecond, testkit.PollTimeout, testkit.Holds(func() bool {
		begun, _ := filepath.Glob(filepath.Join(m.agent.ClusterDir("*"), "login.json*"))
		return len(begun) > 0
	})))
	m.agent.Kill()
	m.agent.StartReady()
}

func (m *model) check() {
	for name, store := range m.stores {
		if m.clusters[name] != nil {
			continue
		}
		if err := put(m.t.Context(), store, "removed/"+objects.Key(name)); !errors.Is(err, wire.ErrNotFound) {
			m.t.Fatalf("a put into the removed cluster %s: got %v, want ErrNotFound", name, err)
		}
	}

	for _, c := range m.clusters {
		testkit.Until(m.t, "the servers of "+string(c.name), func() error { return m.checkServers(c) })
		agenttest.Must(m.t, c.checkObjects(m.t.Context()))
		m.t.Logf("%s has its %d objects", c.name, len(c.acknowledgedKeys()))
	}
}
