package configapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// DrainStatus lists the sources that still use a node, and the data that only it has.
func (s *Service) DrainStatus(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.NodeName](c, "name")
	if err != nil {
		return web.Reply{}, err
	}

	v := s.cfg.Control.CurrentView(c)
	node, registered := v.Node(name)
	if !registered {
		return web.Reply{}, wire.Errorf(wire.CodeNotFound, "node %q is unknown", name)
	}

	status := s.cfg.Planner.DrainStatus(c.Request.Context(), v, name)
	s.addUnsent(c.Request, &status, v, name)
	handover := s.cfg.Planner.Handover(v, node)
	status.Drained = node.Draining && handover == "" && len(status.Pending)+len(status.Staying) == 0
	return web.OK(drainStatus{status, handover})
}

type drainStatus struct {
	wire.DrainStatus
	// Handover describes what other nodes have yet to take over, such as "a vote".
	Handover string `json:"handover,omitempty"`
}
