package routingapi

import (
	"encoding/json"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// The bodies of /routing.
type (
	sourceRequest struct {
		Source wire.SourceID `json:"sourceId"`
	}

	mappingRequest struct {
		Source   wire.SourceID   `json:"sourceId"`
		NodeTag  wire.NodeTag    `json:"nodeTag"`
		Metadata json.RawMessage `json:"metadata"`
	}

	reassignRequest struct {
		Source  wire.SourceID  `json:"sourceId"`
		NodeTag wire.NodeTag   `json:"nodeTag"`
		FrameDB wire.FrameDBID `json:"framedb"`
	}

	instanceRequest struct {
		FrameDB wire.FrameDBID `json:"framedb"`
	}

	tagRequest struct {
		NodeTag wire.NodeTag `json:"nodeTag"`
	}
)

// mappingInfo is the result of getMapping. Endpoints that change a mapping return it with
// the new state.
type mappingInfo struct {
	Source   wire.SourceID    `json:"sourceId"`
	NodeTags []wire.NodeTag   `json:"nodeTags"`
	Nodes    []wire.NodeEntry `json:"framedbNodes"`
}

// mappingInfoOf describes a source's mappings. The lists are empty for an unmapped source.
func (s *Compat) mappingInfoOf(v *state.View, source wire.SourceID) mappingInfo {
	mappings := v.MappingsOf(source)
	info := mappingInfo{
		Source:   source,
		NodeTags: make([]wire.NodeTag, len(mappings)),
		Nodes:    make([]wire.NodeEntry, len(mappings)),
	}
	for i, m := range mappings {
		info.NodeTags[i] = m.NodeTag
		cluster, _ := v.Cluster(m.Cluster)
		info.Nodes[i] = wire.NodeEntryOf(*m, web.RowsOf(v.InstancesOf(m.Cluster)), s.dnsNamespace()).Via(cluster)
	}
	return info
}

// dnsNamespace returns the Kubernetes namespace of the clusters' services, or "" outside
// Kubernetes.
func (s *Compat) dnsNamespace() string {
	if s.cfg.Driver != "kubernetes" {
		return ""
	}
	return s.cfg.Namespace
}

func (s *Compat) GetMapping(c *gin.Context, in *sourceRequest) (web.Reply, error) {
	if err := web.Check("sourceId", in.Source); err != nil {
		return web.Reply{}, err
	}
	info := s.mappingInfoOf(s.cfg.Control.ViewOfSource(c.Request.Context(), in.Source, ""), in.Source)
	if len(info.Nodes) == 0 {
		return web.Reply{}, wire.InField("sourceId", wire.Errorf(wire.CodeNotFound, "source %q is not mapped", in.Source))
	}
	return web.OK(info)
}

func (in *mappingRequest) check() error {
	return web.FirstError(web.Check("sourceId", in.Source), web.Check("nodeTag", in.NodeTag))
}

// changeMapping proposes a change and responds with the source's resulting mappings.
func (s *Compat) changeMapping(c *gin.Context, source wire.SourceID, cmd state.Command) (web.Reply, error) {
	if _, _, err := control.Propose[wire.Mapping](s.cfg.Control, c, cmd); err != nil {
		return web.Reply{}, err
	}
	return web.OK(s.mappingInfoOf(s.cfg.Store.View(), source))
}

func (s *Compat) CreateMapping(c *gin.Context, in *mappingRequest) (web.Reply, error) {
	if err := in.check(); err != nil {
		return web.Reply{}, err
	}

	v := s.cfg.Store.View()
	requested := state.CreateMapping{Source: in.Source, NodeTag: in.NodeTag, Metadata: in.Metadata}
	cluster, err := s.cfg.Planner.Choose(v, requested, placement.LeadsCamera(v, in.Source, in.NodeTag))
	if err != nil {
		return web.Reply{}, err
	}

	cmd := requested
	cmd.Cluster = cluster
	if err := s.cfg.Control.ProposeAs(c, requested, cmd); err != nil {
		return web.Reply{}, err
	}
	return web.OK(s.mappingInfoOf(s.cfg.Store.View(), in.Source))
}

func (s *Compat) RemoveMapping(c *gin.Context, in *mappingRequest) (web.Reply, error) {
	if err := in.check(); err != nil {
		return web.Reply{}, err
	}
	return s.changeMapping(c, in.Source, state.RemoveMapping{Source: in.Source, NodeTag: in.NodeTag})
}

func (s *Compat) UpdateMetadata(c *gin.Context, in *mappingRequest) (web.Reply, error) {
	if err := in.check(); err != nil {
		return web.Reply{}, err
	}
	return s.changeMapping(c, in.Source, state.UpdateMetadata{Source: in.Source, NodeTag: in.NodeTag, Metadata: in.Metadata})
}

func (s *Compat) ReassignSource(c *gin.Context, in *reassignRequest) (web.Reply, error) {
	if err := web.FirstError(web.Check("sourceId", in.Source), web.Check("nodeTag", in.NodeTag), web.Check("framedb", in.FrameDB)); err != nil {
		return web.Reply{}, err
	}
	v := s.cfg.Control.ViewOfSource(c.Request.Context(), in.Source, in.NodeTag)
	name, err := control.ClusterOf(v, "framedb", in.FrameDB)
	if err != nil {
		return web.Reply{}, err
	}
	requested := state.ReassignSource{Source: in.Source, NodeTag: in.NodeTag, Cluster: name}
	if s.cfg.Control.IsRepeated(c, requested) {
		return s.changeMapping(c, in.Source, requested)
	}

	// The first FrameDB's programs name the cluster that the source leaves.
	if m, mapped := v.Mapping(in.Source, in.NodeTag); mapped && m.Cluster == name {
		if name, err = s.cfg.Planner.Elsewhere(v, m); err != nil {
			return web.Reply{}, err
		}
		if name == "" {
			return web.OK(s.mappingInfoOf(v, in.Source))
		}
	}
	if err := s.cfg.Planner.CheckMove(v, in.Source, in.NodeTag, name); err != nil {
		return web.Reply{}, err
	}
	if err := s.cfg.Control.PrepareMove(c, in.Source, in.NodeTag, name); err != nil {
		return web.Reply{}, err
	}

	cmd := requested
	cmd.Cluster = name
	if err := s.cfg.Control.ProposeAs(c, requested, cmd); err != nil {
		return web.Reply{}, err
	}
	return web.OK(s.mappingInfoOf(s.cfg.Store.View(), in.Source))
}

// UpdateMapping asks Sentinel for the current master of a mapping's cluster, updates
// the stored state, and responds with an address of that master.
func (s *Compat) UpdateMapping(c *gin.Context, in *mappingRequest) (web.Reply, error) {
	if err := in.check(); err != nil {
		return web.Reply{}, err
	}
	ctx, v := c.Request.Context(), s.cfg.Control.ViewOfSource(c.Request.Context(), in.Source, in.NodeTag)
	m, err := control.MappingIn(v, in.Source, in.NodeTag)
	if err != nil {
		return web.Reply{}, err
	}
	now, err := s.cfg.Control.Topology(ctx, v, m.Cluster)
	if err != nil {
		return web.Reply{}, err
	}
	if err := s.cfg.Control.SynchronizeCluster(c, m.Cluster); err != nil {
		return web.Reply{}, err
	}
	v = s.cfg.Store.View()
	cluster, _ := v.Cluster(m.Cluster)
	info := s.mappingInfoOf(v, in.Source)
	for i := range info.Nodes {
		if e := &info.Nodes[i]; e.Cluster == m.Cluster {
			e.MasterIP, e.RedisPort = now.Master.Host, now.Master.Port
			*e = e.Via(cluster)
		}
	}
	return web.OK(info)
}

func (s *Compat) GetMetadata(c *gin.Context, in *mappingRequest) (web.Reply, error) {
	if err := in.check(); err != nil {
		return web.Reply{}, err
	}
	m, err := control.MappingIn(s.cfg.Control.ViewOfSource(c.Request.Context(), in.Source, in.NodeTag), in.Source, in.NodeTag)
	if err != nil {
		return web.Reply{}, err
	}
	if len(m.Metadata) == 0 {
		return web.OK(wire.NeverSet)
	}
	return web.OK(m.Metadata)
}

// MappingFields returns the fields of /v1 that the routes which create or change a mapping must not ignore.
func MappingFields() web.Refused {
	return web.FieldsOf[wire.CreateMapping]("/v1/sources/SOURCE/mappings")
}
