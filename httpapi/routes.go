package httpapi

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/configapi"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/objectapi"
	"github.com/framedb/framedb/httpapi/routingapi"
	"github.com/framedb/framedb/httpapi/status"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
)

// routes lists the whole API. cameras.go and jobs.go have the wings' parts of it.
//
// Each entry starts with the required role. Changing a mapping
// needs admin rather than writer, because the first FrameDB's writers only read and follow
// their mapping. Also, a mapping's metadata holds the number of consumers, which writers
// do not know.
//
// A narrow token may use only the routes that say how to check its patterns.
func (s *Server) routes() []web.Route {
	return slices.Concat(s.compatConfigRoutes(), s.compatRoutingRoutes(), s.v1Routes(), s.agentRoutes(), s.cameraRoutes(), s.jobRoutes())
}

// compatConfigRoutes lists the routes of the first FrameDB's config service with their required fields.
// All use POST, except getNodes and the later routes under /framedb.
func (s *Server) compatConfigRoutes() []web.Route {
	compat := s.config.Compat
	routes := []web.Route{
		web.Admin.Post("/cluster/createCluster", web.LenientExcept(configapi.CreateClusterFields(), compat.CreateCluster, configapi.SpecFields("clusterName")...)),
		web.Admin.Post("/cluster/removeCluster", web.Lenient(compat.RemoveCluster, "clusterName")),
		web.Reader.Post("/cluster/getClusterInfo", web.Lenient(compat.ClusterInfo, "clusterName")),
		web.Admin.Post("/cluster/synchronize", web.Lenient(compat.Synchronize, "synchronize")),
		web.Admin.Post("/cluster/synchronizeCluster", web.Lenient(compat.SynchronizeCluster, "clusterName")),
		web.Admin.Post("/cluster/createClusters", web.LenientExcept(configapi.CreateClusterFields(), compat.CreateClusters, configapi.SpecFields("clusterPrefix", "startIndex", "nClusters")...)),
		web.Admin.Post("/cluster/removeClusters", web.Lenient(compat.RemoveClusters, "clusterList")),
		web.Admin.Post("/replication/createReplication", web.LenientExcept(configapi.UpdateClusterFields(), compat.CreateReplication, "clusterId", "replicas")),

		web.Reader.Get("/nodes/getNodes", compat.GetNodes),
		web.Admin.Post("/nodes/labelFramedbNode", web.Lenient(compat.LabelNode, "nodeName", "framedbName")),
		web.Admin.Post("/nodes/unlabelFramedbNode", web.Lenient(compat.UnlabelNode, "nodeName")),
		web.Reader.Post("/nodes/getFramedbPods", web.Lenient(compat.GetPods, "nodeName")),
		web.Reader.Post("/nodes/getFramedbNodes", web.Lenient(compat.GetFramedbNodes, "nodeTag")),

		web.Reader.Get("/framedb/persistent-instances", compat.ListStorage),
		web.Admin.Post("/framedb/persistent-instances", web.LenientExcept(configapi.CreateStorageFields(), compat.CreateStorage, "framedb_id")),
		web.Reader.Get("/framedb/persistent-instances/:framedb_id", compat.GetStorage),
		web.Admin.Delete("/framedb/persistent-instances/:framedb_id", compat.RemoveStorage),
		web.Admin.Post("/framedb/persistent-instances/:framedb_id/update", web.LenientExcept(configapi.UpdateStorageFields(), compat.UpdateStorage)),
		web.Reader.Get("/framedb/instances", compat.ListMemory),
		web.Admin.Post("/framedb/instances", web.LenientExcept(configapi.CreateClusterFields(), compat.CreateMemory, "framedb_id")),
		web.Reader.Get("/framedb/instances/:framedb_id", compat.GetMemory),
		web.Admin.Delete("/framedb/instances/:framedb_id", compat.RemoveMemory),
		web.Admin.Post("/framedb/instances/:framedb_id/config", compat.ConfigMemory()),
		web.Admin.Post("/framedb/instances/:framedb_id/update", compat.ConfigMemory()),
	}
	for i := range routes {
		routes[i] = configapi.Dialect(routes[i])
	}
	return routes
}

