package clusters

import (
	"fmt"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// TestCompatCurlExamplesWork sends the request bodies of the first FrameDB's curl examples
// verbatim.
func TestCompatCurlExamplesWork(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	p.Post("/cluster/createCluster", `{"clusterName": "cluster-alpha", "nodeTag": "node-1", "replicas": 3, "enableMetrics": true, "quorum": 2}`)
	info := p.Post("/cluster/getClusterInfo", `{"clusterName": "cluster-alpha"}`).(map[string]any)
	if fmt.Sprint(info["clusterPods"]) != "[cluster-alpha-redis-node-0 cluster-alpha-redis-node-1 cluster-alpha-redis-node-2]" {
		t.Errorf("clusterPods: %v", info["clusterPods"])
	}
	for _, field := range []string{"_id", "node_tag", "svc_name", "svc_host", "metrics_svc", "namespace", "master_port", "sentinel_port", "metrics_port"} {
		if info[field] == nil {
			t.Errorf("getClusterInfo lacks %s: %v", field, info)
		}
	}
	p.Post("/cluster/createClusters", `{"clusterPrefix": "test-cluster", "startIndex": 1, "nClusters": 2, "nodeTag": "node-a", "replicas": 1, "enableMetrics": false, "quorum": 1}`)
	if list := p.Post("/cluster/synchronize", `{"synchronize": true}`); fmt.Sprint(list) != "[cluster-alpha test-cluster-1 test-cluster-2]" {
		t.Errorf("synchronize: %v", list)
	}
	p.Post("/cluster/synchronizeCluster", `{"clusterName": "cluster-alpha"}`)
	p.Post("/replication/createReplication", `{"clusterId": "cluster-alpha", "replicas": 4}`)
	id := `{"framedb_id": "cluster-alpha-redis-node-1"}`
	master := p.Post("/discovery/getMaster", id).(map[string]any)
	if master["masterHost"] != p.Host || master["masterPort"].(float64) == 0 {
		t.Errorf("getMaster: %v", master)
	}
	testkit.Eventually(t, func() error {
		if slaves := p.Post("/discovery/getSlaves", id).([]any); len(slaves) != 3 {
			return fmt.Errorf("getSlaves: %v", slaves)
		}
		return nil
	})
	clusterInfo := p.Post("/discovery/getClusterInfo", id).(map[string]any)["clusterInfo"].(map[string]any)
	if clusterInfo["masterName"] != "mymaster" || clusterInfo["master"] == nil || clusterInfo["slaves"] == nil {
		t.Errorf("getClusterInfo: %v", clusterInfo)
	}
	if m := p.Post("/discovery/getClusterMaster", `{"clusterName": "cluster-alpha"}`).(map[string]any); m["masterPort"] != master["masterPort"] {
		t.Errorf("getClusterMaster: %v, want %v", m, master)
	}
	p.Post("/routing/createMapping", `{"sourceId": "source-123", "nodeTag": "node-1"}`)
	if m := p.Post("/routing/getMapping", `{"sourceId": "source-123"}`).(map[string]any); fmt.Sprint(m["nodeTags"]) != "[node-1]" {
		t.Errorf("getMapping: %v", m)
	}
	removed := p.Post("/cluster/removeClusters", `{"clusterList": ["test-cluster-1", "test-cluster-2", "cluster-gamma"]}`).(map[string]any)
	if removed["nClustersRemoved"].(float64) != 2 || len(removed["failedRemovals"].([]any)) != 1 {
		t.Errorf("removeClusters: %v", removed)
	}
	p.Post("/cluster/removeCluster", `{"clusterName": "cluster-alpha"}`)
	if pids := append(p.PIDs("redis"), p.ForwarderPIDs()...); len(pids) != 0 {
		t.Errorf("got the processes %v, want none left", pids)
	}
}
