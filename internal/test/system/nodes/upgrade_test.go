package nodes

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// An upgrade does not change a node tag that clusters use.
func TestUpgradeKeepsNodeTagInUse(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, "FRAMEDB_NODE_TAG=8")
	if status, answer := p.Call("POST", "/v1/clusters", `{"name":"alpha","node_tag":"8","replicas":1,"quorum":1}`); status >= 300 {
		t.Fatal(answer)
	}
	p.MustStop()
	file := filepath.Join(t.TempDir(), "agent.yaml")
	if err := os.WriteFile(file, []byte("node_tag: [010, 1.10]"), 0o600); err != nil {
		t.Fatal(err)
	}
	p.Env = []string{"FRAMEDB_CONFIG=" + file}
	p.StartReady()
	c, err := client.New(client.Config{Addrs: []string{"http://" + p.Addr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if nodes, err := c.Nodes(t.Context()); err != nil || !slices.Equal(nodes[0].Tags, []wire.NodeTag{"8", "1.10"}) {
		t.Errorf("nodes %+v, %v", nodes, err)
	}
}
