package clusters

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// masterFirst returns the agents of the cluster "orders", which has a member on each of them.
func masterFirst(d *agenttest.Deployment) (agents []*agenttest.Agent) {
	cluster, err := d.Agents[0].Client().SyncCluster(d.T.Context(), "orders")
	agenttest.Must(d.T, err)
	_, master, _ := cluster.Status.Master.SplitMember()

	for i := range cluster.Placement {
		node := cluster.Placement[(master+i)%len(cluster.Placement)]
		for _, a := range d.Agents {
			if a.Name == node {
				agents = append(agents, a)
			}
		}
	}
	return agents
}

func TestReplicasRejoinAMasterWhoseAgentIsDown(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 3, "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	d.Agents[0].Framedb("cluster create orders --node-tag site --backup --across-nodes", 0)
	agents := masterFirst(d)

	agents[0].Kill()
	for _, a := range agents[1:] {
		a.KillServers()
	}
	for _, a := range agents[1:] {
		agenttest.Must(t, a.Start())
	}

	testkit.Eventually(t, func() error { return putTo(agents[1], 2) })
}

// putTo writes an object to the cluster "orders", and waits for that many replicas.
func putTo(a *agenttest.Agent, replicas int) error {
	api, err := client.New(agenttest.Config(a))
	if err != nil {
		return err
	}
	defer api.Close()

	store, err := api.Objects(a.T.Context(), "orders")
	if err != nil {
		return err
	}

	_, err = store.Put(a.T.Context(), lastOrder, strings.NewReader(lastOrder), objects.PutOptions{Replicas: replicas})
	return err
}
