package fleet

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestEachNodeClustersComeAndGoWithTheirNodes(t *testing.T) {
	testkit.Gate(t)
	t.Parallel()
	s := agenttest.NewDeployment(t, 3)
	for i, tag := range []string{"site", "site", "spare"} {
		s.Agents[i].Env = []string{"FRAMEDB_NODE_TAG=" + tag}
	}
	s.StartReady()
	p, lost := s.Agents[0], s.Agents[2]

	const create = "cluster create cameras --each-node --node-tag "
	p.Framedb(create+"site --across-nodes", 2, "not both")
	p.Framedb(create+"site", 0, "cameras-n1 site ready 1/1 cameras-n1-redis-node-0 n1", "cameras-n2 site ready 1/1 cameras-n2-redis-node-0 n2")

	// A name that is taken stops the command before its first change.
	p.Framedb("node label n2 spare", 0)
	p.Framedb(create+"spare", 4, "cameras-n2 exists already", "choose another name")

	p.Framedb("node label n3 site", 0)
	p.Framedb(create+"site", 0, "cameras-n1 exists already", "cameras-n3 site ready 1/1 cameras-n3-redis-node-0 n3")

	p.Framedb("export", 0, "node: n3")
	p.Framedb("apply -f "+agenttest.File(t, "clusters: [{name: cameras-n3, node_tag: site, node: n3}]"), 0)
	p.Framedb("apply -f "+agenttest.File(t, "clusters: [{name: cameras-n3, node_tag: site}]"), 2, `stays on "n3"`)

	p.Framedb(`source map gate --node-tag site --cluster cameras-n3 --metadata {"groups":true}`, 0)
	p.Framedb("cluster update cameras-n1 --max-memory-policy allkeys-lru", 0)
	lost.MustStop()
	lost.KillServers()
	testkit.Eventually(t, func() error { return p.TryFramedb(t.Context(), "node remove n3 --yes", 0) })
	testkit.Eventually(t, func() error {
		if status, answer := p.Call(http.MethodGet, "/v1/clusters/cameras-n3", ""); status != http.StatusNotFound {
			return fmt.Errorf("got %d %v, want the cluster to be gone", status, answer)
		}
		return nil
	})
	p.Framedb("source list", 0, "gate site cameras-n2")
}
