package httpapi_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// endpoint is a route with a call of it that succeeds on a populated API.
type endpoint struct {
	method, route string
	// path is the route with its parameters filled in.
	path string
	// body is a good body, every field in it; empty where there is none.
	body string
	// need are the required fields.
	need []string
	// status of the good call; 0 where it needs more than a populated API.
	status int
}

func (e endpoint) v1() bool { return strings.HasPrefix(e.route, "/v1/") }

func (e endpoint) String() string { return e.method + " " + e.route }

// endpoints lists every route; TestRoutesAreAllTested checks that.
func endpoints() []endpoint {
	post := func(path, body string, status int, need ...string) endpoint {
		return endpoint{"POST", path, path, body, need, status}
	}
	spec := []string{"nodeTag", "replicas", "enableMetrics", "quorum"}
	with := func(more ...string) []string { return append(more, spec...) }
	return []endpoint{
		post("/cluster/createCluster", `{"clusterName":"new","nodeTag":"node-1","replicas":3,"enableMetrics":true,"quorum":2}`, 200, with("clusterName")...),
		post("/cluster/removeCluster", `{"clusterName":"alpha"}`, 200, "clusterName"),
		post("/cluster/getClusterInfo", `{"clusterName":"alpha"}`, 200, "clusterName"),
		post("/cluster/synchronize", `{"synchronize":true}`, 200, "synchronize"),
		post("/cluster/synchronizeCluster", `{"clusterName":"alpha"}`, 200, "clusterName"),
		post("/cluster/createClusters", `{"clusterPrefix":"new","startIndex":1,"nClusters":2,"nodeTag":"node-a","replicas":3,"enableMetrics":false,"quorum":2}`, 200,
			with("clusterPrefix", "startIndex", "nClusters")...),
		post("/cluster/removeClusters", `{"clusterList":["alpha","nobody"]}`, 200, "clusterList"),
		post("/replication/createReplication", `{"clusterId":"alpha","replicas":4}`, 200, "clusterId", "replicas"),

		post("/discovery/getMaster", `{"framedb_id":"alpha-redis-node-1"}`, 503, "framedb_id"),
		post("/discovery/getSlaves", `{"framedb_id":"alpha-redis-node-1"}`, 503, "framedb_id"),
		post("/discovery/getClusterInfo", `{"framedb_id":"alpha-redis-node-1"}`, 503, "framedb_id"),
		post("/discovery/getClusterMaster", `{"clusterName":"alpha"}`, 503, "clusterName"),

		post("/routing/getMapping", `{"sourceId":"cam-1"}`, 200, "sourceId"),
		post("/routing/createMapping", `{"sourceId":"cam-3","nodeTag":"node-1","metadata":{"a":1}}`, 200, "sourceId", "nodeTag"),
		post("/routing/removeMapping", `{"sourceId":"cam-1","nodeTag":"node-1"}`, 200, "sourceId", "nodeTag"),
		post("/routing/updateMapping", `{"sourceId":"cam-1","nodeTag":"node-1"}`, 503, "sourceId", "nodeTag"),
		post("/routing/getSourcesByInstance", `{"framedb":"alpha"}`, 200, "framedb"),
		post("/routing/getSourcesByNode", `{"nodeTag":"node-1"}`, 200, "nodeTag"),
		post("/routing/reassignInstance", `{"nodeTag":"node-1","framedb":"alpha"}`, 200, "nodeTag", "framedb"),
		post("/routing/reassignSource", `{"sourceId":"cam-1","nodeTag":"node-1","framedb":"beta"}`, 200, "sourceId", "nodeTag", "framedb"),
		post("/routing/ressignSource", `{"sourceId":"cam-1","nodeTag":"node-1","framedb":"beta"}`, 200, "sourceId", "nodeTag", "framedb"),
		post("/backpressure/enable", `{"sourceId":"cam-1"}`, 503, "sourceId"),
		post("/backpressure/disable", `{"sourceId":"cam-1"}`, 503, "sourceId"),
		post("/backpressure/nodeEnable", `{"nodeTag":"node-1"}`, 503, "nodeTag"),
		post("/backpressure/nodeDisable", `{"nodeTag":"node-1"}`, 503, "nodeTag"),
		post("/backpressure/instanceEnable", `{"framedb":"alpha"}`, 503, "framedb"),
		post("/backpressure/instanceDisable", `{"framedb":"alpha"}`, 503, "framedb"),
		post("/routing/getLeastAssignedInstance", `{"nodeTag":"node-1"}`, 200, "nodeTag"),
		post("/routing/getMaxAssignedInstance", `{"nodeTag":"node-1"}`, 200, "nodeTag"),
		post("/routing/updateMetadata", `{"sourceId":"cam-1","nodeTag":"node-1","metadata":{"a":1}}`, 200, "sourceId", "nodeTag", "metadata"),
		post("/routing/getMappingMetadata", `{"sourceId":"cam-1","nodeTag":"node-1"}`, 200, "sourceId", "nodeTag"),

		{method: "GET", route: "/nodes/getNodes", path: "/nodes/getNodes", status: 200},
		post("/nodes/labelFramedbNode", `{"nodeName":"n1","framedbName":"node-x"}`, 200, "nodeName", "framedbName"),
		post("/nodes/unlabelFramedbNode", `{"nodeName":"n1"}`, 200, "nodeName"),
		post("/nodes/getFramedbPods", `{"nodeName":"n1"}`, 200, "nodeName"),
		post("/nodes/getFramedbNodes", `{"nodeTag":"node-1"}`, 200, "nodeTag"),

		{method: "GET", route: "/framedb/persistent-instances", path: "/framedb/persistent-instances", status: 200},
		post("/framedb/persistent-instances", `{"framedb_id":"new","node_selector":"node-1","storage_size":"20Gi","replication":{"pd":1,"tikv":1,"tidb":2},"db_params":{"tikv":{"a":1}},"password":"x"}`, 200,
			"framedb_id", "node_selector"),
		{method: "GET", route: "/framedb/persistent-instances/:framedb_id", path: "/framedb/persistent-instances/disk-1", status: 200},
		{method: "DELETE", route: "/framedb/persistent-instances/:framedb_id", path: "/framedb/persistent-instances/disk-1", status: 200},
		{"POST", "/framedb/persistent-instances/:framedb_id/update", "/framedb/persistent-instances/disk-1/update", `{"storageSize":"20Gi","replication":1,"parameters":{"max_connections":7}}`, nil, 200},
		{method: "GET", route: "/framedb/instances", path: "/framedb/instances", status: 200},
		post("/framedb/instances", `{"framedb_id":"new","node_id":"n1","metadata":{"a":1},"redis_config":{"maxmemory":"2gb","maxmemory-policy":"allkeys-lru","hz":20,"dynamic-hz":false}}`, 200, "framedb_id", "node_id"),
		{method: "GET", route: "/framedb/instances/:framedb_id", path: "/framedb/instances/alpha", status: 200},
		{method: "DELETE", route: "/framedb/instances/:framedb_id", path: "/framedb/instances/alpha", status: 200},
		{"POST", "/framedb/instances/:framedb_id/update", "/framedb/instances/alpha/update", `{"redis_config":{"hz":"21"}}`, []string{"redis_config"}, 200},
		{"POST", "/framedb/instances/:framedb_id/config", "/framedb/instances/alpha/config", `{"redis_config":{"hz":"20"}}`, []string{"redis_config"}, 200},

		{method: "GET", route: "/v1/clusters", path: "/v1/clusters", status: 200},
		post("/v1/clusters", `{"name":"new","node_tag":"node-1","replicas":3,"quorum":2,"enable_metrics":true,"backup":true,"max_memory":1048576,
			"max_memory_policy":"noeviction","down_after_ms":1000,"failover_timeout_ms":2000,"parallel_syncs":1,"settings":{"hz":"20"},"metadata":{"a":1}}`, 201, "name", "node_tag", "replicas", "quorum"),
		{method: "GET", route: "/v1/clusters/:name", path: "/v1/clusters/alpha", status: 200},
		{"PATCH", "/v1/clusters/:name", "/v1/clusters/alpha", `{"replicas":4,"quorum":3,"enable_metrics":true,"backup":true,"max_memory":1048576,
			"max_memory_policy":"noeviction","down_after_ms":1000,"failover_timeout_ms":2000,"parallel_syncs":1,"settings":{"hz":"20","timeout":null},"metadata":{"a":1}}`, nil, 200},
		{method: "DELETE", route: "/v1/clusters/:name", path: "/v1/clusters/alpha", status: 200},
		{method: "GET", route: "/v1/clusters/:name/topology", path: "/v1/clusters/alpha/topology", status: 503},
		{method: "POST", route: "/v1/clusters/:name/sync", path: "/v1/clusters/alpha/sync", status: 200},
		{"POST", "/v1/clusters/:name/failover", "/v1/clusters/alpha/failover", `{"to":"alpha-redis-node-1"}`, nil, 200},
		{"POST", "/v1/clusters/:name/sweep", "/v1/clusters/alpha/sweep", `{"dry_run":true}`, nil, 0},
		post("/v1/sync", `{"adopt":true}`, 200, "adopt"),

		{method: "GET", route: "/v1/instances", path: "/v1/instances", status: 200},
		{method: "GET", route: "/v1/instances/:framedb_id", path: "/v1/instances/alpha-redis-node-1", status: 200},

		{method: "GET", route: "/v1/storage", path: "/v1/storage", status: 200},
		post("/v1/storage", `{"framedb_id":"new","node_tag":"node-1","storage_size":"20Gi","replicas":{"pd":3,"tikv":1,"tidb":2},"parameters":{"pd":{},"tikv":{"a":1},"tidb":{}},
			"external":{"address":"db.example:4000","user":"u","database":"d","tls":true},"exclusive":true,"backup":{"schedule":"@daily","target":"s3","keep":7},"password":"x"}`, 201, "framedb_id", "node_tag"),
		{method: "GET", route: "/v1/storage/:framedb_id", path: "/v1/storage/disk-1", status: 200},
		{"PATCH", "/v1/storage/:framedb_id", "/v1/storage/disk-1", `{"storage_size":"20Gi","replicas":{"tikv":1},"parameters":{"tikv":{"a":1}},"exclusive":true,
			"backup":{"schedule":"@daily","target":"s3"},"password":"x"}`, nil, 200},
		{"POST", "/v1/storage/:framedb_id/move", "/v1/storage/disk-1/move", `{"from":"n1","to":"n2","force":true}`, nil, 409},
		{method: "DELETE", route: "/v1/storage/:framedb_id", path: "/v1/storage/disk-1", status: 200},

		{method: "GET", route: "/v1/buckets", path: "/v1/buckets", status: 200},
		post("/v1/buckets", `{"name":"new","node_tag":"node-1","size":"20Gi","each_node":true,"external":{"address":"db.example:4000"},"password":"x",
			"backup":{"schedule":"@daily","target":"s3"}}`, 201, "name"),
		{method: "GET", route: "/v1/buckets/:name", path: "/v1/buckets/nobody", status: 404},
		{"PATCH", "/v1/buckets/:name", "/v1/buckets/nobody", `{"size":"20Gi","password":"x","backup":{"schedule":"@daily","target":"s3"}}`, nil, 404},
		{method: "DELETE", route: "/v1/buckets/:name", path: "/v1/buckets/nobody", status: 404},
		{"POST", "/v1/buckets/:name/adopt", "/v1/buckets/nobody/adopt", `{"node":"n1","identity":"0123456789abcdef","size":"1Gi","password":"x","single":true,"rebuild":false}`, nil, 400},
		{method: "POST", route: "/v1/buckets/:name/check", path: "/v1/buckets/nobody/check", status: 404},
		{method: "POST", route: "/v1/buckets/:name/warm", path: "/v1/buckets/nobody/warm", status: 404},
		{method: "GET", route: "/v1/buckets/:name/watch", path: "/v1/buckets/nobody/watch", status: 404},
		{"POST", "/v1/buckets/:name/links", "/v1/buckets/new/links", `{"folder":"a/","origin":"/a","node":"n1","shared":true,"exclude":["*.tmp"]}`, []string{"folder", "origin"}, 400},
		{method: "DELETE", route: "/v1/buckets/:name/links", path: "/v1/buckets/nobody/links?folder=a/", status: 404},
		{"POST", "/v1/buckets/:name/scan", "/v1/buckets/nobody/scan", `{"folder":"a/","force":true,"if_new":true}`, nil, 404},
		post("/v1/origins/check", `{"folder":"a/","origin":"/a"}`, 400, "folder", "origin"),
		{method: "POST", route: "/v1/origins/loan", path: "/v1/origins/loan", status: 400},
		{method: "GET", route: "/v1/directories", path: "/v1/directories?path=/a&file_id=1:2", status: 404},
		post("/v1/directories", `{"path":"/a","file_id":"1:2","moved_from":"/b"}`, 400, "path", "file_id"),

		{method: "GET", route: "/v1/ingestions", path: "/v1/ingestions", status: 200},
		{method: "GET", route: "/v1/ingestions/:source", path: "/v1/ingestions/cam-1", status: 200},
		{"PUT", "/v1/ingestions/:source", "/v1/ingestions/cam-3", `{"target":"disk-1","sizes":["8x8"],"ref_count":2,"ack":"replicated:1","batch_frames":10,"batch_bytes":1000,"linger_ms":5,"ttl_ms":1000,
			"retention":{"age_ms":1000,"bytes":1000000,"frames":100},"queue":{"kind":"stream","cluster":"alpha","key":"q","group":"g"},"directory":{"node":"n1","path":"/in","pattern":"*.jpg","done":"/done"}}`, nil, 200},
		{"POST", "/v1/ingestions/:source/compare", "/v1/ingestions/cam-1/compare", `{"url":"rtsp://127.0.0.1:9/main","login":"u:p"}`, []string{"url"}, 0},
		{method: "DELETE", route: "/v1/ingestions/:source", path: "/v1/ingestions/cam-1", status: 200},
		{"PUT", "/v1/ingestions/:source/record", "/v1/ingestions/door/record", `{"instance":"disk-1","keep_ms":1000}`, nil, 200},
		{method: "DELETE", route: "/v1/ingestions/:source/record", path: "/v1/ingestions/cam-1/record", status: 200},

		{method: "GET", route: "/v1/cameras", path: "/v1/cameras", status: 200},
		{"POST", "/v1/cameras/:source", "/v1/cameras/gate?wait=0", `{"url":"rtsp://127.0.0.1:9/main","login":"u:p","node_tag":"node-1","cluster":"alpha"}`, []string{"url"}, 0},
		{"PATCH", "/v1/cameras/:source", "/v1/cameras/gate?wait=0", `{"url":"rtsp://127.0.0.1:9/sub","login":"u:p","ca":"","node":"n1","fps":5,"pixels":"jpeg","sizes":["8x8"],
			"keyframes":true,"on_demand":true,"rotate":90,"fit":"pad","record":"disk-1","record_keep_ms":1000,"record_only":false}`, nil, 0},
		{method: "DELETE", route: "/v1/cameras/:source", path: "/v1/cameras/gate"},

		{method: "GET", route: "/v1/ingest", path: "/v1/ingest", status: 200},
		{method: "POST", route: "/v1/ingest/:source", path: "/v1/ingest/cam-1"},

		{method: "GET", route: "/v1/sources", path: "/v1/sources", status: 200},
		{method: "GET", route: "/v1/sources/:source", path: "/v1/sources/cam-1", status: 200},
		{"POST", "/v1/sources/:source/mappings", "/v1/sources/cam-3/mappings", `{"node_tag":"node-1","cluster":"beta","metadata":{"a":1}}`, []string{"node_tag"}, 201},
		{"PATCH", "/v1/sources/:source/mappings/:tag", "/v1/sources/cam-1/mappings/node-1", `{"cluster":"beta"}`, nil, 200},
		{method: "DELETE", route: "/v1/sources/:source/mappings/:tag", path: "/v1/sources/cam-1/mappings/node-1", status: 200},

		{method: "GET", route: "/v1/frames/:source", path: "/v1/frames/cam-1"},
		{method: "GET", route: "/v1/frames/:source/picture", path: "/v1/frames/cam-1/picture"},
		{method: "GET", route: "/v1/frames/:source/recent", path: "/v1/frames/cam-1/recent"},
		{method: "GET", route: "/v1/recordings/:source", path: "/v1/recordings/cam-1?from=-5m"},
		{method: "GET", route: "/v1/recordings/:source/ranges", path: "/v1/recordings/cam-1/ranges"},
		{method: "GET", route: "/v1/recordings/:source/frames", path: "/v1/recordings/cam-1/frames?from=-5m"},
		{method: "GET", route: "/v1/recordings/:source/results", path: "/v1/recordings/cam-1/results?from=-5m"},
		{method: "GET", route: "/v1/recordings/:source/cut", path: "/v1/recordings/cam-1/cut?answer=A"},
		{method: "GET", route: "/v1/recordings/:source/jobs", path: "/v1/recordings/cam-1/jobs", status: 200},
		{method: "GET", route: "/v1/recordings/:source/marks", path: "/v1/recordings/cam-1/marks?from=-5m&to=now"},
		{method: "GET", route: "/v1/unstored", path: "/v1/unstored", status: 200},
		{method: "DELETE", route: "/v1/unstored", path: "/v1/unstored?source=cam-9", status: 200},
		{method: "GET", route: "/v1/recorded-stages", path: "/v1/recorded-stages", status: 200},
		{"POST", "/v1/recorded-stages", "/v1/recorded-stages", `{"stage":"detector","instance":"disk-1","keep_ms":1000}`, []string{"stage", "instance"}, 200},
		{method: "DELETE", route: "/v1/recorded-stages/:stage", path: "/v1/recorded-stages/detector", status: 404},
		{method: "GET", route: "/v1/frames/:source/:key", path: "/v1/frames/cam-1/cam-1%3F0%3F0__7__8x8"},
		{method: "PUT", route: "/v1/frames/:source/:frame/:size", path: "/v1/frames/cam-1/cam-1%3F0%3F0__7/8x8"},
		{"POST", "/v1/frames/:source/decr", "/v1/frames/cam-1/decr", `{"node_tag":"node-1","decrements":[{"key":"ref__cam-1?0?0__7","by":1,"sizes":["8x8"]}]}`, []string{"decrements"}, 0},
		{"POST", "/v1/frames/:source/retain", "/v1/frames/cam-1/retain", `{"node_tag":"node-1","uses":[{"key":"ref__cam-1?0?0__7","by":1}]}`, []string{"uses"}, 0},

		{method: "GET", route: "/v1/leases", path: "/v1/leases?cluster=alpha"},
		{"POST", "/v1/leases/:lease", "/v1/leases/me", `{"source":"cam-1","node_tag":"node-1","ttl_ms":5000,"uses":[{"key":"ref__cam-1?0?0__7","by":1}],"add":true}`, []string{"ttl_ms", "uses"}, 0},
		{"POST", "/v1/leases/:lease/renew", "/v1/leases/me/renew", `{"cluster":"alpha","ttl_ms":5000}`, []string{"ttl_ms"}, 0},
		{"POST", "/v1/leases/:lease/put-back", "/v1/leases/me/put-back", `{"source":"cam-1","decrements":[{"key":"ref__cam-1?0?0__7","by":1}]}`, []string{"decrements"}, 0},
		{"POST", "/v1/leases/:lease/release", "/v1/leases/me/release", `{"cluster":"alpha"}`, nil, 0},

		{method: "GET", route: "/v1/framedbs/:framedb_id/objects", path: "/v1/framedbs/alpha-redis-node-1/objects"},
		{method: "GET", route: "/v1/framedbs/:framedb_id/tar", path: "/v1/framedbs/alpha-redis-node-1/tar"},
		{"POST", "/v1/framedbs/:framedb_id/get-many", "/v1/framedbs/alpha-redis-node-1/get-many", `{"keys":["a/b"]}`, []string{"keys"}, 0},
		{method: "POST", route: "/v1/framedbs/:framedb_id/put-many", path: "/v1/framedbs/alpha-redis-node-1/put-many"},
		{"POST", "/v1/framedbs/:framedb_id/delete-many", "/v1/framedbs/alpha-redis-node-1/delete-many", `{"keys":["a/b"]}`, []string{"keys"}, 0},
		{"POST", "/v1/framedbs/:framedb_id/move-many", "/v1/framedbs/alpha-redis-node-1/move-many", `{"moves":[{"key":"a/b","new_key":"c"}]}`, []string{"moves"}, 0},
		{method: "GET", route: "/v1/framedbs/:framedb_id/thumbnail", path: "/v1/framedbs/alpha-redis-node-1/thumbnail?key=a/b"},
		{method: "GET", route: "/v1/framedbs/:framedb_id/outcomes", path: "/v1/framedbs/alpha-redis-node-1/outcomes?key=a/b", status: 200},
		{method: "GET", route: "/v1/framedbs/:framedb_id/objects/*key", path: "/v1/framedbs/alpha-redis-node-1/objects/a/b"},
		{method: "HEAD", route: "/v1/framedbs/:framedb_id/objects/*key", path: "/v1/framedbs/alpha-redis-node-1/objects/a/b"},
		{method: "PUT", route: "/v1/framedbs/:framedb_id/objects/*key", path: "/v1/framedbs/alpha-redis-node-1/objects/a/b"},
		{method: "DELETE", route: "/v1/framedbs/:framedb_id/objects/*key", path: "/v1/framedbs/alpha-redis-node-1/objects/a/b"},

		{method: "GET", route: "/v1/backup-targets", path: "/v1/backup-targets", status: 200},
		{method: "GET", route: "/v1/framedbs/:framedb_id/bodies/:body", path: "/v1/framedbs/disk-1/bodies/00", status: 403},
		{method: "PUT", route: "/v1/framedbs/:framedb_id/bodies/:body", path: "/v1/framedbs/disk-1/bodies/00", status: 403},
		{method: "PUT", route: "/v1/framedbs/:framedb_id/bodies/:body/record", path: "/v1/framedbs/disk-1/bodies/00/record", status: 403},
		{method: "GET", route: "/v1/framedbs/:framedb_id/folder", path: "/v1/framedbs/disk-1/folder", status: 403},
		{method: "PUT", route: "/v1/framedbs/:framedb_id/bodies/:body/link", path: "/v1/framedbs/disk-1/bodies/00/link", status: 403},
		{method: "GET", route: "/v1/framedbs/:framedb_id/members", path: "/v1/framedbs/alpha/members", status: 200},
		{method: "GET", route: "/v1/framedbs/:framedb_id/connection", path: "/v1/framedbs/disk-1/connection", status: 400},
		{method: "GET", route: "/v1/framedbs/:framedb_id/job-link", path: "/v1/framedbs/disk-1/job-link", status: 403},
		{method: "GET", route: "/v1/framedbs/:framedb_id/linked-file", path: "/v1/framedbs/disk-1/linked-file", status: 403},
		{method: "POST", route: "/v1/framedbs/:framedb_id/link-scan", path: "/v1/framedbs/disk-1/link-scan", status: 403},
		{method: "POST", route: "/v1/framedbs/:framedb_id/drain", path: "/v1/framedbs/disk-1/drain", status: 403},
		{method: "POST", route: "/v1/tokens/:name/withdraw", path: "/v1/tokens/any/withdraw", status: 403},
		{method: "GET", route: "/v1/jobs", path: "/v1/jobs", status: 200},
		{method: "GET", route: "/v1/jobs/:bucket/:name", path: "/v1/jobs/corpus/embed", status: 404},
		{method: "DELETE", route: "/v1/jobs/:bucket/:name", path: "/v1/jobs/corpus/embed", status: 404},
		{method: "GET", route: "/v1/jobs/:bucket/:name/results", path: "/v1/jobs/corpus/embed/results", status: 404},
		{method: "GET", route: "/v1/jobs/:bucket/:name/outcomes", path: "/v1/jobs/corpus/embed/outcomes", status: 404},
		{method: "GET", route: "/v1/jobs/:bucket/:name/backlog", path: "/v1/jobs/corpus/embed/backlog", status: 404},
		{method: "GET", route: "/v1/jobs/:bucket/:name/sample", path: "/v1/jobs/corpus/embed/sample?n=1", status: 404},
		{method: "GET", route: "/v1/jobs/:bucket/:name/work", path: "/v1/jobs/corpus/embed/work", status: 404},
		{"POST", "/v1/jobs/:bucket/:name/retry", "/v1/jobs/corpus/embed/retry", `{"version":"1"}`, nil, 404},
		{"POST", "/v1/jobs/:bucket/:name/redo", "/v1/jobs/corpus/embed/redo", `{"all":true}`, nil, 404},
		{method: "POST", route: "/v1/jobs/:bucket/:name/prune", path: "/v1/jobs/corpus/embed/prune", status: 404},
		{method: "GET", route: "/v1/framedbs/:framedb_id/backups", path: "/v1/framedbs/disk-1/backups?target=s3", status: 404},
		{"POST", "/v1/framedbs/:framedb_id/backups", "/v1/framedbs/disk-1/backups", `{"target":"s3","name":"b","prefixes":["a/"],"keys":["b"],"skip_damaged":true}`, []string{"target"}, 404},
		{method: "DELETE", route: "/v1/framedbs/:framedb_id/backups/:backup", path: "/v1/framedbs/disk-1/backups/b?target=s3", status: 404},
		{"POST", "/v1/framedbs/:framedb_id/backups/:backup/restore", "/v1/framedbs/disk-1/backups/b/restore",
			`{"target":"s3","to":"alpha","prefixes":["a/"],"keys":["b"],"overwrite":true,"ignore_expiry":true}`, []string{"target"}, 404},
		{"POST", "/v1/framedbs/:framedb_id/backups/:backup/verify", "/v1/framedbs/disk-1/backups/b/verify", `{"target":"s3"}`, []string{"target"}, 404},

		{method: "GET", route: "/v1/nodes", path: "/v1/nodes", status: 200},
		{"PUT", "/v1/nodes/:name/label", "/v1/nodes/n1/label", `{"label":"node-x"}`, []string{"label"}, 200},
		{method: "GET", route: "/v1/balance", path: "/v1/balance?node_tag=node-1", status: 200},
		{method: "GET", route: "/v1/nodes/:name/drain", path: "/v1/nodes/n1/drain", status: 200},
		{"PUT", "/v1/nodes/:name/drain", "/v1/nodes/n1/drain", `{"draining":true}`, []string{"draining"}, 200},
		{method: "DELETE", route: "/v1/nodes/:name", path: "/v1/nodes/n2", status: 200},
		{method: "GET", route: "/v1/raft", path: "/v1/raft", status: 200},
		{"POST", "/v1/raft/transfer", "/v1/raft/transfer", `{"to":"n2"}`, nil, 200},
		{method: "GET", route: "/v1/tokens", path: "/v1/tokens", status: 200},
		{"POST", "/v1/tokens", "/v1/tokens", `{"name":"trainer","role":"reader","instances":["disk-1"]}`, []string{"name", "role"}, 0},
		{method: "DELETE", route: "/v1/tokens/:name", path: "/v1/tokens/trainer"},
		{method: "POST", route: "/v1/login", path: "/v1/login", status: 200},
		{method: "GET", route: "/v1/status", path: "/v1/status", status: 200},
		{method: "GET", route: "/v1/findings", path: "/v1/findings"},
		{method: "GET", route: "/v1/findings/node", path: "/v1/findings/node"},
		{method: "GET", route: "/v1/traffic", path: "/v1/traffic", status: 200},
		{method: "GET", route: "/v1/traffic/node", path: "/v1/traffic/node", status: 200},
		{method: "GET", route: "/v1/clusters/:name/usage", path: "/v1/clusters/alpha/usage", status: 200},
		{method: "GET", route: "/v1/activity", path: "/v1/activity", status: 200},
		{method: "GET", route: "/v1/backlog/groups", path: "/v1/backlog/groups", status: 200},
		{method: "GET", route: "/v1/backlog/sources", path: "/v1/backlog/sources?source=cam-1", status: 200},
		{method: "GET", route: "/v1/backlog/behind", path: "/v1/backlog/behind", status: 200},
		{method: "GET", route: "/v1/inputs", path: "/v1/inputs?source=cam-1", status: 200},
		{method: "GET", route: "/v1/newest", path: "/v1/newest?source=cam-1", status: 200},
		{method: "GET", route: "/v1/session", path: "/v1/session", status: 200},
		{method: "GET", route: "/v1/events", path: "/v1/events"},
		{method: "GET", route: "/v1/consume", path: "/v1/consume", status: 400},
		{"PUT", "/v1/runs/:source", "/v1/runs/cam-1", `{"run":"0123456789abcdef","wait_for":["detector"]}`, []string{"run"}, 409},
		{method: "GET", route: "/v1/groups", path: "/v1/groups?cluster=alpha", status: 200},
		{"POST", "/v1/groups", "/v1/groups", `{"group":"new","sources":["cam-*"],"keep_last":5,"spread":true,"node_tag":"node-1"}`, []string{"group", "sources"}, 201},
		{method: "GET", route: "/v1/groups/:name", path: "/v1/groups/recorder", status: 200},
		{"PATCH", "/v1/groups/:name", "/v1/groups/recorder", `{"sources":["cam-1"],"keep_last":5,"spread":true,"node_tag":"node-1"}`, nil, 200},
		{method: "DELETE", route: "/v1/groups/:name", path: "/v1/groups/recorder", status: 200},
		{method: "GET", route: "/v1/credentials", path: "/v1/credentials", status: 403},
		{method: "GET", route: "/healthz", path: "/healthz", status: 200},
		{method: "GET", route: "/readyz", path: "/readyz", status: 200},
		{method: "GET", route: "/metrics", path: "/metrics", status: 200},
		{method: "GET", route: "/debug/pprof", path: "/debug/pprof", status: 404},
		{method: "GET", route: "/debug/pprof/*profile", path: "/debug/pprof/heap", status: 404},
		{method: "GET", route: "/openapi.json", path: "/openapi.json", status: 200},
	}
}

