package routingapi

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// pressurePayload is the payload of a message that pauses or resumes writers. It omits
// cluster_name, because the first FrameDB's writers invert the comparison of that field.
// The node tag is sufficient, since a source has only one cluster per tag.
type pressurePayload struct {
	NodeTag wire.NodeTag `json:"nodeTag,omitempty"`
}

// pressureInfo counts the sources whose writers were notified.
type pressureInfo struct {
	Sources int `json:"sources"`
}

func tagCommand(wait bool) wire.RoutingCommand {
	return chooseCommand(wait, wire.CommandWaitOnTag, wire.CommandGoOnOnTag)
}

func chooseCommand(first bool, a, b wire.RoutingCommand) wire.RoutingCommand {
	if first {
		return a
	}
	return b
}

// Pressure pauses or resumes a source's writers, on one node tag or on all.
func (s *Compat) Pressure(on bool) func(*gin.Context, *mappingRequest) (web.Reply, error) {
	return func(c *gin.Context, in *mappingRequest) (web.Reply, error) {
		if err := web.FirstError(web.Check("sourceId", in.Source), web.CheckOptional("nodeTag", in.NodeTag)); err != nil {
			return web.Reply{}, err
		}
		v := s.cfg.Control.ViewOfSource(c.Request.Context(), in.Source, in.NodeTag)
		mappings := v.MappingsOf(in.Source)
		if in.NodeTag != "" {
			m, err := control.MappingIn(v, in.Source, in.NodeTag)
			if err != nil {
				return web.Reply{}, err
			}
			mappings = []*wire.Mapping{m}
		}
		if len(mappings) == 0 {
			return web.Reply{}, wire.InField("sourceId", wire.Errorf(wire.CodeNotFound, "source %q is not mapped", in.Source))
		}
		command := tagCommand(on)
		if in.NodeTag == "" {
			command = chooseCommand(on, wire.CommandWait, wire.CommandGoOn)
		}
		return s.publishPressure(c.Request.Context(), v, mappings, command, pressurePayload{NodeTag: in.NodeTag})
	}
}

// NodePressure pauses or resumes all sources that write to a node tag.
func (s *Compat) NodePressure(on bool) func(*gin.Context, *tagRequest) (web.Reply, error) {
	return func(c *gin.Context, in *tagRequest) (web.Reply, error) {
		v := s.cfg.Store.View()
		if err := control.CheckTag(v, in.NodeTag); err != nil {
			return web.Reply{}, err
		}
		return s.publishPressure(c.Request.Context(), v, v.MappingsOnTag(in.NodeTag), tagCommand(on), pressurePayload{NodeTag: in.NodeTag})
	}
}

// InstancePressure pauses or resumes all sources that write to a cluster.
func (s *Compat) InstancePressure(on bool) func(*gin.Context, *instanceRequest) (web.Reply, error) {
	return func(c *gin.Context, in *instanceRequest) (web.Reply, error) {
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
		return s.publishPressure(c.Request.Context(), v, v.MappingsTo(name), tagCommand(on), pressurePayload{row.NodeTag})
	}
}

// publishTimeout limits publishing to a cluster. It is short, because a cluster without a
// master has no subscribers.
const publishTimeout = time.Second

// publishPressure publishes a message on each mapping's cluster, where its writers
// subscribe.
func (s *Compat) publishPressure(ctx context.Context, v *state.View, mappings []*wire.Mapping, command wire.RoutingCommand, payload pressurePayload) (web.Reply, error) {
	text, err := json.Marshal(wire.RoutingMessage{Command: command, Payload: payload})
	if err != nil {
		return web.Reply{}, err
	}
	sources, clusters := map[wire.SourceID]bool{}, map[wire.ClusterName][]wire.SourceID{}
	for _, m := range mappings {
		sources[m.Source] = true
		clusters[m.Cluster] = append(clusters[m.Cluster], m.Source)
	}
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	errs := make(chan error, len(clusters))
	for name, list := range clusters {
		go func() { errs <- s.publishTo(ctx, v, name, list, text) }()
	}
	for range clusters {
		err = errors.Join(err, <-errs)
	}
	return web.Reply{Body: pressureInfo{len(sources)}}, err
}

func (s *Compat) publishTo(ctx context.Context, v *state.View, name wire.ClusterName, sources []wire.SourceID, text []byte) error {
	to, err := s.cfg.Clusters.Get(v, name)
	if err == nil {
		err = activity.Publish(ctx, to, sources, text)
	}
	if err != nil {
		return wire.Errorf(wire.CodeUnavailable, "the writers of cluster %s could not be notified: %v", name, err)
	}
	return nil
}
