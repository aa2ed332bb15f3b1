package activity

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web/traffic"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redisinfo"
	"github.com/framedb/framedb/raftstore/state"
)

// pipelined is how many commands go to Redis at once.
const pipelined = 1000

// query asks a cluster's master for its memory use, its consumer groups and each
// source's newest frame. If a source announces its frames in a Redis list, query reads that
// list. For other sources it scans the keys.
func (cache *Cache) query(ctx context.Context, v *state.View, name wire.ClusterName, last Sample) (Sample, error) {
	to, err := cache.clusters.Get(v, name)
	if err != nil {
		return Sample{}, err
	}
	next := Sample{Sources: map[wire.SourceID]Frame{}, scanned: last.scanned}
	// This call comes first because it reconnects after a restart; the plain client does not.
	if next.ends, next.groups, err = groupsOf(ctx, to); err != nil {
		return Sample{}, err
	}
	if next.Runs, err = clusterpool.Groups(to).RunEnds(ctx); err != nil {
		return Sample{}, err
	}
	rdb, err := to.Redis(ctx)
	if err != nil {
		return Sample{}, err
	}
	info, err := rdb.Info(ctx).Result()
	if err != nil {
		return Sample{}, err
	}
	next.Used, next.Limit = redisinfo.Int(info, "used_memory"), redisinfo.Int(info, "maxmemory")
	next.Traffic = trafficOf(name, info)
	var quiet []wire.SourceID
	for part := range slices.Chunk(v.MappingsTo(name), pipelined) {
		silent, err := announced(ctx, rdb, part, next.Sources)
		if err != nil {
			return Sample{}, err
		}
		quiet = append(quiet, silent...)
	}
	if len(quiet) > 0 {
		if next.scanned, err = cache.scan(ctx, rdb, last.scanned); err != nil {
			return Sample{}, err
		}
		for _, source := range quiet {
			if frame, found := next.scanned.newest[source]; found {
				frame.Sizes = maps.Clone(frame.Sizes) // measure writes it while requests read the previous result
				next.Sources[source] = frame
			}
		}
	}
	return next, measure(ctx, rdb, maps.Values(next.Sources))
}

// Newest asks a cluster's master for the last frame that a source has announced, without the lengths of
// its sizes. It caches nothing. The frame is zero if there is none, or if the cluster does not answer.
func (cache *Cache) Newest(ctx context.Context, v *state.View, name wire.ClusterName, source wire.SourceID) Frame {
	to, err := cache.clusters.Get(v, name)
	if err != nil {
		return Frame{}
	}
	rdb, err := to.Redis(ctx)
	if err != nil {
		return Frame{}
	}

	if frame, ok := parseEntry(rdb.LIndex(ctx, groupstore.WaitingKey("", source), -1).Val()); ok {
		return frame
	}
	return Frame{}
}

// Memory asks a cluster's master for the bytes that it uses and may use. It caches nothing.
func (cache *Cache) Memory(ctx context.Context, v *state.View, name wire.ClusterName) (used, limit int64, err error) {
	to, err := cache.clusters.Get(v, name)
	if err != nil {
		return 0, 0, err
	}
	rdb, err := to.Redis(ctx)
	if err != nil {
		return 0, 0, err
	}
	info, err := rdb.Info(ctx, "memory").Result()
	return redisinfo.Int(info, "used_memory"), redisinfo.Int(info, "maxmemory"), err
}

// trafficOf reads a master's INFO reply. It leaves out replication, which Redis reports since version 7.
func trafficOf(name wire.ClusterName, info string) traffic.Totals {
	return traffic.Totals{
		Cluster: name, Run: redisinfo.Field(info, "run_id"), At: time.Now(),
		Received: redisinfo.Int(info, "total_net_input_bytes") - redisinfo.Int(info, "total_net_repl_input_bytes"),
		Sent:     redisinfo.Int(info, "total_net_output_bytes") - redisinfo.Int(info, "total_net_repl_output_bytes"),
	}
}

