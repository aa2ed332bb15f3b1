package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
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

func onTag(wait bool) wire.RoutingCommand {
	return either(wait, wire.CommandWaitOnTag, wire.CommandGoOnOnTag)
}

func either(first bool, a, b wire.RoutingCommand) wire.RoutingCommand {
	if first {
		return a
	}
	return b
}

// seedPressure pauses or resumes a source's writers, on one node tag or on all.
func (s *Server) seedPressure(on bool) func(*gin.Context, *seedMapping) (reply, error) {
	return func(c *gin.Context, in *seedMapping) (reply, error) {
		if err := firstError(check("sourceId", in.Source), checkOptional("nodeTag", in.NodeTag)); err != nil {
			return reply{}, err
		}
		v := s.cfg.Store.View()
		mappings := v.MappingsOf(in.Source)
		if in.NodeTag != "" {
			m, err := mappingIn(v, in.Source, in.NodeTag)
			if err != nil {
				return reply{}, err
			}
			mappings = []*wire.Mapping{m}
		}
		if len(mappings) == 0 {
			return reply{}, wire.InField("sourceId", wire.Errorf(wire.CodeNotFound, "source %q is not mapped", in.Source))
		}
		command := onTag(on)
		if in.NodeTag == "" {
			command = either(on, wire.CommandWait, wire.CommandGoOn)
		}
		return s.publishPressure(c.Request.Context(), v, mappings, command, pressurePayload{NodeTag: in.NodeTag})
	}
}

// seedNodePressure pauses or resumes all sources that write to a node tag.
func (s *Server) seedNodePressure(on bool) func(*gin.Context, *seedTag) (reply, error) {
	return func(c *gin.Context, in *seedTag) (reply, error) {
		v := s.cfg.Store.View()
		if err := checkTag(v, in.NodeTag); err != nil {
			return reply{}, err
		}
		return s.publishPressure(c.Request.Context(), v, v.MappingsOnTag(in.NodeTag), onTag(on), pressurePayload{NodeTag: in.NodeTag})
	}
}

// seedInstancePressure pauses or resumes all sources that write to a cluster.
func (s *Server) seedInstancePressure(on bool) func(*gin.Context, *seedInstance) (reply, error) {
	return func(c *gin.Context, in *seedInstance) (reply, error) {
		if err := check("framedb", in.FrameDB); err != nil {
			return reply{}, err
		}
		v := s.cfg.Store.View()
		name, err := clusterOf(v, "framedb", in.FrameDB)
		if err != nil {
			return reply{}, err
		}
		row, err := clusterIn(v, name)
		if err != nil {
			return reply{}, err
		}
		return s.publishPressure(c.Request.Context(), v, v.MappingsTo(name), onTag(on), pressurePayload{row.NodeTag})
	}
}

const (
	// publishBatch limits the messages in one Redis pipeline.
	publishBatch = 1000
	// publishTimeout limits publishing to a cluster. It is short, because a cluster without a
	// master has no subscribers.
	publishTimeout = time.Second
)

// publishPressure publishes a message on each mapping's cluster, where its writers
// subscribe.
func (s *Server) publishPressure(ctx context.Context, v *state.View, mappings []*wire.Mapping, command wire.RoutingCommand, payload pressurePayload) (reply, error) {
	text, err := json.Marshal(wire.RoutingMessage{Command: command, Payload: payload})
	if err != nil {
		return reply{}, err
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
	return reply{body: pressureInfo{len(sources)}}, err
}

func (s *Server) publishTo(ctx context.Context, v *state.View, name wire.ClusterName, sources []wire.SourceID, text []byte) error {
	to, err := s.paths.to(v, name)
	var rdb *redis.Client
	if err == nil {
		rdb, err = to.Redis(ctx)
	}
	for some := range slices.Chunk(sources, publishBatch) {
		if err != nil {
			break
		}
		_, err = rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
			for _, source := range some {
				p.Publish(ctx, wire.RoutingChannel(source), text)
			}
			return nil
		})
	}
	if err != nil {
		return wire.Errorf(wire.CodeUnavailable, "the writers of cluster %s could not be notified: %v", name, err)
	}
	return nil
}
