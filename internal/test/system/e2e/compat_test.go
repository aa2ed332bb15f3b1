//go:build e2e

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"
)

// compatCommands are the first FrameDB's curl commands as documented, in an
// order in which each has something to answer; with each stands what is
// documented of its result: ANY is anything but null, and more fields may be
// there.
var compatCommands = []struct{ name, command, result string }{
	{"1. API to Create a Cluster", `curl -X POST http://<cluster-config-url>:5000/cluster/createCluster \
-H "Content-Type: application/json" \
-d '{
"clusterName": "cluster-alpha",
"nodeTag": "node-1",
"replicas": 3,
"enableMetrics": true,
"quorum": 2
}'`, alphaInfo},
	{"3. API to Get Cluster Info", `curl -X POST http://<cluster-config-url>:5000/cluster/getClusterInfo \
-H "Content-Type: application/json" \
-d '{
"clusterName": "cluster-alpha"
}'`, alphaInfo},
	{"4. API to Synchronize FrameDB with Deployment Info", `curl -X POST http://<cluster-config-url>:5000/cluster/synchronize \
-H "Content-Type: application/json" \
-d '{
"synchronize": true
}'`, `["cluster-alpha", "cluster-beta", "cluster-gamma", "framedb-xyz"]`},
	{"5. API to Synchronize a Specific Cluster with FrameDB", `curl -X POST http://<cluster-config-url>:5000/cluster/synchronizeCluster \
-H "Content-Type: application/json" \
-d '{
"clusterName": "cluster-alpha"
}'`, `"ANY"`},
	{"6. API to Create Multiple Clusters", `curl -X POST http://<cluster-config-url>:5000/cluster/createClusters \
-H "Content-Type: application/json" \
-d '{
"clusterPrefix": "test-cluster",
"startIndex": 1,
"nClusters": 5,
"nodeTag": "node-a",
"replicas": 3,
"enableMetrics": false,
"quorum": 2
}'`, `[{"_id": "test-cluster-1", "node_tag": "node-a", "metrics_svc": ""}, {"_id": "test-cluster-2"}, {"_id": "test-cluster-3"}, {"_id": "test-cluster-4"},
		{"_id": "test-cluster-5", "clusterPods": ["test-cluster-5-redis-node-0", "test-cluster-5-redis-node-1", "test-cluster-5-redis-node-2"]}]`},
	{"8. API to Create Replication (Scale Replicas)", `curl -X POST http://<cluster-config-url>:5000/replication/createReplication \
-H "Content-Type: application/json" \
-d '{
"clusterId": "cluster-alpha",
"replicas": 4
}'`, `{"_id": "cluster-alpha", "replicas": 4}`},
	{"9. API to Get Master Node by FrameDB ID", `curl -X POST http://<server-url>:5000/discovery/getMaster \
-H "Content-Type: application/json" \
-d '{
"framedb_id": "framedb-xyz"
}'`, `{"masterHost": "framedb-xyz-redis-node-0.framedb-xyz-redis-headless.framedb.svc.cluster.local", "masterPort": 6379}`},
	{"10. API to Get Slave Nodes by FrameDB ID", `curl -X POST http://<server-url>:5000/discovery/getSlaves \
-H "Content-Type: application/json" \
-d '{
"framedb_id": "framedb-xyz"
}'`, `[{"slaveHost": "framedb-xyz-redis-node-1.framedb-xyz-redis-headless.framedb.svc.cluster.local", "slavePort": 6379}]`},
	{"11. API to Get Cluster Info by FrameDB ID", `curl -X POST http://<server-url>:5000/discovery/getClusterInfo \
-H "Content-Type: application/json" \
-d '{
"framedb_id": "framedb-xyz"
}'`, `{"clusterInfo": {"masterName": "mymaster",
		"master": {"masterHost": "framedb-xyz-redis-node-0.framedb-xyz-redis-headless.framedb.svc.cluster.local", "masterPort": 6379},
		"slaves": [{"slaveHost": "framedb-xyz-redis-node-1.framedb-xyz-redis-headless.framedb.svc.cluster.local", "slavePort": 6379}]}}`},
	{"12. API to Get Master Node by Cluster Name", `curl -X POST http://<server-url>:5000/discovery/getClusterMaster \
-H "Content-Type: application/json" \
-d '{
"clusterName": "cluster-alpha"
}'`, `{"masterHost": "cluster-alpha-redis-node-0.cluster-alpha-redis-headless.framedb.svc.cluster.local", "masterPort": 6379}`},
	{"1. API to Get Routing Mappings by Source ID", `curl -X POST http://<server-url>:5000/routing/getMapping \
-H "Content-Type: application/json" \
-d '{
"sourceId": "source-123"
}'`, `{"sourceId": "source-123", "nodeTags": ["node-1"], "framedbNodes": [{"serviceIp": "ANY", "sentinelPort": 26379,
		"serviceName": "ANY", "redisPort": 6379, "masterIP": "ANY", "nodeTag": "node-1", "cluster_name": "ANY", "metadata": "ANY"}]}`},
	{"2. API to Remove a Cluster", `curl -X POST http://<cluster-config-url>:5000/cluster/removeCluster \
-H "Content-Type: application/json" \
-d '{
"clusterName": "cluster-alpha"
}'`, `{"_id": "cluster-alpha", "state": "removed"}`},
	{"7. API to Remove Multiple Clusters", `curl -X POST http://<cluster-config-url>:5000/cluster/removeClusters \
-H "Content-Type: application/json" \
-d '{
"clusterList": ["cluster-alpha", "cluster-beta", "cluster-gamma"]
}'`, `{"nClustersRemoved": 2, "failedRemovals": ["cluster-alpha"]}`},
}