// compatRoutingRoutes is the same for its routing service.
func (s *Server) compatRoutingRoutes() []web.Route {
	compat := s.routing.Compat
	routes := []web.Route{
		web.Reader.Post("/discovery/getMaster", web.Lenient(compat.GetMaster, "framedb_id")),
		web.Reader.Post("/discovery/getSlaves", web.Lenient(compat.GetSlaves, "framedb_id")),
		web.Reader.Post("/discovery/getClusterInfo", web.Lenient(compat.Topology, "framedb_id")),
		web.Reader.Post("/discovery/getClusterMaster", web.Lenient(compat.ClusterMaster, "clusterName")),

		web.Reader.Post("/routing/getMapping", web.Lenient(compat.GetMapping, "sourceId")),
		web.Admin.Post("/routing/createMapping", web.LenientExcept(routingapi.MappingFields(), compat.CreateMapping, "sourceId", "nodeTag")),
		web.Admin.Post("/routing/removeMapping", web.Lenient(compat.RemoveMapping, "sourceId", "nodeTag")),
		web.Admin.Post("/routing/updateMapping", web.Lenient(compat.UpdateMapping, "sourceId", "nodeTag")),
		web.Reader.Post("/routing/getSourcesByInstance", web.Lenient(compat.SourcesByInstance, "framedb")),
		web.Reader.Post("/routing/getSourcesByNode", web.Lenient(compat.SourcesByNode, "nodeTag")),
		web.Admin.Post("/routing/reassignInstance", web.Lenient(compat.ReassignInstance, "nodeTag", "framedb")),
		web.Admin.Post("/routing/reassignSource", web.LenientExcept(routingapi.MappingFields(), compat.ReassignSource, "sourceId", "nodeTag", "framedb")),
		web.Admin.Post("/routing/ressignSource", web.LenientExcept(routingapi.MappingFields(), compat.ReassignSource, "sourceId", "nodeTag", "framedb")), // sic
		web.Reader.Post("/routing/getLeastAssignedInstance", web.Lenient(compat.LeastAssigned, "nodeTag")),
		web.Reader.Post("/routing/getMaxAssignedInstance", web.Lenient(compat.MaxAssigned, "nodeTag")),
		web.Admin.Post("/routing/updateMetadata", web.LenientExcept(routingapi.MappingFields(), compat.UpdateMetadata, "sourceId", "nodeTag", "metadata")),
		web.Reader.Post("/routing/getMappingMetadata", web.Lenient(compat.GetMetadata, "sourceId", "nodeTag")),

		web.Admin.Post("/backpressure/enable", web.Lenient(compat.Pressure(true), "sourceId")),
		web.Admin.Post("/backpressure/disable", web.Lenient(compat.Pressure(false), "sourceId")),
		web.Admin.Post("/backpressure/nodeEnable", web.Lenient(compat.NodePressure(true), "nodeTag")),
		web.Admin.Post("/backpressure/nodeDisable", web.Lenient(compat.NodePressure(false), "nodeTag")),
		web.Admin.Post("/backpressure/instanceEnable", web.Lenient(compat.InstancePressure(true), "framedb")),
		web.Admin.Post("/backpressure/instanceDisable", web.Lenient(compat.InstancePressure(false), "framedb")),
	}
	for i := range routes {
		routes[i] = web.Dialect(routes[i])
	}
	return routes
}

