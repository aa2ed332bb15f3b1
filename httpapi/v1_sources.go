package httpapi

import (
	"encoding/json"
	"net/http"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// defaultPage is the default of ?limit=.
const defaultPage = 1000

func (s *Server) v1ListSources(c *gin.Context) (look, error) {
	q, err := queryOf(c)
	if err != nil {
		return nil, err
	}
	limit, err := parseUint(q, "limit", defaultPage, 1, wire.MaxPage)
	if err != nil {
		return nil, err
	}
	prefix, after := q.Get("prefix"), wire.SourceID(q.Get("after"))
	return func(v *state.View) (any, error) {
		ids := v.SourcesAfter(prefix, after, int(limit))
		return rows(func(yield func(any) bool) {
			for _, id := range ids {
				if !yield(wire.Source{Source: id, Mappings: rowsOf(v.MappingsOf(id))}) {
					return
				}
			}
		}), nil
	}, nil
}

func (s *Server) v1GetSource(c *gin.Context) (look, error) {
	source, err := pathName[wire.SourceID](c, "source")
	return func(v *state.View) (any, error) {
		mappings, err := mappingsOf(v, source)
		if err != nil {
			return nil, err
		}
		res := wire.SourceRoutes{Source: source, Routes: make([]wire.Route, len(mappings))}
		for i, m := range mappings {
			res.Routes[i] = wire.Route{Mapping: *m, Members: rowsOf(v.InstancesOf(m.Cluster))}
		}
		return res, nil
	}, err
}

func mappingsOf(v *state.View, source wire.SourceID) ([]*wire.Mapping, error) {
	list := v.MappingsOf(source)
	if len(list) == 0 {
		return nil, wire.Errorf(wire.CodeNotFound, "source %q is not mapped", source)
	}
	return list, nil
}

func (s *Server) v1CreateMapping(c *gin.Context, in *wire.CreateMapping) (reply, error) {
	source, err := pathName[wire.SourceID](c, "source")
	if err := firstError(err, check("node_tag", in.NodeTag), checkOptional("cluster", in.Cluster)); err != nil {
		return reply{}, err
	}
	if err := firstError(checkMetadata(in.Metadata), s.checkGroups(in.NodeTag, in.Cluster, in.Metadata)); err != nil {
		return reply{}, err
	}
	rep, err := s.proposeMapping(c, state.CreateMapping{Source: source, NodeTag: in.NodeTag, Cluster: in.Cluster, Metadata: in.Metadata})
	rep.status = http.StatusCreated
	return rep, err
}

// checkGroups rejects consumer groups on a cluster that evicts frames. If name is empty,
// it checks the cluster that the source would be assigned.
func (s *Server) checkGroups(tag wire.NodeTag, name wire.ClusterName, metadata json.RawMessage) error {
	if !wire.HasGroups(metadata) {
		return nil
	}
	if _, err := wire.HistoryOf(metadata); err != nil {
		return err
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

// plainMapping is the fast path for decoding a wire.CreateMapping; see quick.
func plainMapping(body []byte) (in wire.CreateMapping, plain bool) {
	m, plain := wire.ReadMapping(body)
	others := m.Source != "" || m.CreateIndex != 0 || m.ModifyIndex != 0 // fields that CreateMapping does not have
	return wire.CreateMapping{NodeTag: m.NodeTag, Cluster: m.Cluster, Metadata: m.Metadata}, plain && m.NodeTag != "" && !others
}

func (s *Server) v1UpdateMapping(c *gin.Context, in *wire.UpdateMapping) (reply, error) {
	source, err1 := pathName[wire.SourceID](c, "source")
	tag, err2 := pathName[wire.NodeTag](c, "tag")
	if err := firstError(err1, err2, checkOptional("cluster", in.Cluster)); err != nil {
		return reply{}, err
	}
	var cmd state.Command
	switch {
	case in.Cluster != "" && in.Metadata != nil:
		return reply{}, wire.InField("metadata", wire.Errorf(wire.CodeInvalidArgument, "give a cluster or metadata, not both"))
	case in.Cluster != "":
		if err := s.prepareMove(c, source, tag, in.Cluster); err != nil {
			return reply{}, err
		}
		cmd = state.ReassignSource{Source: source, NodeTag: tag, Cluster: in.Cluster}
	case checkMetadata(in.Metadata) != nil:
		return reply{}, checkMetadata(in.Metadata)
	case in.Metadata != nil:
		if m, exists := s.cfg.Store.View().Mapping(source, tag); exists {
			if err := s.checkGroups(tag, m.Cluster, in.Metadata); err != nil {
				return reply{}, err
			}
		}
		cmd = state.UpdateMetadata{Source: source, NodeTag: tag, Metadata: in.Metadata}
	default:
		return reply{}, wire.InField("cluster", wire.Errorf(wire.CodeMissingField, "give a cluster to move to, or metadata"))
	}
	return s.proposeMapping(c, cmd)
}

func (s *Server) v1RemoveMapping(c *gin.Context) (reply, error) {
	source, err1 := pathName[wire.SourceID](c, "source")
	tag, err2 := pathName[wire.NodeTag](c, "tag")
	if err := firstError(err1, err2); err != nil {
		return reply{}, err
	}
	return s.proposeMapping(c, state.RemoveMapping{Source: source, NodeTag: tag})
}
