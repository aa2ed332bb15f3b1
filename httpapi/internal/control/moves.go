package control

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// PrepareMove must be called before each proposal that moves a source. See
// Consumers.PrepareMove.
func (s *Service) PrepareMove(c *gin.Context, source wire.SourceID, tag wire.NodeTag, to wire.ClusterName) error {
	if s.cfg.Consumers == nil {
		return nil
	}
	return s.cfg.Consumers.PrepareMove(c.Request.Context(), source, tag, to)
}
