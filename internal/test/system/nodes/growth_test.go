package nodes

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// This follows "From one server to three" in docs/operations/servers.md.
func TestStandaloneAgentKeepsItsDataWhenOthersJoin(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1)
	first := d.Agents[0]
	first.Env = []string{"FRAMEDB_NODE_TAG=node-1", "FRAMEDB_RAFT_BIND=127.0.0.1:0", "FRAMEDB_GOSSIP_BIND=127.0.0.1:0"}
	d.StartReady()

	first.Framedb("bucket create corpus", 0)
	first.Framedb("cluster create cameras", 0)
	first.Framedb("object put corpus/note "+agenttest.File(t, "on disk"), 0)
	first.Framedb("object put cameras/note "+agenttest.File(t, "in memory"), 0)

	second, third := d.Add("n2"), d.Add("n3")
	join := strings.Join([]string{first.Gossip(), second.Gossip(), third.Gossip()}, ",")
	d.Env = []string{"FRAMEDB_NODE_TAG=site", "FRAMEDB_EXPECT=3", "FRAMEDB_JOIN=" + join}
	agenttest.Must(t, second.Start())
	waitForFinding(second, second.SocketAddr(), "a standalone agent accepts no others")

	first.MustStop()
	first.Env = []string{"FRAMEDB_NODE_TAG=node-1,site"}
	d.StartReady()

	third.AwaitStatus(0, "3 voters")
	third.Framedb("object get corpus/note -", 0, "on disk")
	third.Framedb("object get cameras/note -", 0, "in memory")
}
