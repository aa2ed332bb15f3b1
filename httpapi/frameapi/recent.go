package frameapi

import (
	"context"
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/httpapi/web"
)

// recentFrames is the answer of GET /v1/frames/{source}/recent.
type recentFrames struct {
	// Frames is a page of the source's frames in memory, newest first.
	Frames []activity.RecentFrame `json:"frames"`
	// Total is the number of the source's frames in memory.
	Total int64 `json:"total"`
}

// RecentFrames lists the frames of a source from the newest one back.
func (s *Service) RecentFrames(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	limit, err1 := web.ParseUint(q, "limit", frameList, 1, web.DefaultPage)
	skip, err2 := web.ParseUint(q, "skip", 0, 0, 1<<31)
	if err := web.FirstError(err1, err2); err != nil {
		return web.Reply{}, err
	}
	to, err := s.destinationOf(c, wire.NodeTag(q.Get("node_tag")))
	if err != nil {
		return web.Reply{}, err
	}
	ctx := c.Request.Context()
	list, total, err := activity.RecentAnnounced(ctx, to.Cluster, to.source, int64(skip), int64(limit))
	if err == nil && total == 0 {
		return s.recentKeys(ctx, to, int(skip), int(limit))
	}
	return web.Reply{Body: recentFrames{Frames: list, Total: total}}, err
}

// recentKeys scans all keys, for sources that do not announce their frames.
func (s *Service) recentKeys(ctx context.Context, to destination, skip, limit int) (web.Reply, error) {
	reserved, err := s.cfg.Listings.Take(1)
	if err != nil {
		return web.Reply{}, err
	}
	defer reserved.Release()
	var all []wire.FrameInfo
	for cursor := ""; ; {
		page, next, err := to.List(ctx, to.source, cursor, wire.MaxPage)
		if err != nil {
			return web.Reply{}, err
		}
		all = append(all, page...)
		if cursor = next; next == "" {
			break
		}
	}
	slices.SortFunc(all, func(a, b wire.FrameInfo) int {
		first, _ := wire.ParseFrame(a.Frame)
		second, _ := wire.ParseFrame(b.Frame)
		return activity.CompareWritten(second, first)
	})
	answer := recentFrames{Frames: []activity.RecentFrame{}, Total: int64(len(all))}
	for _, f := range all[min(skip, len(all)):min(skip+limit, len(all))] {
		answer.Frames = append(answer.Frames, activity.RecentFrame{FrameInfo: f})
	}
	return web.OK(answer)
}