func (s *Server) v1Routes() []web.Route {
	calls := objectapi.CallRoutes{ // a local connection serves them too
		Get:     web.Reader.Get("/v1/framedbs/:framedb_id/objects/*key", s.objects.GetObject).Narrow(web.InstanceInPath).Counted(traffic.Get),
		GetMany: web.Reader.Post("/v1/framedbs/:framedb_id/get-many", web.Strict(s.objects.GetMany, "keys")).Narrow(web.InstanceInPath).Counted(traffic.GetMany),
		Put:     web.Writer.Put("/v1/framedbs/:framedb_id/objects/*key", s.objects.PutObject).Narrow(web.InstanceInPath).Counted(traffic.Put),
		Stat:    web.Reader.Head("/v1/framedbs/:framedb_id/objects/*key", s.objects.HeadObject).Narrow(web.InstanceInPath).Counted(traffic.Head),
		Delete:  web.Writer.Delete("/v1/framedbs/:framedb_id/objects/*key", s.objects.DeleteObject).Narrow(web.InstanceInPath).Counted(traffic.Delete),
	}

	return []web.Route{
		web.Reader.Get("/v1/clusters", s.control.Reads(s.config.ListClusters, wire.TableClusters)).Narrow(web.AnyScope),
		web.Admin.Post("/v1/clusters", web.Strict(s.config.CreateCluster, "name", "node_tag", "replicas", "quorum")),
		web.Reader.Get("/v1/clusters/:name", s.control.Reads(s.config.GetCluster, wire.TableClusters)),
		web.Admin.Patch("/v1/clusters/:name", web.Strict(s.config.UpdateCluster)),
		web.Admin.Delete("/v1/clusters/:name", s.config.RemoveCluster),
		web.Reader.Get("/v1/clusters/:name/topology", s.routing.Topology),
		web.Reader.Get("/v1/clusters/:name/usage", s.status.ClusterUsage),
		web.Admin.Post("/v1/clusters/:name/sync", s.config.SyncCluster).WithoutBody(),
		web.Admin.Post("/v1/clusters/:name/failover", web.Strict(s.config.FailoverCluster)),
		web.Admin.Post("/v1/clusters/:name/sweep", web.Strict(s.frames.SweepCluster)),
		web.Admin.Post("/v1/sync", web.Strict(s.config.Sync, "adopt")),

		web.Reader.Get("/v1/instances", s.control.Reads(s.routing.ListInstances, wire.TableInstances, wire.TablePersistent)).Narrow(web.AnyScope),
		web.Reader.Get("/v1/instances/:framedb_id", s.routing.GetInstance()),

		web.Reader.Get("/v1/storage", s.control.Reads(s.config.ListStorage, wire.TablePersistent)).Narrow(web.AnyScope),
		web.Admin.Post("/v1/storage", web.Strict(s.config.CreateStorage, "framedb_id", "node_tag")),
		web.Reader.Get("/v1/storage/:framedb_id", s.control.Reads(s.config.GetStorage, wire.TablePersistent)),
		web.Admin.Patch("/v1/storage/:framedb_id", web.Strict(s.config.UpdateStorage)),
		web.Admin.Post("/v1/storage/:framedb_id/move", web.Strict(s.config.MoveStorage)),
		web.Admin.Delete("/v1/storage/:framedb_id", s.config.RemoveStorage),

		web.Reader.Get("/v1/buckets", s.config.ListBuckets).Narrow(web.AnyScope),
		web.Admin.Post("/v1/buckets", web.Strict(s.config.CreateBucket, "name")),
		web.Reader.Get("/v1/buckets/:name", s.config.GetBucket),
		web.Admin.Patch("/v1/buckets/:name", web.Strict(s.config.UpdateBucket)),
		web.Admin.Delete("/v1/buckets/:name", s.config.RemoveBucket),
		web.Admin.Post("/v1/buckets/:name/adopt", web.Strict(s.config.AdoptBucket)),
		web.Admin.Post("/v1/buckets/:name/check", s.objects.CheckBucket).WithoutBody(),
		web.Reader.Post("/v1/buckets/:name/warm", s.objects.Warm).WithoutBody().Narrow(objectapi.BucketInPath),
		web.Reader.Get("/v1/buckets/:name/watch", s.objects.Watch).Narrow(objectapi.BucketInPath),
		web.Admin.Post("/v1/buckets/:name/links", web.Strict(s.config.CreateLink, "folder", "origin")),
		web.Admin.Delete("/v1/buckets/:name/links", s.config.RemoveLink),
		web.Writer.Post("/v1/buckets/:name/scan", web.Strict(s.objects.ScanLinks)),
		web.Admin.Post(control.CheckOriginPath, web.Strict(s.config.CheckOrigin, "folder", "origin")),

		web.Reader.Get("/v1/ingestions", s.control.Reads(s.ingest.ListIngestions, wire.TableIngestions)),
		web.Reader.Get("/v1/ingestions/:source", s.control.Reads(s.ingest.GetIngestion, wire.TableIngestions)),
		web.Admin.Put("/v1/ingestions/:source", web.Strict(s.ingest.PutIngestion)),
		web.Admin.Delete("/v1/ingestions/:source", s.ingest.DeleteIngestion),

		web.Reader.Get("/v1/ingest", s.ingest.IngestStatus).Narrow(web.SourcesInQuery),
		web.Writer.Post("/v1/ingest/:source", s.ingest.Ingest).Narrow(web.SourceInPath),

		web.Reader.Get("/v1/sources", s.control.Reads(s.routing.ListSources, wire.TableMappings)).Narrow(web.PrefixInQuery),
		web.Reader.Get("/v1/sources/:source", s.control.Reads(s.routing.GetSource, wire.TableMappings, wire.TableInstances)).Narrow(web.SourceInPath),
		web.Admin.Post("/v1/sources/:source/mappings", web.Quick(routingapi.PlainMapping, s.routing.CreateMapping, "node_tag")),
		web.Admin.Patch("/v1/sources/:source/mappings/:tag", web.Strict(s.routing.UpdateMapping)),
		web.Admin.Delete("/v1/sources/:source/mappings/:tag", s.routing.RemoveMapping),
		web.Reader.Get("/v1/balance", s.routing.PlanBalance),

		web.Reader.Get("/v1/frames/:source", s.frames.ListFrames).Narrow(web.SourceInPath),
		web.Reader.Get("/v1/frames/:source/picture", s.frames.Picture).Narrow(web.SourceInPath),
		web.Reader.Get("/v1/frames/:source/recent", s.frames.RecentFrames).Narrow(web.SourceInPath),
		web.Reader.Get("/v1/frames/:source/:key", s.frames.GetFrame).Narrow(web.SourceInPath),
		web.Writer.Put("/v1/frames/:source/:frame/:size", s.frames.PutFrame).Narrow(web.SourceInPath),
		web.Writer.Post("/v1/frames/:source/decr", web.Quick(wire.ReadDecrementFrames, s.frames.Decrement, "decrements")).Narrow(web.SourceInPath),
		web.Writer.Post("/v1/frames/:source/retain", web.Strict(s.frames.Retain, "uses")).Narrow(web.SourceInPath),

		web.Reader.Get("/v1/leases", s.frames.ListLeases),
		web.Writer.Post("/v1/leases/:lease", web.Strict(s.frames.TakeLease, "ttl_ms", "uses")),
		web.Writer.Post("/v1/leases/:lease/renew", web.Strict(s.frames.RenewLease, "ttl_ms")),
		web.Writer.Post("/v1/leases/:lease/put-back", web.Strict(s.frames.PutBack, "decrements")),
		web.Writer.Post("/v1/leases/:lease/release", web.Strict(s.frames.ReleaseLease)),

		web.Reader.Get("/v1/framedbs/:framedb_id/objects", s.objects.ListObjects).Narrow(web.InstanceInPath).Counted(traffic.List),
		web.Reader.Get("/v1/framedbs/:framedb_id/members", s.objects.ListMembers).Narrow(web.AnyScope),
		web.Reader.Get("/v1/framedbs/:framedb_id/tar", s.objects.GetTar).Narrow(web.InstanceInPath).Counted(traffic.GetMany),
		web.Reader.Get("/v1/framedbs/:framedb_id/connection", s.objects.Connect(calls)).Narrow(web.InstanceInPath),
		calls.GetMany,
		web.Writer.Post("/v1/framedbs/:framedb_id/put-many", s.objects.PutMany).Narrow(web.InstanceInPath).Counted(traffic.PutMany),
		web.Writer.Post("/v1/framedbs/:framedb_id/delete-many", web.Strict(s.objects.DeleteMany, "keys")).Narrow(web.InstanceInPath).Counted(traffic.Delete).DeletingMany(),
		web.Writer.Post("/v1/framedbs/:framedb_id/move-many", web.Strict(s.objects.MoveMany, "moves")).Narrow(web.InstanceInPath).Counted(traffic.Copy).DeletingMany(),
		web.Reader.Get("/v1/framedbs/:framedb_id/thumbnail", s.objects.Thumbnail).Narrow(web.InstanceInPath),
		calls.Get,
		calls.Stat,
		calls.Put,
		calls.Delete,

		web.Reader.Get("/v1/backup-targets", s.objects.ListBackupTargets),
		web.Reader.Get("/v1/framedbs/:framedb_id/backups", s.objects.ListBackups),
		web.Admin.Post("/v1/framedbs/:framedb_id/backups", web.Strict(s.objects.CreateBackup, "target")),
		web.Admin.Delete("/v1/framedbs/:framedb_id/backups/:backup", s.objects.DeleteBackup),
		web.Admin.Post("/v1/framedbs/:framedb_id/backups/:backup/restore", web.Strict(s.objects.RestoreBackup, "target")),
		web.Admin.Post("/v1/framedbs/:framedb_id/backups/:backup/verify", web.Strict(s.objects.VerifyBackup, "target")),

		web.Reader.Get("/v1/nodes", s.control.Reads(s.config.ListNodes, wire.TableNodes)),
		web.Admin.Put("/v1/nodes/:name/label", web.Strict(s.config.LabelNode, "label")),
		web.Reader.Get("/v1/nodes/:name/drain", s.config.DrainStatus),
		web.Admin.Put("/v1/nodes/:name/drain", web.Strict(s.config.DrainNode, "draining")),
		web.Admin.Delete("/v1/nodes/:name", s.config.RemoveNode),

		web.Reader.Get("/v1/raft", s.config.RaftStatus),
		web.Admin.Post("/v1/raft/transfer", web.Strict(s.config.TransferLeadership)),

		web.Admin.Get("/v1/tokens", s.config.ListTokens),
		web.Admin.Post("/v1/tokens", web.Strict(s.config.CreateToken, "name", "role")),
		web.Admin.Delete("/v1/tokens/:name", s.config.RemoveToken),
		web.Anyone.Post("/v1/tokens/:name/withdraw", s.config.WithdrawToken).OnlyForAgents(),
		web.Reader.Post("/v1/login", s.config.Login).WithoutBody().Narrow(web.AnyScope).ForConsumers(),
	}
}

