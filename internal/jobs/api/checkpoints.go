package api

import (
	"context"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

func hasCheckpointDir(c *gin.Context) (bool, error) {
	return web.ParseFlag(c.Request.URL.Query(), "checkpoint_dir")
}

// checkCheckpoints lets only a caller with the job's checkpoint directory delete results that are kept there.
func (s *Service) checkCheckpoints(ctx context.Context, c *gin.Context, id jobs.ID) error {
	if hasDir, err := hasCheckpointDir(c); hasDir || err != nil {
		return err
	}
	return s.jobs.CheckNoCheckpoints(ctx, id)
}

// answers streams a job's inputs with their results, as Results does.
func (s *Service) answers(c *gin.Context) (web.Reply, error) {
	scans, err := web.ParseFlag(c.Request.URL.Query(), "scan")
	if err != nil {
		return web.Reply{}, err
	}
	chosen, err := selectionOf(c.Request.URL.Query())
	if err != nil {
		return web.Reply{}, err
	}
	query := jobs.AnswersQuery{Key: c.Query("key"), Of: c.Query("of"), Scan: scans}

	return scanJob(s, c, func(ctx context.Context, id jobs.ID, scope jobs.Scope) (any, error) {
		return nil, s.sendItems(c, func(send func(*jobwire.Message) error) error {
			if keys := c.QueryArray("among"); len(keys) > 0 {
				return s.jobs.SelectAmong(ctx, id, scope, chosen, keys, send)
			}
			return s.jobs.Answers(ctx, id, scope, query, send)
		})
	})
}
