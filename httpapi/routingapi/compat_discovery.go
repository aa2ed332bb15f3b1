package routingapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
)

// frameDBRequest is the request body of the /discovery routes, except getClusterMaster, which
// takes a clusterRequest.
type frameDBRequest struct {
	ID wire.FrameDBID `json:"framedb_id"`
}

type clusterRequest struct {
	Cluster wire.ClusterName `json:"clusterName"`
}

type (
	masterInfo struct {
		Host string `json:"masterHost"`
		Port int    `json:"masterPort"`
	}

	slaveInfo struct {
		Host string `json:"slaveHost"`
		Port int    `json:"slavePort"`
	}

	topologyInfo struct {
		ClusterInfo struct {
			Master     masterInfo  `json:"master"`
			Slaves     []slaveInfo `json:"slaves"`
			MasterName string      `json:"masterName"`
		} `json:"clusterInfo"`
	}
)

// discover asks Sentinel about the cluster that a FrameDB ID belongs to.
func (s *Compat) discover(c *gin.Context, id wire.FrameDBID) (wire.Topology, error) {
	if err := web.Check("framedb_id", id); err != nil {
		return wire.Topology{}, err
	}
	v := s.cfg.Store.View()
	name, err := control.ClusterOf(v, "framedb_id", id)
	if err != nil {
		return wire.Topology{}, err
	}
	return s.cfg.Control.Topology(c.Request.Context(), v, name)
}

func (s *Compat) GetMaster(c *gin.Context, in *frameDBRequest) (web.Reply, error) {
	t, err := s.discover(c, in.ID)
	return web.Reply{Body: masterInfo(t.Master)}, err
}

func (s *Compat) GetSlaves(c *gin.Context, in *frameDBRequest) (web.Reply, error) {
	t, err := s.discover(c, in.ID)
	return web.Reply{Body: slavesOf(t)}, err
}

func slavesOf(t wire.Topology) []slaveInfo {
	list := make([]slaveInfo, len(t.Replicas))
	for i, r := range t.Replicas {
		list[i] = slaveInfo(r)
	}
	return list
}

func (s *Compat) Topology(c *gin.Context, in *frameDBRequest) (web.Reply, error) {
	t, err := s.discover(c, in.ID)
	var info topologyInfo
	info.ClusterInfo.Master = masterInfo(t.Master)
	info.ClusterInfo.Slaves = slavesOf(t)
	info.ClusterInfo.MasterName = wire.MasterName
	return web.Reply{Body: info}, err
}

func (s *Compat) ClusterMaster(c *gin.Context, in *clusterRequest) (web.Reply, error) {
	if err := web.Check("clusterName", in.Cluster); err != nil {
		return web.Reply{}, err
	}
	v := s.cfg.Store.View()
	if _, err := control.ClusterIn(v, in.Cluster); err != nil {
		return web.Reply{}, err
	}
	t, err := s.cfg.Control.Topology(c.Request.Context(), v, in.Cluster)
	return web.Reply{Body: masterInfo(t.Master)}, err
}
