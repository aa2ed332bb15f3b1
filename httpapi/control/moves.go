package control

import (
	"context"
	"encoding/json"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// PrepareMove must be called before each proposal that moves a source. See
// Consumers.PrepareMove and placement.Planner.StopCamera.
func (s *Service) PrepareMove(c *gin.Context, source wire.SourceID, tag wire.NodeTag, to wire.ClusterName) error {
	if s.cfg.Consumers == nil {
		return nil
	}
	if _, err := web.RequestID(c); err != nil {
		return err
	}

	ctx := c.Request.Context()
	if err := s.cfg.Consumers.PrepareMove(ctx, source, tag, to); err != nil {
		return err
	}

	s.cfg.Planner.StopCamera(ctx, source, tag, to)
	return nil
}

// ClearClusters must be called before each proposal that takes all sources off a cluster. See
// placement.Planner.Clear.
func (s *Service) ClearClusters(c *gin.Context, names ...wire.ClusterName) ([]wire.Mapping, error) {
	if _, err := web.RequestID(c); err != nil {
		return nil, err
	}

	ctx := c.Request.Context()
	current := func() *state.View { return s.ViewWith(ctx, func(*state.View) bool { return false }) }
	return s.cfg.Planner.Clear(current, func(cmd state.ReassignSource) (wire.Mapping, error) { return s.reassign(ctx, cmd) }, names...)
}

func (s *Service) reassign(ctx context.Context, cmd state.ReassignSource) (m wire.Mapping, err error) {
	s.cfg.Planner.StopCamera(ctx, cmd.Source, cmd.NodeTag, cmd.Cluster)

	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()

	res, err := s.cfg.Store.Propose(ctx, "", cmd)
	if err != nil {
		return m, err
	}
	if s.cfg.Groups != nil {
		s.cfg.Groups.Committed(ctx, cmd, res.Index)
	}

	err = json.Unmarshal(res.Value, &m)
	return m, err
}
