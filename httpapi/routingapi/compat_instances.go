package routingapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// instanceInfo is one cluster and the sources that write to it; the first
// FrameDB calls a cluster an instance here.
type instanceInfo struct {
	ID      wire.ClusterName `json:"_id"`
	Sources []wire.SourceID  `json:"sources"`
	NodeTag wire.NodeTag     `json:"nodeTag"`
	Count   int              `json:"sourceCount"`
}

func instanceInfoOf(v *state.View, c *wire.Cluster) instanceInfo {
	mappings := v.MappingsTo(c.Name)
	info := instanceInfo{ID: c.Name, Sources: make([]wire.SourceID, len(mappings)), NodeTag: c.NodeTag, Count: len(mappings)}
	for i, m := range mappings {
		info.Sources[i] = m.Source
	}
	return info
}

func (s *Compat) SourcesByInstance(_ *gin.Context, in *instanceRequest) (web.Reply, error) {
	if err := web.Check("framedb", in.FrameDB); err != nil {
		return web.Reply{}, err
	}
	v := s.cfg.Store.View()
	name, err := control.ClusterOf(v, "framedb", in.FrameDB)
	if err != nil {
		return web.Reply{}, err
	}
	row, err := control.ClusterIn(v, name)
	if err != nil {
		return web.Reply{}, err
	}
	return web.OK(instanceInfoOf(v, row))
}

// nodeSources is the answer of getSourcesByNode and reassignInstance.
type nodeSources struct {
	NodeTag   wire.NodeTag                      `json:"nodeTag"`
	Instances map[wire.ClusterName]instanceInfo `json:"framedbInstances"`
}

func nodeSourcesOf(v *state.View, tag wire.NodeTag) nodeSources {
	res := nodeSources{NodeTag: tag, Instances: map[wire.ClusterName]instanceInfo{}}
	for _, c := range v.ClustersOnTag(tag) {
		res.Instances[c.Name] = instanceInfoOf(v, c)
	}
	return res
}

func (s *Compat) SourcesByNode(_ *gin.Context, in *tagRequest) (web.Reply, error) {
	if err := web.Check("nodeTag", in.NodeTag); err != nil {
		return web.Reply{}, err
	}
	return web.OK(nodeSourcesOf(s.cfg.Store.View(), in.NodeTag)) // empty for an unknown tag
}

func (s *Compat) ReassignInstance(c *gin.Context, in *reassignRequest) (web.Reply, error) {
	if err := web.FirstError(web.Check("nodeTag", in.NodeTag), web.Check("framedb", in.FrameDB)); err != nil {
		return web.Reply{}, err
	}
	name, err := control.ClusterOf(s.cfg.Store.View(), "framedb", in.FrameDB)
	if err != nil {
		return web.Reply{}, err
	}

	// The store refuses a cluster of another tag.
	if row, exists := s.cfg.Store.View().Cluster(name); exists && row.NodeTag == in.NodeTag {
		if _, err := s.cfg.Control.ClearClusters(c, name); err != nil {
			return web.Reply{}, err
		}
	}
	if _, _, err := control.Propose[wire.RemovedCluster](s.cfg.Control, c, state.ReassignInstance{NodeTag: in.NodeTag, Cluster: name}); err != nil {
		return web.Reply{}, err
	}
	return web.OK(nodeSourcesOf(s.cfg.Store.View(), in.NodeTag))
}

func (s *Compat) LeastAssigned(_ *gin.Context, in *tagRequest) (web.Reply, error) {
	return s.assigned(in.NodeTag, (*state.View).LeastLoaded)
}

func (s *Compat) MaxAssigned(_ *gin.Context, in *tagRequest) (web.Reply, error) {
	return s.assigned(in.NodeTag, (*state.View).MostLoaded)
}

func (s *Compat) assigned(tag wire.NodeTag, pick func(*state.View, wire.NodeTag) (*wire.Cluster, bool)) (web.Reply, error) {
	if err := web.Check("nodeTag", tag); err != nil {
		return web.Reply{}, err
	}
	v := s.cfg.Store.View()
	row, found := pick(v, tag)
	if !found {
		return web.Reply{}, wire.InField("nodeTag", wire.Errorf(wire.CodeNotFound, "no cluster on %q takes sources", tag))
	}
	return web.OK(instanceInfoOf(v, row))
}
