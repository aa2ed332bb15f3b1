package configapi

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
)

// The bodies of the first FrameDB's /cluster and /replication endpoints.
type (
	clusterRequest struct {
		Cluster wire.ClusterName `json:"clusterName"`
	}

	specRequest struct {
		NodeTag       wire.NodeTag `json:"nodeTag"`
		Replicas      int          `json:"replicas"`
		EnableMetrics bool         `json:"enableMetrics"`
		Quorum        int          `json:"quorum"`
		Backup        bool         `json:"backup"`
	}

	createClusterRequest struct {
		clusterRequest
		specRequest
	}

	createClustersRequest struct {
		Prefix string `json:"clusterPrefix"`
		Start  int    `json:"startIndex"`
		Count  int    `json:"nClusters"`
		specRequest
	}

	clusterListRequest struct {
		Clusters []wire.ClusterName `json:"clusterList"`
	}

	replicationRequest struct {
		Cluster  wire.ClusterName `json:"clusterId"`
		Replicas int              `json:"replicas"`
	}

	synchronizeRequest struct {
		Synchronize bool `json:"synchronize"`
	}
)

// SpecFields appends the required fields of a specRequest to more.
func SpecFields(more ...string) []string {
	return append(more, "nodeTag", "replicas", "enableMetrics", "quorum")
}

func (in *specRequest) spec() wire.ClusterSpec {
	return wire.ClusterSpec{NodeTag: in.NodeTag, Replicas: in.Replicas, Quorum: in.Quorum, EnableMetrics: in.EnableMetrics, Backup: in.Backup}
}

func (s *Compat) CreateCluster(c *gin.Context, in *createClusterRequest) (web.Reply, error) {
	list, err := s.cfg.Control.CreateClusters(c, []wire.ClusterName{in.Cluster}, control.NewCluster{Spec: in.spec()})
	if err != nil {
		return web.Reply{}, err
	}
	return web.OK(s.infoOf(c.Request.Context(), &list[0]))
}

func (s *Compat) CreateClusters(c *gin.Context, in *createClustersRequest) (web.Reply, error) {
	names, err := in.names()
	if err != nil {
		return web.Reply{}, err
	}
	list, err := s.createMissing(c, names, in.spec())
	if err != nil {
		return web.Reply{}, web.Respell(err, map[string]string{"name": "clusterPrefix"})
	}
	infos := make([]clusterInfo, len(list))
	for i := range list {
		infos[i] = s.infoOf(c.Request.Context(), &list[i])
	}
	return web.OK(infos)
}

// createMissing creates the clusters that do not exist yet. If all of them exist, it
// returns the store's error for a duplicate name.
func (s *Compat) createMissing(c *gin.Context, names []wire.ClusterName, spec wire.ClusterSpec) ([]wire.Cluster, error) {
	v := s.cfg.Store.View()
	var list []wire.Cluster
	missing := slices.DeleteFunc(slices.Clone(names), func(name wire.ClusterName) bool {
		row, exists := v.Cluster(name)
		if exists {
			list = append(list, *row)
		}
		return exists
	})
	if len(missing) == 0 {
		missing, list = names, nil
	}
	created, err := s.cfg.Control.CreateClusters(c, missing, control.NewCluster{Spec: spec})
	list = append(list, created...)
	slices.SortFunc(list, func(a, b wire.Cluster) int { return slices.Index(names, a.Name) - slices.Index(names, b.Name) })
	return list, err
}

// maxStartIndex keeps startIndex + i from overflowing.
const maxStartIndex = 1_000_000_000

