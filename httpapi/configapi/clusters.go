package configapi

import (
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

func (s *Service) ListClusters(c *gin.Context) (control.ViewQuery, error) {
	scope := web.ScopeOf(c)
	isHidden := func(row *wire.Cluster) bool { return scope.Instance(wire.FrameDBID(row.Name)) != nil }

	return func(v *state.View) (any, error) {
		return web.RowsIn(s.cfg.Control.Outage(v).Clusters(slices.DeleteFunc(v.Clusters(), isHidden))), nil
	}, nil
}

func (s *Service) GetCluster(c *gin.Context) (control.ViewQuery, error) {
	name, err := web.PathName[wire.ClusterName](c, "name")
	return func(v *state.View) (any, error) {
		row, err := control.ClusterIn(v, name)
		if err != nil {
			return nil, err
		}
		return s.cfg.Control.Outage(v).Cluster(row), nil
	}, err
}

// createCluster tells "across_nodes": false from its absence.
type createCluster struct {
	wire.CreateCluster
	AcrossNodes *bool `json:"across_nodes"`
}

func (s *Service) CreateCluster(c *gin.Context, in *createCluster) (web.Reply, error) {
	request := control.NewCluster{Spec: in.ClusterSpec, Metadata: in.Metadata}
	if in.AcrossNodes != nil {
		request.Spec.AcrossNodes, request.NotAcrossNodes = *in.AcrossNodes, !*in.AcrossNodes
	}

	list, err := s.cfg.Control.CreateClusters(c, []wire.ClusterName{in.Name}, request)
	if err != nil {
		return web.Reply{}, err
	}
	return web.Created(list[0])
}

func (s *Service) UpdateCluster(c *gin.Context, in *wire.UpdateCluster) (web.Reply, error) {
	name, err := web.PathName[wire.ClusterName](c, "name")
	if err != nil {
		return web.Reply{}, err
	}
	row, err := s.cfg.Control.UpdateCluster(c, state.UpdateCluster{Name: name, UpdateCluster: *in})
	return web.Reply{Body: row}, err
}

func (s *Service) RemoveCluster(c *gin.Context) (web.Reply, error) {
	p, cancel, err := s.cfg.Control.WaitContextOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	defer cancel()
	name := wire.ClusterName(c.Param("name"))
	res, index, err := s.cfg.Control.RemoveCluster(c, name)
	if err != nil {
		return web.Reply{}, err
	}
	gone, err := s.cfg.Control.AwaitGone(p, name, index)
	if err == nil && !gone {
		err = control.Unremoved(c, "cluster", string(name))
	}
	return web.Reply{Body: res}, err
}

func (s *Service) SyncCluster(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.ClusterName](c, "name")
	if err != nil {
		return web.Reply{}, err
	}
	row, err := s.cfg.Control.SyncCluster(c, name)
	return web.Reply{Body: row}, err
}

func (s *Service) Sync(c *gin.Context, in *control.SyncBody) (web.Reply, error) {
	found, err := s.cfg.Control.Synchronize(c, in.Adopt)
	return web.Reply{Body: control.SyncResult{Clusters: web.EmptyNotNull(found)}}, err
}

// FailoverCluster answers when the cluster has its new master.
func (s *Service) FailoverCluster(c *gin.Context, in *wire.FailoverCluster) (web.Reply, error) {
	name, err := web.PathName[wire.ClusterName](c, "name")
	if err := web.FirstError(err, web.CheckOptional("to", in.To)); err != nil {
		return web.Reply{}, err
	}
	p, cancel, err := s.cfg.Control.WaitContextOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	defer cancel()
	if err := s.cfg.Control.Failover(c, p, name, in); err != nil {
		return web.Reply{}, p.Explain(err, name)
	}
	row, err := control.ClusterIn(s.cfg.Store.View(), name)
	return web.Reply{Body: row}, err
}
