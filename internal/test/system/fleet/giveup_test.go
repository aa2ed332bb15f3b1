package fleet

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// The server of a cluster with backup is gone for good. Removing its node recreates the
// cluster elsewhere, and the loss is reported.
func TestNodeRemoveRecreatesClusterAndReportsLoss(t *testing.T) {
	testkit.Gate(t)
	t.Parallel()
	s := agenttest.NewDeployment(t, 3)
	for i, p := range s.Agents {
		p.Env = []string{fmt.Sprintf("FRAMEDB_NODE_TAG=tag-%d", i+1)}
	}
	s.StartReady()
	lost, successor := s.Agents[0], s.Agents[1]
	successor.Change(http.MethodPost, "/v1/clusters?wait=120s", `{"name": "c", "node_tag": "tag-1", "replicas": 1, "quorum": 1, "backup": true}`)
	lost.KillServers()
	remove := func(want int, words ...string) {
		testkit.Until(t, "node remove", func() error {
			status, answer := successor.Call(http.MethodDelete, "/v1/nodes/n1", "")
			if status != want {
				return fmt.Errorf("%d %v", status, answer)
			}
			return agenttest.ContainsAll(fmt.Sprint(answer), words...)
		})
	}
	remove(http.StatusConflict, `none can take over cluster "c"`)
	successor.Change(http.MethodPut, "/v1/nodes/n2/label", `{"label": "tag-1"}`)
	remove(http.StatusOK)
	successor.AwaitStatus(6, " ready ", "cluster c was recreated empty on node n2", "its data was on node n1")
	if at := successor.Metric(`framedb_cluster_data_lost_timestamp_seconds{cluster="c"}`); at == "" {
		t.Error("the loss has no metric")
	}
}
