package agent

import (
	"fmt"
	"net/http"
	"testing"
)

func TestEachNodeClustersComeAndGoWithTheirNodes(t *testing.T) {
	t.Parallel()
	s := newThreeAgents(t)
	password := "FRAMEDB_PASSWORD_FILE=" + secretFile(t, "shared-password")
	for i, tag := range []string{"site", "site", "spare"} {
		s.start(i, password, "FRAMEDB_NODE_TAG="+tag)
	}
	s.awaitAll()
	p, lost := s.procs[0], s.procs[2]

	const create = "cluster create cameras --each-node --node-tag "
	p.framedb(create+"site --across-nodes", 2, "not both")
	p.framedb(create+"site", 0, "cameras-n1 site ready 1/1 cameras-n1-redis-node-0 n1", "cameras-n2 site ready 1/1 cameras-n2-redis-node-0 n2")

	// A name that is taken stops the command before its first change.
	p.framedb("node label n2 spare", 0)
	p.framedb(create+"spare", 4, "cameras-n2 exists already", "choose another name")

	p.framedb("node label n3 site", 0)
	p.framedb(create+"site", 0, "cameras-n1 exists already", "cameras-n3 site ready 1/1 cameras-n3-redis-node-0 n3")

	p.framedb("export", 0, "node: n3")
	p.framedb("apply -f "+secretFile(t, "clusters: [{name: cameras-n3, node_tag: site, node: n3}]"), 0)
	p.framedb("apply -f "+secretFile(t, "clusters: [{name: cameras-n3, node_tag: site}]"), 2, `stays on "n3"`)

	p.framedb("source map gate --node-tag site --cluster cameras-n3", 0)
	lost.term()
	lost.stopRedis()
	eventually(t, func() error { return p.execute(t.Context(), "node remove n3 --yes", 0) })
	eventually(t, func() error {
		if status, answer := p.call(http.MethodGet, "/v1/clusters/cameras-n3", ""); status != http.StatusNotFound {
			return fmt.Errorf("got %d %v, want the cluster to be gone", status, answer)
		}
		return nil
	})
	p.framedb("source list", 0, "gate site cameras-n1")
}
