package nodes

import (
	"fmt"
	"slices"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// An agent registers its node's memory, which determines a cluster's default memory limit.
func TestAgentRegistersNodeMemory(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	c, err := client.New(client.Config{Addrs: []string{"http://" + p.Addr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	nodes, err := c.Nodes(t.Context())
	if err != nil || len(nodes) != 1 || nodes[0].Memory < 1<<28 {
		t.Fatalf("%+v, %v", nodes, err)
	}
	made, err := c.CreateCluster(t.Context(), wire.CreateCluster{Name: "alpha", ClusterSpec: wire.ClusterSpec{NodeTag: nodes[0].AllTags()[0], Replicas: 1, Quorum: 1}}, 0)
	if err != nil || made.MaxMemory != nodes[0].Memory/4 {
		t.Errorf("%+v, %v", made, err)
	}
}

// All agents register their memory, including those that started before they saw the
// others.
func TestAllAgentsRegisterNodeMemory(t *testing.T) {
	t.Parallel()
	s := agenttest.NewDeployment(t, 3)
	s.StartReady()
	c, err := client.New(client.Config{Addrs: []string{"http://" + s.Agents[0].Addr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	testkit.Eventually(t, func() error {
		nodes, err := c.Nodes(t.Context())
		if err != nil || len(nodes) != 3 || slices.ContainsFunc(nodes, func(n wire.Node) bool { return n.Memory == 0 }) {
			return fmt.Errorf("%+v, %w", nodes, err)
		}
		return nil
	})
}
