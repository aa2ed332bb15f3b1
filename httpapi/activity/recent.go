package activity

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// RecentFrame is a frame in memory.
type RecentFrame struct {
	wire.FrameInfo
	// At is the capture time. It is absent if the writer does not announce its frames.
	At     *time.Time      `json:"at,omitempty"`
	Format string          `json:"format,omitempty"`
	Meta   json.RawMessage `json:"meta,omitempty"`
}

// LastAnnounced returns the newest frame that a source has announced, if there is one.
func LastAnnounced(ctx context.Context, to *frames.Cluster, source wire.SourceID) (newest Frame, found bool, err error) {
	rdb, err := to.Redis(ctx)
	if err != nil {
		return Frame{}, false, err
	}
	entry, err := rdb.LIndex(ctx, groupstore.WaitingKey("", source), -1).Result()
	if err != nil && !errors.Is(err, redis.Nil) {
		return Frame{}, false, err
	}
	newest, found = parseEntry(entry)
	return newest, found, nil
}

// MeasureFrame returns a frame with those of the given sizes that are in memory.
func MeasureFrame(ctx context.Context, to *frames.Cluster, key wire.FrameKey, sizes []string) (Frame, error) {
	rdb, err := to.Redis(ctx)
	if err != nil {
		return Frame{}, err
	}
	found := Frame{Frame: key, Sizes: map[string]int64{}}
	for _, size := range sizes {
		found.Sizes[size] = 0
	}
	return found, measure(ctx, rdb, slices.Values([]Frame{found}))
}

// RecentAnnounced returns a page of a source's announced frames, newest first, and the
// number of all of them.
func RecentAnnounced(ctx context.Context, to *frames.Cluster, source wire.SourceID, skip, limit int64) (page []RecentFrame, total int64, err error) {
	rdb, err := to.Redis(ctx)
	if err != nil {
		return nil, 0, err
	}
	list, total, err := longestList(ctx, rdb, source)
	if err != nil || total == 0 {
		return nil, 0, err
	}
	entries, err := rdb.LRange(ctx, list, -(skip + limit), -skip-1).Result()
	if err != nil {
		return nil, 0, err
	}
	slices.Reverse(entries)
	page, err = describeEntries(ctx, rdb, entries)
	return page, total, err
}

// longestList returns the key and length of the source's longest list of waiting frames.
// Each group gets every frame, so the longest list also contains the frames that wait for
// the other groups.
func longestList(ctx context.Context, rdb *redis.Client, source wire.SourceID) (list string, length int64, err error) {
	groups, err := rdb.HKeys(ctx, groupstore.GroupsKey(source)).Result()
	if err != nil {
		return "", 0, err
	}
	for _, group := range append(groups, "") {
		name := groupstore.WaitingKey(wire.GroupName(group), source)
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
func describeEntries(ctx context.Context, rdb *redis.Client, entries []string) ([]RecentFrame, error) {
	found := []Frame{}
	var counts []*redis.StringCmd
	_, err := rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		for _, entry := range entries {
			if f, ok := parseEntry(entry); ok {
				found = append(found, f)
				counts = append(counts, p.Get(ctx, f.Frame.Count()))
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
	frames := []RecentFrame{}
	for i, f := range found {
		if len(f.Sizes) == 0 {
			continue
		}
		count, err := strconv.ParseInt(counts[i].Val(), 10, 64)
		if err != nil {
			count = -1
		}
		frames = append(frames, RecentFrame{FrameInfo: wire.FrameInfo{Frame: f.Frame.String(), Count: count, Sizes: f.Sizes}, At: &f.At, Format: f.Format, Meta: f.Meta})
	}
	return frames, nil
}