func (s *Server) agentRoutes() []web.Route {
	metrics := web.Early("/metrics", s.status.MetricsPage())
	if s.cfg.IsPersonal {
		metrics.Role = web.Reader // they have the names of the user's directories and cameras
	}
	profiles := func(path string) web.Route {
		r := web.Early(path, s.status.Profile) // an agent that does not get ready is worth a profile
		r.Role = web.Admin
		return r
	}

	return []web.Route{
		web.Reader.Get("/v1/status", s.status.Status).Narrow(web.BriefOnly).ForConsumers(),
		web.Reader.Get("/v1/findings", s.status.Findings),
		web.Reader.Get(status.NodeFindingsPath, s.status.NodeFindings),
		web.Reader.Get("/v1/activity", s.status.Activity),
		web.Reader.Get("/v1/traffic", s.status.Traffic),
		web.Reader.Get(status.NodeTrafficPath, s.status.NodeTraffic),
		web.Reader.Get("/v1/inputs", s.status.Inputs),
		web.Reader.Get("/v1/newest", s.status.Newest).Narrow(web.SourcesOrAllowed),
		web.Reader.Get("/v1/session", s.status.Session).Narrow(web.AnyScope).ForConsumers(),
		web.Reader.Get("/v1/events", s.config.Events),
		web.Anyone.Get("/v1/credentials", s.config.Credentials),
		web.Anyone.Get("/v1/framedbs/:framedb_id/bodies/:body", s.bodies.GetBody).OnlyForAgents(),
		web.Anyone.Get("/v1/framedbs/:framedb_id/folder", s.bodies.GetFolder).OnlyForAgents(),
		web.Anyone.Put("/v1/framedbs/:framedb_id/bodies/:body", s.bodies.PutBody).OnlyForAgents(),
		web.Anyone.Put("/v1/framedbs/:framedb_id/bodies/:body/record", s.bodies.PutRecord).OnlyForAgents(),
		web.Anyone.Put("/v1/framedbs/:framedb_id/bodies/:body/link", s.bodies.LinkBody).OnlyForAgents(),
		web.Anyone.Post("/v1/framedbs/:framedb_id/drain", s.bodies.Drain).OnlyForAgents(),
		web.Anyone.Get("/v1/framedbs/:framedb_id/linked-file", s.bodies.GetLinkedFile).OnlyForAgents(),
		web.Anyone.Post("/v1/framedbs/:framedb_id/link-scan", s.bodies.ScanLink).OnlyForAgents(),
		web.Early("/healthz", s.status.Health),
		web.Early("/readyz", s.status.Ready),
		metrics,
		profiles("/debug/pprof"),
		profiles("/debug/pprof/*profile"),
		web.Early("/openapi.json", openapiPage()),
	}
}
