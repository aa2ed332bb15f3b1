package frameapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// Counters records the results of decrement batches per cluster and transport ("http" or
// "socket").
type Counters interface {
	Decremented(cluster wire.ClusterName, by string, results []wire.Decremented)
	// Forget drops the series of a removed cluster.
	Forget(cluster wire.ClusterName, by ...string)
}

type noCounters struct{}

func (noCounters) Decremented(wire.ClusterName, string, []wire.Decremented) {}

func (noCounters) Forget(wire.ClusterName, ...string) {}

// decremented records a batch. A failed batch has no results.
func (s *Service) decremented(c *gin.Context, at *frames.Cluster, results []wire.Decremented) {
	by := "http"
	if web.OnSocket(c.Request) {
		by = "socket"
	}
	if len(results) > 0 {
		s.cfg.Counters.Decremented(at.Name(), by, results)
	}
}
