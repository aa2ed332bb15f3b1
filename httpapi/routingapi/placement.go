package routingapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// withCluster chooses the cluster of a new mapping that names none.
func (s *Service) withCluster(c *gin.Context, cmd state.CreateMapping) (state.CreateMapping, error) {
	if cmd.Cluster != "" {
		return cmd, s.cfg.Control.CheckCurrent(c, func(v *state.View) error {
			if _, mapped := v.Mapping(cmd.Source, cmd.NodeTag); mapped {
				return nil // the store answers, as below
			}
			return placement.CheckTag(v, cmd.NodeTag, cmd.Cluster)
		})
	}

	v := s.cfg.Store.View()
	if cmd.Placed {
		v = s.cfg.Control.CurrentView(c)
	}
	if _, mapped := v.Mapping(cmd.Source, cmd.NodeTag); mapped {
		return cmd, nil // the store refuses it, or repeats its answer to a retry
	}

	if cmd.Placed && len(v.ClustersOnTag(cmd.NodeTag)) == 0 {
		return cmd, wire.InField("node_tag", wire.Errorf(wire.CodeNoCluster,
			"no cluster on %q can take the source: check the tag with framedb node list, or create one there first", cmd.NodeTag))
	}

	var err error
	cmd.Cluster, err = s.cfg.Planner.Choose(v, cmd, placement.LeadsCamera(v, cmd.Source, cmd.NodeTag))
	return cmd, err
}

// PlanBalance lists the moves of framedb source balance.
func (s *Service) PlanBalance(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	tag := wire.NodeTag(q.Get("node_tag"))
	if err := web.CheckOptional("node_tag", tag); err != nil {
		return web.Reply{}, err
	}

	complete, err := web.ParseFlag(q, "complete")
	if err != nil {
		return web.Reply{}, err
	}

	plan, err := s.cfg.Planner.Balance(c.Request.Context(), s.cfg.Control.CurrentView(c), tag)
	if err == nil && complete {
		err = plan.CheckComplete()
	}
	return web.Reply{Body: plan.Moves}, err
}