const alphaInfo = `{"_id": "cluster-alpha", "node_tag": "node-1", "svc_name": "cluster-alpha-redis.framedb.svc.cluster.local", "svc_host": "ANY",
	"metrics_svc": "cluster-alpha-redis-metrics.framedb.svc.cluster.local", "namespace": "framedb", "master_port": 6379, "sentinel_port": 26379,
	"metrics_port": 9121, "clusterPods": ["cluster-alpha-redis-node-0", "cluster-alpha-redis-node-1", "cluster-alpha-redis-node-2"]}`

// TestCompatCommandsWork runs them by a shell, with a node's address where a command
// leaves the host open.
func TestCompatCommandsWork(t *testing.T) {
	must(t, "label", "node", "node3", "framedb=node-a", "--overwrite")
	t.Cleanup(func() { must(t, "label", "node", "node3", "framedb="+tag, "--overwrite") })
	t.Cleanup(func() { removeCompatClusters(t) })
	for name, replicas := range map[string]int{"cluster-beta": 1, "cluster-gamma": 1, "framedb-xyz": 2} {
		mustAPI(t, "POST", "/v1/clusters", fmt.Sprintf(`{"name": %q, "node_tag": %q, "replicas": %d, "quorum": 1}`, name, tag, replicas))
		eventually(t, time.Minute, name+" is ready", ready(name, replicas))
	}
	mustAPI(t, "POST", "/v1/sources/source-123/mappings", `{"node_tag": "node-1"}`)
	host := regexp.MustCompile(`<[a-z-]+-url>`)
	for _, c := range compatCommands {
		t.Run(c.name, func(t *testing.T) {
			answer := shell(t, host.ReplaceAllString(c.command, nodeIPs()[0]))
			var want any
			if err := json.Unmarshal([]byte(c.result), &want); err != nil {
				t.Fatal(err)
			}
			if answer["success"] != true {
				t.Fatalf("the answer is %v", answer)
			}
			if reason := diff("result", answer["result"], want); reason != "" {
				t.Errorf("%s: %v", reason, answer)
			}
		})
	}
}

// removeCompatClusters removes what is left of those that the commands name.
func removeCompatClusters(t *testing.T) {
	api("DELETE", "/v1/sources/source-123/mappings/"+tag, "")
	names := []string{"framedb-xyz", "cluster-alpha", "cluster-beta", "cluster-gamma"}
	for i := 1; i <= 5; i++ {
		names = append(names, fmt.Sprintf("test-cluster-%d", i))
	}
	for _, name := range names {
		eventually(t, time.Minute, name+" is removed", func() error {
			if _, err := api("DELETE", "/v1/clusters/"+name, ""); err != nil && !strings.Contains(err.Error(), "404") {
				return err
			}
			return checkRemoved(t, name)
		})
	}
}

// shell runs a command verbatim. Further curl options come from a configuration file.
func shell(t *testing.T, command string) map[string]any {
	t.Helper()
	home := t.TempDir()
	options := "silent\nshow-error\nmax-time = 180\nwrite-out = \"\\n%{http_code} %{content_type}\"\n"
	if err := os.WriteFile(filepath.Join(home, ".curlrc"), []byte(options), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", "-c", command)
	cmd.Env = append(os.Environ(), "CURL_HOME="+home)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", command, err, out)
	}
	end := bytes.LastIndexByte(out, '\n')
	body, status := out[:end], string(out[end+1:])
	var answer map[string]any
	if err := json.Unmarshal(body, &answer); err != nil || !strings.HasPrefix(status, "200 application/json") {
		t.Fatalf("%s: status %s, %v: %s", command, status, err, body)
	}
	return answer
}

// diff describes where got lacks something in want.
func diff(at string, got, want any) string {
	switch w := want.(type) {
	case string:
		if w == "ANY" && got != nil {
			return ""
		}
	case map[string]any:
		g, _ := got.(map[string]any)
		for field, one := range w {
			if reason := diff(at+"."+field, g[field], one); reason != "" {
				return reason
			}
		}
		return ""
	case []any:
		g, _ := got.([]any)
		if len(g) != len(w) {
			return fmt.Sprintf("%s has %d entries, want %d", at, len(g), len(w))
		}
		for i := range w {
			if reason := diff(fmt.Sprintf("%s[%d]", at, i), g[i], w[i]); reason != "" {
				return reason
			}
		}
		return ""
	}
	if !reflect.DeepEqual(got, want) {
		return fmt.Sprintf("%s is %v, want %v", at, got, want)
	}
	return ""
}