func TestRoutesAreAllTested(t *testing.T) {
	listed := map[string]bool{}
	for _, e := range endpoints() {
		listed[e.String()] = true
	}
	served := newAPI(t).server.Handler().(*gin.Engine).Routes()
	for _, r := range served {
		if !listed[r.Method+" "+r.Path] {
			t.Errorf("%s %s is in no table", r.Method, r.Path)
		}
	}
	if len(served) != len(listed) {
		t.Errorf("%d routes, %d in the table", len(served), len(listed))
	}
}

func (a *api) call(e endpoint, body string) answer {
	a.t.Helper()
	return a.do(e.method, e.path, body)
}

// fields are the members of a good body.
func (e endpoint) fields(t testing.TB) map[string]json.RawMessage {
	t.Helper()
	m := map[string]json.RawMessage{}
	if e.body == "" {
		return m
	}
	if err := json.Unmarshal([]byte(e.body), &m); err != nil {
		t.Fatalf("%s: %v", e, err)
	}
	return m
}

// without and set return the good body changed in one field.
func (e endpoint) without(t testing.TB, field string) string {
	m := e.fields(t)
	delete(m, field)
	return encoded(t, m)
}

func (e endpoint) set(t testing.TB, field, value string) string {
	m := e.fields(t)
	m[field] = json.RawMessage(value)
	return encoded(t, m)
}

