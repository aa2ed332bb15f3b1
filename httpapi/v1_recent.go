package httpapi

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// recentFrames is the answer of GET /v1/frames/{source}/recent.
type recentFrames struct {
	// Frames is a page of the source's frames in memory, newest first.
	Frames []recentFrame `json:"frames"`
	// Total is the number of the source's frames in memory.
	Total int64 `json:"total"`
}

type recentFrame struct {
	wire.FrameInfo
	// At is the capture time. It is absent if the writer does not announce its frames.
	At     *time.Time `json:"at,omitempty"`
	Format string     `json:"format,omitempty"`
}

// v1RecentFrames lists the frames of a source from the newest one back.
func (s *Server) v1RecentFrames(c *gin.Context) (reply, error) {
	q, err := queryOf(c)
	if err != nil {
		return reply{}, err
	}
	limit, err1 := parseUint(q, "limit", frameList, 1, defaultPage)
	skip, err2 := parseUint(q, "skip", 0, 0, 1<<31)
	if err := firstError(err1, err2); err != nil {
		return reply{}, err
	}
	to, err := s.destinationOf(c, wire.NodeTag(q.Get("node_tag")))
	if err != nil {
		return reply{}, err
	}
	ctx := c.Request.Context()
	rdb, err := to.Redis(ctx)
	if err != nil {
		return reply{}, err
	}
	list, total, err := longestList(ctx, rdb, to.source)
	if err != nil {
		return reply{}, err
	}
	if total == 0 {
		return s.recentKeys(ctx, to, int(skip), int(limit))
	}
	entries, err := rdb.LRange(ctx, list, -int64(skip+limit), -int64(skip)-1).Result()
	if err != nil {
		return reply{}, err
	}
	slices.Reverse(entries)
	frames, err := describeEntries(ctx, rdb, entries)
	return reply{body: recentFrames{Frames: frames, Total: total}}, err
}

// longestList returns the key and length of the source's longest list of waiting frames.
// Each group gets every frame, so the longest list also contains the frames that wait for
// the other groups.
func longestList(ctx context.Context, rdb *redis.Client, source wire.SourceID) (list string, length int64, err error) {
	groups, err := rdb.HKeys(ctx, frames.GroupsKey(source)).Result()
	if err != nil {
		return "", 0, err
	}
	for _, group := range append(groups, "") {
		name := frames.WaitingKey(wire.GroupName(group), source)
		n, err := rdb.LLen(ctx, name).Result()
		if err != nil {
			return "", 0, err
		}
		if n > length {
			list, length = name, n
		}
	}
	return list, length, nil
}

// describeEntries looks up each entry's reference count and the length of each of its
// sizes. It omits frames that have been deleted.
func describeEntries(ctx context.Context, rdb *redis.Client, entries []string) ([]recentFrame, error) {
	found := []newestFrame{}
	var counts []*redis.StringCmd
	_, err := rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		for _, entry := range entries {
			if f, ok := parseEntry(entry); ok {
				found = append(found, f)
				counts = append(counts, p.Get(ctx, f.frame.Count()))
			}
		}
		return nil
	})
	if err != nil && err != redis.Nil {
		return nil, err
	}
	if err := measure(ctx, rdb, slices.Values(found)); err != nil {
		return nil, err
	}
	frames := []recentFrame{}
	for i, f := range found {
		if len(f.sizes) == 0 {
			continue
		}
		count, err := strconv.ParseInt(counts[i].Val(), 10, 64)
		if err != nil {
			count = -1
		}
		frames = append(frames, recentFrame{FrameInfo: wire.FrameInfo{Frame: f.frame.String(), Count: count, Sizes: f.sizes}, At: &f.at, Format: f.format})
	}
	return frames, nil
}

// recentKeys scans all keys, for sources that do not announce their frames.
func (s *Server) recentKeys(ctx context.Context, to destination, skip, limit int) (reply, error) {
	hold, err := s.listings.take(1)
	if err != nil {
		return reply{}, err
	}
	defer hold.release()
	var all []wire.FrameInfo
	for cursor := ""; ; {
		page, next, err := to.List(ctx, to.source, cursor, wire.MaxPage)
		if err != nil {
			return reply{}, err
		}
		all = append(all, page...)
		if cursor = next; next == "" {
			break
		}
	}
	slices.SortFunc(all, func(a, b wire.FrameInfo) int {
		one, _ := wire.ParseFrame(a.Frame)
		other, _ := wire.ParseFrame(b.Frame)
		return compareWritten(other, one)
	})
	answer := recentFrames{Frames: []recentFrame{}, Total: int64(len(all))}
	for _, f := range all[min(skip, len(all)):min(skip+limit, len(all))] {
		answer.Frames = append(answer.Frames, recentFrame{FrameInfo: f})
	}
	return ok(answer)
}

// metadataSizes returns the "sizes" in a mapping's metadata.
func metadataSizes(metadata json.RawMessage) []string {
	var m struct {
		Sizes []string `json:"sizes"`
	}
	json.Unmarshal(metadata, &m) // metadata in another format has no sizes
	return m.Sizes
}