func groupsOf(ctx context.Context, to *frames.Cluster) ([]groupstore.GroupEnd, map[wire.GroupName]groupstore.GroupState, error) {
	ends, err := clusterpool.Groups(to).Groups(ctx)
	states := map[wire.GroupName]groupstore.GroupState{}
	for _, g := range ends {
		if err == nil {
			states[g.Group], err = clusterpool.Groups(to).GroupState(ctx, g.Group)
		}
	}
	return ends, states, err
}

// announced puts the newest frame of each source into found, and returns the sources that
// have announced none.
func announced(ctx context.Context, rdb *redis.Client, mappings []*wire.Mapping, found map[wire.SourceID]Frame) (quiet []wire.SourceID, err error) {
	newest := make([]*redis.StringCmd, len(mappings))
	totals := make([]*redis.SliceCmd, len(mappings))
	_, err = rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i, m := range mappings {
			newest[i] = p.LIndex(ctx, groupstore.WaitingKey("", m.Source), -1)
			totals[i] = p.HMGet(ctx, groupstore.AnnouncedKey, "w"+string(m.Source), "a"+string(m.Source))
		}
		return nil
	})
	if err != nil && !errors.Is(err, redis.Nil) {
		return nil, err
	}
	for i, m := range mappings {
		if frame, ok := parseEntry(newest[i].Val()); ok {
			for _, field := range totals[i].Val() {
				text, _ := field.(string)
				n, _ := strconv.ParseInt(text, 10, 64)
				frame.Total += n
			}
			found[m.Source] = frame
		} else {
			quiet = append(quiet, m.Source)
		}
	}
	return quiet, nil
}

// parseEntry reads an element of a list of announced frames.
func parseEntry(entry string) (Frame, bool) {
	d, err := groupstore.ParseEntry(entry)
	sizes := map[string]int64{}
	for _, size := range d.Sizes {
		sizes[size] = 0
	}
	return Frame{Frame: d.Frame, At: d.Time, Stored: d.Mark.Announced(), Sizes: sizes, Format: d.Format, Meta: d.Meta}, err == nil
}

// measure fills in how many bytes each size has.
func measure(ctx context.Context, rdb *redis.Client, found iter.Seq[Frame]) error {
	type size struct {
		local       *redis.StringCmd // the frame's descriptor
		bytesBySize map[string]int64
		name        string
		length      *redis.IntCmd
	}
	var requested []size
	pipe := rdb.Pipeline()
	flush := func() error {
		if len(requested) == 0 {
			return nil
		}
		_, err := pipe.Exec(ctx)
		for _, a := range requested {
			if a.bytesBySize[a.name] = cmp.Or(a.length.Val(), frames.ParseDescriptor([]byte(a.local.Val())).Sizes[a.name]); a.bytesBySize[a.name] == 0 {
				delete(a.bytesBySize, a.name)
			}
		}
		requested = requested[:0]
		return err
	}
	for f := range found {
		var local *redis.StringCmd
		for name := range f.Sizes {
			if local == nil {
				local = pipe.GetRange(ctx, frames.DescriptorKey(f.Frame), 0, -1) // unlike GET, no error if it is missing
			}
			requested = append(requested, size{local, f.Sizes, name, pipe.StrLen(ctx, f.Frame.Data(name))})
		}
		if len(requested) >= pipelined {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	return flush()
}

// CompareWritten orders the frames of a source by when they were written.
func CompareWritten(a, b wire.FrameKey) int {
	if a.Prefix == b.Prefix {
		return cmp.Compare(a.Number, b.Number)
	}
	updatesA, restartsA := countersOf(a)
	updatesB, restartsB := countersOf(b)
	return cmp.Or(cmp.Compare(updatesA, updatesB), cmp.Compare(restartsA, restartsB))
}

func countersOf(k wire.FrameKey) (updates, restarts uint64) {
	_, counters, _ := strings.Cut(k.Prefix, "?")
	first, second, _ := strings.Cut(counters, "?")
	updates, _ = strconv.ParseUint(first, 10, 64)
	restarts, _ = strconv.ParseUint(second, 10, 64)
	return updates, restarts
}