func encoded(t testing.TB, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestValidCallsSucceed(t *testing.T) {
	testkit.Slow(t)
	for _, e := range endpoints() {
		if e.status == 0 {
			continue
		}
		t.Run(e.String(), func(t *testing.T) {
			t.Parallel()
			r := newAPI(t).populate().call(e, e.body)
			r.want(t, e.status)
			if e.status >= 400 {
				r.failure(t)
			}
		})
	}
}

// notJSON are bodies that are refused everywhere, whatever the endpoint.
func notJSON() map[string]string {
	return map[string]string{
		"empty":          "",
		"spaces":         " \r\n\t ",
		"no JSON":        "clusterName=alpha",
		"cut short":      `{"clusterName":"alp`,
		"a list":         `[]`,
		"a string":       `"x"`,
		"null":           `null`,
		"a number":       `7`,
		"garbage behind": `{} x`,
		"two objects":    `{}{}`,
		"bad UTF-8":      "{\"clusterName\":\"\xff\"}",
		"byte order":     "\ufeff{}",
		"deep":           `{"metadata":` + strings.Repeat(`{"a":`, 40) + `1` + strings.Repeat(`}`, 40) + `}`,
		"very deep":      `{"x":` + strings.Repeat(`[`, 200_000),
		"deep in lists":  `{"zzz":` + strings.Repeat(`[`, 200_000) + strings.Repeat(`]`, 200_000) + `}`,
	}
}

// Every endpoint with a body rejects anything but a JSON object, and changes nothing.
func TestNonObjectBodiesAreRejected(t *testing.T) {
	a := newAPI(t).populate()
	before := a.store.tables(t)
	refuseMetadata := []string{
		"/cluster/createCluster", "/cluster/createClusters", "/replication/createReplication", "/routing/reassignSource", "/routing/ressignSource",
	}
	for _, e := range endpoints() {
		if e.body == "" {
			continue
		}
		for name, body := range notJSON() {
			r := a.call(e, body)
			if e.v1() && strings.HasPrefix(name, "deep") {
				r.want(t, 400) // an unknown field goes first
				continue
			}
			if name == "deep" && slices.Contains(refuseMetadata, e.path) {
				r.refused(t, wire.CodeUnknownField, "metadata") // the route would ignore it
				continue
			}
			if f := r.failure(t); f.Code != wire.CodeMalformed || r.status != 400 {
				t.Errorf("%s, %s: got %d %s (%s), want 400 malformed", e, name, r.status, f.Code, f.Message)
			}
		}
		a.call(e, `{"x":"`+strings.Repeat("x", wire.MaxBody)+`"}`).refused(t, wire.CodeTooLarge, "")
	}
	if a.store.tables(t) != before {
		t.Error("a refused request changed something")
	}
}

// wrongTypeValue is a value of another type than the good one.
func wrongTypeValue(good json.RawMessage) string {
	switch good[0] {
	case '"':
		return `7`
	case '{':
		return `[1]`
	case '[':
		return `{"a":1}`
	case 't', 'f':
		return `"yes"`
	default:
		return `"3"`
	}
}

// Every endpoint names the field that is missing or of the wrong type.
func TestMissingAndMistypedFieldsAreNamed(t *testing.T) {
	a := newAPI(t).populate()
	before := a.store.tables(t)
	for _, e := range endpoints() {
		for field, good := range e.fields(t) {
			t.Run(e.String()+" "+field, func(t *testing.T) {
				a.call(e, e.set(t, field, wrongTypeValue(good))).refused(t, wire.CodeInvalidArgument, field)
			})
		}
		for _, field := range e.need {
			t.Run(e.String()+" without "+field, func(t *testing.T) {
				a.call(e, e.without(t, field)).refused(t, wire.CodeMissingField, field)
				a.call(e, e.set(t, field, "null")).refused(t, wire.CodeMissingField, field)
			})
		}
	}
	if a.store.tables(t) != before {
		t.Error("a refused request changed something")
	}
}

// The first FrameDB's endpoints ignore unknown fields and take the last of two;
// v1 refuses both.
func TestUnknownAndRepeatedFieldsAreRefusedOnlyInV1(t *testing.T) {
	testkit.Slow(t)
	for _, e := range endpoints() {
		if e.body == "" {
			continue
		}
		t.Run(e.String(), func(t *testing.T) {
			t.Parallel()
			a := newAPI(t).populate()
			before := a.store.tables(t)
			unknown := e.set(t, "surprise", `{"a":[1,2]}`)
			var first string
			for field := range e.fields(t) {
				first = field
			}
			twice := `{"` + first + `":null,` + strings.TrimPrefix(strings.TrimSpace(e.body), "{")
			if !e.v1() {
				a.call(e, unknown).want(t, e.status)
				newAPI(t).populate().call(e, twice).want(t, e.status)
				return
			}
			a.call(e, unknown).refused(t, wire.CodeUnknownField, "surprise")
			repeated := `{"` + first + `":` + string(e.fields(t)[first]) + `,` + strings.TrimPrefix(strings.TrimSpace(e.body), "{")
			a.call(e, repeated).refused(t, wire.CodeInvalidArgument, first)
			upper := strings.Replace(e.body, `"`+first+`"`, `"`+strings.ToUpper(first)+`"`, 1)
			a.call(e, upper).refused(t, wire.CodeUnknownField, strings.ToUpper(first))
			if a.store.tables(t) != before {
				t.Error("a refused request changed something")
			}
		})
	}
}

func TestFrameKeyWithUnencodedQuestionMarkIsExplained(t *testing.T) {
	r := newAPI(t).do(http.MethodPut, "/v1/frames/cam-1/cam-1?0?0__7/8x4", "pixels").want(t, http.StatusMethodNotAllowed)
	if !strings.Contains(string(r.body), "write each as %3F") {
		t.Errorf("the answer is %s", r.body)
	}
}

func TestUnknownRoutesAndMethodsAreRefused(t *testing.T) {
	a := newAPI(t).populate()
	for _, path := range []string{"/", "/v1", "/v1/clusters/", "/cluster/createcluster", "/v1/sources/../x", "/v1/nope"} {
		a.get(path).want(t, http.StatusNotFound).refused(t, wire.CodeNotFound, "")
	}
	for _, c := range [][2]string{{"GET", "/cluster/createCluster"}, {"PUT", "/v1/clusters"}, {"DELETE", "/v1/sources/cam-1"}, {"HEAD", "/healthz"}} {
		r := a.do(c[0], c[1], "").want(t, http.StatusMethodNotAllowed)
		if r.header.Get("Allow") == "" {
			t.Errorf("%v: no Allow header", c)
		}
		if c[0] != "HEAD" {
			r.refused(t, wire.CodeMethod, "")
		}
	}
}
