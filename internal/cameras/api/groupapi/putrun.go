package groupapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// PutRun starts, paces and ends a run.
func (s *Service) PutRun(c *gin.Context, in *wire.UpdateRun) (web.Reply, error) {
	source, err1 := web.PathName[wire.SourceID](c, "source")
	q, err2 := web.QueryOf(c)
	wait, err3 := web.ParseWait(q, 0)
	if err := web.FirstError(err1, err2, err3, in.Validate()); err != nil {
		return web.Reply{}, err
	}

	run, err := s.runs.Update(c.Request.Context(), source, in, wait)
	return web.Reply{Body: run}, err
}
