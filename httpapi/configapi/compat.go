package configapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/httpapi/web"
)

// Compat has the handlers of the first FrameDB's routes under /cluster, /replication, /nodes and /framedb.
type Compat struct {
	cfg Config
}

// Dialect is web.Dialect, and fills the envelope's fields that only the routes under /framedb have.
func Dialect(r web.Route) web.Route {
	r = web.Dialect(r)
	handle := r.Handle
	r.Handle = func(c *gin.Context) (web.Reply, error) {
		rep, err := handle(c)
		if e, isWrapped := rep.Body.(*web.Envelope); isWrapped {
			repeatResult(e)
		}
		return rep, err
	}
	return r
}

func repeatResult(e *web.Envelope) {
	switch result := e.Result.(type) {
	case []memoryInfo, []storageInfo:
		e.Data = result
	case memoryInfo:
		e.Port = result.Port
	case storageInfo:
		e.Port = result.port()
	}
}
