package routingapi

import (
	"encoding/json"
	"net/http"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

func (s *Service) ListSources(c *gin.Context) (control.ViewQuery, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return nil, err
	}
	limit, err := web.ParseUint(q, "limit", web.DefaultPage, 1, wire.MaxPage)
	if err != nil {
		return nil, err
	}
	prefix, after := q.Get("prefix"), wire.SourceID(q.Get("after"))
	return func(v *state.View) (any, error) {
		ids := v.SourcesAfter(prefix, after, int(limit))
		return web.Rows(func(yield func(any) bool) {
			for _, id := range ids {
				if !yield(wire.Source{Source: id, Mappings: web.RowsOf(v.MappingsOf(id))}) {
					return
				}
			}
		}), nil
	}, nil
}

func (s *Service) GetSource(c *gin.Context) (control.ViewQuery, error) {
	source, err := web.PathName[wire.SourceID](c, "source")
	if err == nil {
		s.cfg.Control.ViewOfSource(c.Request.Context(), source, "")
	}
	return func(v *state.View) (any, error) {
		mappings, err := control.MappingsOf(v, source)
		if err != nil {
			return nil, err
		}
		res := wire.SourceRoutes{Source: source, Routes: make([]wire.Route, len(mappings))}
		for i, m := range mappings {
			res.Routes[i] = wire.Route{Mapping: *m, Members: web.RowsOf(v.InstancesOf(m.Cluster))}
		}
		return res, nil
	}, err
}

func (s *Service) CreateMapping(c *gin.Context, in *wire.CreateMapping) (web.Reply, error) {
	source, err := web.PathName[wire.SourceID](c, "source")
	if err := web.FirstError(err, web.Check("node_tag", in.NodeTag), web.CheckOptional("cluster", in.Cluster)); err != nil {
		return web.Reply{}, err
	}
	if err := checkMetadata(in.Metadata); err != nil {
		return web.Reply{}, err
	}

	requested := state.CreateMapping{Source: source, NodeTag: in.NodeTag, Cluster: in.Cluster, Metadata: in.Metadata, Placed: in.Placed}
	cmd, err := s.withCluster(c, requested)
	if err != nil {
		return web.Reply{}, err
	}
	if err := s.checkGroups(cmd.NodeTag, cmd.Cluster, cmd.Metadata); err != nil {
		return web.Reply{}, err
	}

	rep, err := s.cfg.Control.ProposeMappingAs(c, requested, cmd)
	rep.Status = http.StatusCreated
	return rep, err
}

// checkGroups rejects consumer groups on a cluster that evicts frames. If name is empty,
// it checks the cluster that the source would be assigned.
func (s *Service) checkGroups(tag wire.NodeTag, name wire.ClusterName, text json.RawMessage) error {
	if f := metadata.Parse(text); !f.Groups || f.HistoryErr != nil {
		return f.HistoryErr
	}
	view := s.cfg.Store.View()
	cluster, exists := view.Cluster(name)
	if name == "" {
		cluster, exists = view.LeastLoaded(tag)
	}
	if !exists {
		return nil // the store will report the missing cluster
	}
	if err := cluster.CheckGroups(); err != nil {
		return wire.InField("metadata", err)
	}
	return nil
}

// PlainMapping is the fast path for decoding a wire.CreateMapping; see web.Quick.
func PlainMapping(body []byte) (in wire.CreateMapping, plain bool) {
	m, plain := wire.ReadMapping(body)
	others := m.Source != "" || m.CreateIndex != 0 || m.ModifyIndex != 0 || m.Stage != nil || m.RestartIndex != 0 // fields that CreateMapping does not have
	return wire.CreateMapping{NodeTag: m.NodeTag, Cluster: m.Cluster, Metadata: m.Metadata, Placed: m.Placed}, plain && m.NodeTag != "" && !others
}

func (s *Service) UpdateMapping(c *gin.Context, in *wire.UpdateMapping) (web.Reply, error) {
	source, err1 := web.PathName[wire.SourceID](c, "source")
	tag, err2 := web.PathName[wire.NodeTag](c, "tag")
	if err := web.FirstError(err1, err2, web.CheckOptional("cluster", in.Cluster)); err != nil {
		return web.Reply{}, err
	}
	v := s.cfg.Control.ViewOfSource(c.Request.Context(), source, tag)
	var cmd state.Command
	switch {
	case in.Placed != nil && (in.Cluster != "" || in.Metadata != nil):
		return web.Reply{}, wire.InField("placed", wire.Errorf(wire.CodeInvalidArgument, "change it in a request of its own, without a cluster or metadata"))
	case in.Placed != nil:
		cmd = state.SetPlaced{Source: source, NodeTag: tag, Placed: *in.Placed}
	case in.Cluster != "" && in.Metadata != nil:
		return web.Reply{}, wire.InField("metadata", wire.Errorf(wire.CodeInvalidArgument, "give a cluster or metadata, not both"))
	case in.Cluster != "":
		if err := s.cfg.Control.CheckCurrent(c, func(v *state.View) error { return s.cfg.Planner.CheckMove(v, source, tag, in.Cluster) }); err != nil {
			return web.Reply{}, err
		}
		if err := s.cfg.Control.PrepareMove(c, source, tag, in.Cluster); err != nil {
			return web.Reply{}, err
		}
		cmd = state.ReassignSource{Source: source, NodeTag: tag, Cluster: in.Cluster}
	case checkMetadata(in.Metadata) != nil:
		return web.Reply{}, checkMetadata(in.Metadata)
	case in.Metadata != nil:
		if m, exists := v.Mapping(source, tag); exists {
			if err := s.checkGroups(tag, m.Cluster, in.Metadata); err != nil {
				return web.Reply{}, err
			}
		}
		cmd = state.UpdateMetadata{Source: source, NodeTag: tag, Metadata: in.Metadata}
	default:
		return web.Reply{}, wire.InField("cluster", wire.Errorf(wire.CodeMissingField, "give a cluster to move to, metadata, or placed"))
	}
	return s.cfg.Control.ProposeMapping(c, cmd)
}

func (s *Service) RemoveMapping(c *gin.Context) (web.Reply, error) {
	source, err1 := web.PathName[wire.SourceID](c, "source")
	tag, err2 := web.PathName[wire.NodeTag](c, "tag")
	if err := web.FirstError(err1, err2); err != nil {
		return web.Reply{}, err
	}
	return s.cfg.Control.ProposeMapping(c, state.RemoveMapping{Source: source, NodeTag: tag})
}

// checkMetadata rejects metadata that lists more sizes than a decrement request can hold.
// Existing mappings may exceed that limit.
func checkMetadata(text json.RawMessage) error {
	if f := metadata.Parse(text); len(f.Sizes) == wire.MaxIngestSizes {
		return f.SizesErr
	}
	return nil // other unusable values are findings, because applications own the format
}
