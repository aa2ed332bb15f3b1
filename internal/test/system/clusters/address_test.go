package clusters

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func TestNodeAddressChangeKeepsRedis(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	p.Change(http.MethodPost, "/v1/clusters", `{"name": "c", "node_tag": "node-1", "replicas": 2, "quorum": 2, "backup": true}`)
	p.AwaitStatus(0, " ready ")
	const object = "/v1/framedbs/c-redis-node-0/objects/kept"
	p.Change(http.MethodPut, object, `{"survives": true}`)
	p.MustStop()
	p.KillServers()
	p.Host = proctest.Loopback()
	p.StartReady()
	testkit.Eventually(t, func() error {
		_, topology := p.Call(http.MethodGet, "/v1/clusters/c/topology", "")
		_, content := p.Call(http.MethodGet, object, "")
		return agenttest.ContainsAll(fmt.Sprint(topology["master"], content), "host:"+p.Host+" ", "survives:true")
	})
	p.AwaitStatus(0, " ready ", "2/2")
}
