package api

import (
	"errors"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/jobs"
)

// GetBacklog answers a scaler. It asks the job's coordinator, so that all agents share one count.
func (s *Service) GetBacklog(c *gin.Context) (web.Reply, error) {
	id, err := jobOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	query, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	node, err := s.jobs.Coordinator(id.Bucket)
	if err != nil {
		return web.Reply{}, err
	}

	var backlog jobs.Backlog
	if node != s.cfg.Node && !query.Has("local") {
		err := s.cfg.Forward(c.Request, node, "/v1/jobs/"+string(id.Bucket)+"/"+string(id.Name)+"/backlog", &backlog)

		isOlderAgent := errors.Is(err, wire.ErrNotFound) && wire.AsError(err).Field == ""
		if !isOlderAgent {
			return web.Reply{Body: backlog}, err
		}
	}

	backlog, err = s.jobs.Backlog(c.Request.Context(), id, scopeOf(c))
	return web.Reply{Body: backlog}, err
}