// names returns the cluster names, which have the form <clusterPrefix>-<startIndex + i>.
func (in *createClustersRequest) names() ([]wire.ClusterName, error) {
	switch {
	case in.Count < 1 || in.Count > wire.MaxClustersPerCall:
		return nil, wire.InField("nClusters", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to %d", in.Count, wire.MaxClustersPerCall))
	case in.Replicas > 0 && in.Replicas <= wire.MaxReplicas && in.Count*in.Replicas > wire.MaxMembersPerCall:
		return nil, wire.InField("nClusters", wire.Errorf(wire.CodeInvalidArgument, "%d clusters of %d replicas are %d members: at most %d are allowed in one call", in.Count, in.Replicas, in.Count*in.Replicas, wire.MaxMembersPerCall))
	case in.Start < 0 || in.Start > maxStartIndex:
		return nil, wire.InField("startIndex", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 0 to %d", in.Start, maxStartIndex))
	case in.Prefix == "":
		return nil, wire.InField("clusterPrefix", wire.Errorf(wire.CodeInvalidArgument, "is empty: give a prefix for the cluster names"))
	}
	names := make([]wire.ClusterName, in.Count)
	for i := range names {
		names[i] = wire.ClusterName(fmt.Sprintf("%s-%d", in.Prefix, in.Start+i))
		if err := web.Check("clusterPrefix", names[i]); err != nil {
			return nil, err
		}
	}
	return names, nil
}

// stateRemoved is the state reported after a completed removal.
const stateRemoved = "removed"

// removedInfo is the answer of RemoveCluster: what became of the cluster and
// where its sources went.
type removedInfo struct {
	ID    wire.ClusterName `json:"_id"`
	State string           `json:"state"` // "removed", or "removing" when the wait ended first
	wire.RemovedCluster
}

func (s *Compat) RemoveCluster(c *gin.Context, in *clusterRequest) (web.Reply, error) {
	p, cancel, err := s.cfg.Control.WaitContextOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	defer cancel()
	moved, index, err := s.cfg.Control.RemoveCluster(c, in.Cluster)
	if err != nil {
		return web.Reply{}, err
	}
	res := removedInfo{ID: in.Cluster, State: string(wire.PhaseRemoving), RemovedCluster: moved}
	gone, err := s.cfg.Control.AwaitGone(p, in.Cluster, index)
	if gone {
		res.State = stateRemoved
	}
	return web.Reply{Body: res}, err
}

// removedList is the answer of removeClusters.
type removedList struct {
	Removed int                `json:"nClustersRemoved"`
	Failed  []wire.ClusterName `json:"failedRemovals"`
	// Errors maps each failed name to its error.
	Errors map[wire.ClusterName]*wire.Error `json:"errors"`
}

func (s *Compat) RemoveClusters(c *gin.Context, in *clusterListRequest) (web.Reply, error) {
	if len(in.Clusters) > wire.MaxClustersPerCall {
		return web.Reply{}, wire.InField("clusterList", wire.Errorf(wire.CodeInvalidArgument, "%d names: at most %d are allowed", len(in.Clusters), wire.MaxClustersPerCall))
	}
	p, cancel, err := s.cfg.Control.WaitContextOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	defer cancel()
	if _, err := web.RequestID(c); err != nil {
		return web.Reply{}, err
	}
	res := removedList{Failed: []wire.ClusterName{}, Errors: map[wire.ClusterName]*wire.Error{}}
	removing := map[wire.ClusterName]uint64{}
	for _, name := range in.Clusters {
		if _, isDuplicate := removing[name]; isDuplicate || slices.Contains(res.Failed, name) {
			continue
		}
		if _, index, err := s.cfg.Control.RemoveCluster(c, name); err != nil {
			res.Failed = append(res.Failed, name)
			res.Errors[name] = web.InDialect(err)
		} else {
			removing[name] = index
		}
	}
	for name, index := range removing {
		if _, err := s.cfg.Control.AwaitGone(p, name, index); err != nil {
			return web.Reply{}, err
		}
	}
	res.Removed = len(removing)
	return web.OK(res)
}

// replicationInfo is the answer of createReplication.
type replicationInfo struct {
	clusterInfo
	Changed bool   `json:"changed"`
	Message string `json:"message"`
}

func (s *Compat) CreateReplication(c *gin.Context, in *replicationRequest) (web.Reply, error) {
	if err := web.Check("clusterId", in.Cluster); err != nil {
		return web.Reply{}, err
	}
	before, err := control.ClusterIn(s.cfg.Store.View(), in.Cluster)
	if err != nil {
		return web.Reply{}, err
	}
	row, err := s.cfg.Control.ScaleCluster(c, in.Cluster, in.Replicas)
	if err != nil {
		return web.Reply{}, scaleError(err, in.Replicas, before.Quorum)
	}
	res := replicationInfo{clusterInfo: s.infoOf(c.Request.Context(), &row), Changed: before.Replicas != in.Replicas}
	res.Message = fmt.Sprintf("cluster %s has %d replicas already: nothing to do", in.Cluster, in.Replicas)
	if res.Changed {
		res.Message = fmt.Sprintf("cluster %s goes from %d to %d replicas", in.Cluster, before.Replicas, in.Replicas)
	}
	return web.OK(res)
}

// scaleError attributes a quorum error to replicas, the field that the client sent. The
// store sees only that quorum and replicas conflict.
func scaleError(err error, replicas, quorum int) error {
	e := wire.AsError(err)
	if e.Code != wire.CodeInvalidArgument || e.Field != "quorum" {
		return err
	}
	return wire.InField("replicas", wire.Errorf(wire.CodeInvalidArgument, "%d would be fewer than the quorum, which is %d", replicas, quorum))
}

func (s *Compat) Synchronize(c *gin.Context, in *synchronizeRequest) (web.Reply, error) {
	found, err := s.cfg.Control.Synchronize(c, in.Synchronize)
	return web.Reply{Body: web.EmptyNotNull(found)}, err
}

func (s *Compat) SynchronizeCluster(c *gin.Context, in *clusterRequest) (web.Reply, error) {
	if err := web.Check("clusterName", in.Cluster); err != nil {
		return web.Reply{}, err
	}
	row, err := s.cfg.Control.SyncCluster(c, in.Cluster)
	if errors.Is(err, wire.ErrNotFound) {
		return web.OK(struct{}{}) // the first FrameDB's answer to a name that it does not know
	}
	if err != nil {
		return web.Reply{}, err
	}
	return web.OK(s.infoOf(c.Request.Context(), row))
}

func (s *Compat) ClusterInfo(c *gin.Context, in *clusterRequest) (web.Reply, error) {
	if err := web.Check("clusterName", in.Cluster); err != nil {
		return web.Reply{}, err
	}
	row, err := control.ClusterIn(s.cfg.Store.View(), in.Cluster)
	if err != nil {
		return web.Reply{}, err
	}
	return web.OK(s.infoOf(c.Request.Context(), row))
}
