package web

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/internal/lib/caller"
)

// NoteCaller is middleware for a personal agent, which programs reach through its socket and browsers through its port.
func NoteCaller(c *gin.Context) {
	id := caller.Viewer
	if OnSocket(c.Request) {
		id = caller.ID(c.GetHeader(caller.Header))
	}

	if id != "" {
		c.Request = c.Request.WithContext(caller.With(c.Request.Context(), id))
	}
}
