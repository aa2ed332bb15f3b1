package httpapi

import (
	"net/http"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// routes lists the whole API. Each entry starts with the required role. Changing a mapping
// needs admin rather than writer, because the first FrameDB's writers only read and follow
// their mapping. Also, a mapping's metadata holds the number of consumers, which writers
// do not know.
func (s *Server) routes() []route {
	return slices.Concat(s.seedRoutes(), s.v1Routes(), s.agentRoutes())
}

// seedRoutes lists the first FrameDB's routes with their required fields. All use POST,
// except getNodes and the later routes under /framedb.
func (s *Server) seedRoutes() []route {
	routes := []route{
		admin.post("/cluster/createCluster", lenient(s.seedCreateCluster, specFields("clusterName")...)),
		admin.post("/cluster/removeCluster", lenient(s.seedRemoveCluster, "clusterName")),
		reader.post("/cluster/getClusterInfo", lenient(s.seedClusterInfo, "clusterName")),
		admin.post("/cluster/synchronize", lenient(s.seedSynchronize, "synchronize")),
		admin.post("/cluster/synchronizeCluster", lenient(s.seedSynchronizeCluster, "clusterName")),
		admin.post("/cluster/createClusters", lenient(s.seedCreateClusters, specFields("clusterPrefix", "startIndex", "nClusters")...)),
		admin.post("/cluster/removeClusters", lenient(s.seedRemoveClusters, "clusterList")),
		admin.post("/replication/createReplication", lenient(s.seedCreateReplication, "clusterId", "replicas")),

		reader.post("/discovery/getMaster", lenient(s.seedGetMaster, "framedb_id")),
		reader.post("/discovery/getSlaves", lenient(s.seedGetSlaves, "framedb_id")),
		reader.post("/discovery/getClusterInfo", lenient(s.seedTopology, "framedb_id")),
		reader.post("/discovery/getClusterMaster", lenient(s.seedClusterMaster, "clusterName")),

		reader.post("/routing/getMapping", lenient(s.seedGetMapping, "sourceId")),
		admin.post("/routing/createMapping", lenient(s.seedCreateMapping, "sourceId", "nodeTag")),
		admin.post("/routing/removeMapping", lenient(s.seedRemoveMapping, "sourceId", "nodeTag")),
		admin.post("/routing/updateMapping", lenient(s.seedUpdateMapping, "sourceId", "nodeTag")),
		reader.post("/routing/getSourcesByInstance", lenient(s.seedSourcesByInstance, "framedb")),
		reader.post("/routing/getSourcesByNode", lenient(s.seedSourcesByNode, "nodeTag")),
		admin.post("/routing/reassignInstance", lenient(s.seedReassignInstance, "nodeTag", "framedb")),
		admin.post("/routing/reassignSource", lenient(s.seedReassignSource, "sourceId", "nodeTag", "framedb")),
		admin.post("/routing/ressignSource", lenient(s.seedReassignSource, "sourceId", "nodeTag", "framedb")), // sic
		reader.post("/routing/getLeastAssignedInstance", lenient(s.seedLeastAssigned, "nodeTag")),
		reader.post("/routing/getMaxAssignedInstance", lenient(s.seedMaxAssigned, "nodeTag")),
		admin.post("/routing/updateMetadata", lenient(s.seedUpdateMetadata, "sourceId", "nodeTag", "metadata")),
		reader.post("/routing/getMappingMetadata", lenient(s.seedGetMetadata, "sourceId", "nodeTag")),

		admin.post("/backpressure/enable", lenient(s.seedPressure(true), "sourceId")),
		admin.post("/backpressure/disable", lenient(s.seedPressure(false), "sourceId")),
		admin.post("/backpressure/nodeEnable", lenient(s.seedNodePressure(true), "nodeTag")),
		admin.post("/backpressure/nodeDisable", lenient(s.seedNodePressure(false), "nodeTag")),
		admin.post("/backpressure/instanceEnable", lenient(s.seedInstancePressure(true), "framedb")),
		admin.post("/backpressure/instanceDisable", lenient(s.seedInstancePressure(false), "framedb")),

		reader.get("/nodes/getNodes", s.seedGetNodes),
		admin.post("/nodes/labelFramedbNode", lenient(s.seedLabelNode, "nodeName", "framedbName")),
		admin.post("/nodes/unlabelFramedbNode", lenient(s.seedUnlabelNode, "nodeName")),
		reader.post("/nodes/getFramedbPods", lenient(s.seedGetPods, "nodeName")),
		reader.post("/nodes/getFramedbNodes", lenient(s.seedGetFramedbNodes, "nodeTag")),

		reader.get("/framedb/persistent-instances", s.seedListStorage),
		admin.post("/framedb/persistent-instances", lenient(s.seedCreateStorage, "framedb_id")),
		reader.get("/framedb/persistent-instances/:framedb_id", s.seedGetStorage),
		admin.delete("/framedb/persistent-instances/:framedb_id", s.seedRemoveStorage),
		admin.post("/framedb/persistent-instances/:framedb_id/update", lenient(s.seedUpdateStorage)),
		reader.get("/framedb/instances", s.seedListMemory),
		admin.post("/framedb/instances", lenient(s.seedCreateMemory, "framedb_id")),
		reader.get("/framedb/instances/:framedb_id", s.seedGetMemory),
		admin.delete("/framedb/instances/:framedb_id", s.seedRemoveMemory),
		admin.post("/framedb/instances/:framedb_id/config", s.seedConfigMemory()),
		admin.post("/framedb/instances/:framedb_id/update", s.seedConfigMemory()),
	}
	for i := range routes {
		routes[i].seed = true
	}
	return routes
}

func (s *Server) v1Routes() []route {
	return []route{
		reader.get("/v1/clusters", s.reads(s.v1ListClusters, wire.TableClusters)),
		admin.post("/v1/clusters", strict(s.v1CreateCluster, "name", "node_tag", "replicas", "quorum")),
		reader.get("/v1/clusters/:name", s.reads(s.v1GetCluster, wire.TableClusters)),
		admin.patch("/v1/clusters/:name", strict(s.v1UpdateCluster)),
		admin.delete("/v1/clusters/:name", s.v1RemoveCluster),
		reader.get("/v1/clusters/:name/topology", s.v1Topology),
		admin.post("/v1/clusters/:name/sync", s.v1SyncCluster),
		admin.post("/v1/clusters/:name/failover", strict(s.v1FailoverCluster)),
		admin.post("/v1/clusters/:name/sweep", strict(s.v1SweepCluster)),
		admin.post("/v1/sync", strict(s.v1Sync, "adopt")),

		reader.get("/v1/instances", s.reads(s.v1ListInstances, wire.TableInstances, wire.TablePersistent)),
		reader.get("/v1/instances/:framedb_id", s.v1GetInstance()),

		reader.get("/v1/storage", s.reads(s.v1ListStorage, wire.TablePersistent)),
		admin.post("/v1/storage", strict(s.v1CreateStorage, "framedb_id", "node_tag")),
		reader.get("/v1/storage/:framedb_id", s.reads(s.v1GetStorage, wire.TablePersistent)),
		admin.patch("/v1/storage/:framedb_id", strict(s.v1UpdateStorage)),
		admin.delete("/v1/storage/:framedb_id", s.v1RemoveStorage),

		reader.get("/v1/ingestions", s.reads(s.v1ListIngestions, wire.TableIngestions)),
		reader.get("/v1/ingestions/:source", s.reads(s.v1GetIngestion, wire.TableIngestions)),
		admin.put("/v1/ingestions/:source", strict(s.v1PutIngestion)),
		admin.delete("/v1/ingestions/:source", s.v1DeleteIngestion),

		reader.get("/v1/ingest", s.v1IngestStatus),
		writer.post("/v1/ingest/:source", s.v1Ingest),

		reader.get("/v1/sources", s.reads(s.v1ListSources, wire.TableMappings)),
		reader.get("/v1/sources/:source", s.reads(s.v1GetSource, wire.TableMappings, wire.TableInstances)),
		admin.post("/v1/sources/:source/mappings", quick(plainMapping, s.v1CreateMapping, "node_tag")),
		admin.patch("/v1/sources/:source/mappings/:tag", strict(s.v1UpdateMapping)),
		admin.delete("/v1/sources/:source/mappings/:tag", s.v1RemoveMapping),

		reader.get("/v1/frames/:source", s.v1ListFrames),
		reader.get("/v1/frames/:source/picture", s.v1Picture),
		reader.get("/v1/frames/:source/recent", s.v1RecentFrames),
		reader.get("/v1/frames/:source/:key", s.v1GetFrame),
		writer.put("/v1/frames/:source/:frame/:size", s.v1PutFrame),
		writer.post("/v1/frames/:source/decr", quick(wire.ReadDecrementFrames, s.v1Decrement, "decrements")),
		writer.post("/v1/frames/:source/retain", strict(s.v1Retain, "uses")),

		writer.get("/v1/consume", s.v1Consume),
		reader.get("/v1/groups", s.v1ListGroups),

		reader.get("/v1/leases", s.v1ListLeases),
		writer.post("/v1/leases/:lease", strict(s.v1TakeLease, "ttl_ms", "uses")),
		writer.post("/v1/leases/:lease/renew", strict(s.v1RenewLease, "ttl_ms")),
		writer.post("/v1/leases/:lease/put-back", strict(s.v1PutBack, "decrements")),
		writer.post("/v1/leases/:lease/release", strict(s.v1ReleaseLease)),

		reader.get("/v1/framedbs/:framedb_id/objects", s.v1ListObjects),
		reader.get("/v1/framedbs/:framedb_id/objects/*key", s.v1GetObject),
		reader.head("/v1/framedbs/:framedb_id/objects/*key", s.v1HeadObject),
		writer.put("/v1/framedbs/:framedb_id/objects/*key", s.v1PutObject),
		writer.delete("/v1/framedbs/:framedb_id/objects/*key", s.v1DeleteObject),

		reader.get("/v1/backup-targets", s.v1ListBackupTargets),
		reader.get("/v1/framedbs/:framedb_id/backups", s.v1ListBackups),
		admin.post("/v1/framedbs/:framedb_id/backups", strict(s.v1CreateBackup, "target")),
		admin.delete("/v1/framedbs/:framedb_id/backups/:backup", s.v1DeleteBackup),
		admin.post("/v1/framedbs/:framedb_id/backups/:backup/restore", strict(s.v1RestoreBackup, "target")),
		admin.post("/v1/framedbs/:framedb_id/backups/:backup/verify", strict(s.v1VerifyBackup, "target")),

		reader.get("/v1/nodes", s.reads(s.v1ListNodes, wire.TableNodes)),
		admin.put("/v1/nodes/:name/label", strict(s.v1LabelNode, "label")),
		admin.put("/v1/nodes/:name/drain", strict(s.v1DrainNode, "draining")),
		admin.delete("/v1/nodes/:name", s.v1RemoveNode),

		reader.get("/v1/raft", s.v1Raft),
		admin.post("/v1/raft/transfer", strict(s.v1TransferLeadership)),
	}
}

func (s *Server) agentRoutes() []route {
	return []route{
		reader.get("/v1/status", s.v1Status),
		reader.get("/v1/findings", s.v1Findings),
		reader.get(nodeFindingsPath, s.v1NodeFindings),
		reader.get("/v1/activity", s.v1Activity),
		reader.get("/v1/newest", s.v1Newest),
		reader.get("/v1/session", s.v1Session),
		reader.get("/v1/events", s.v1Events),
		anyone.get("/v1/credentials", s.v1Credentials),
		early("/healthz", s.health),
		early("/readyz", s.ready),
		early("/metrics", s.metricsPage()),
		early("/openapi.json", openapiPage()),
	}
}

func early(path string, h handler) route {
	r := anyone.get(path, h)
	r.early = true
	return r
}

func (r role) get(path string, h handler) route {
	return route{role: r, method: http.MethodGet, path: path, handle: h}
}
func (r role) head(path string, h handler) route {
	return route{role: r, method: http.MethodHead, path: path, handle: h}
}
func (r role) put(path string, h handler) route {
	return route{role: r, method: http.MethodPut, path: path, handle: h}
}
func (r role) post(path string, h handler) route {
	return route{role: r, method: http.MethodPost, path: path, handle: h}
}
func (r role) patch(path string, h handler) route {
	return route{role: r, method: http.MethodPatch, path: path, handle: h}
}
func (r role) delete(path string, h handler) route {
	return route{role: r, method: http.MethodDelete, path: path, handle: h}
}
