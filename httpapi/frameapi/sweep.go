package frameapi

import (
	"context"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/retry"
)

// maxSweeps limits the concurrent sweeps that clients request.
const maxSweeps = 2

// SweepCluster runs a sweep on demand, in addition to the owner's periodic ones. A dry
// run scans once. A real sweep waits for the grace period and scans again.
func (s *Service) SweepCluster(c *gin.Context, in *wire.SweepCluster) (web.Reply, error) {
	to, err := s.cfg.Control.RunningCluster("name", wire.ClusterName(c.Param("name")))
	if err != nil {
		return web.Reply{}, err
	}
	reserved, err := s.sweeps.Take(1)
	if err != nil {
		return web.Reply{}, err
	}
	defer reserved.Release()
	ctx, cancel := context.WithCancel(c.Request.Context())
	defer cancel()
	defer context.AfterFunc(s.cfg.Stopping, cancel)()
	sweeper := frames.NewSweeper(to, frames.SweepConfig{DryRun: in.DryRun})
	swept, err := sweeper.Round(ctx, nil)
	if err == nil && !in.DryRun && len(swept.Suspects) > 0 {
		if !retry.Sleep(ctx, frames.DefaultGrace+time.Millisecond) {
			return web.Reply{}, ctx.Err()
		}
		swept, err = sweeper.Round(ctx, nil)
	}
	return web.Reply{Body: wire.Swept{
		Keys: swept.Keys, Suspects: byKind(swept.Suspects), Found: byKind(swept.Found), Unlinked: swept.Unlinked, More: swept.More,
	}}, err
}

func byKind(found map[frames.Leftover]int64) map[string]int64 {
	all := make(map[string]int64, len(found))
	for kind, n := range found {
		all[string(kind)] = n
	}
	return all
}
