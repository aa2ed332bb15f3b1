package framewrite

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// A decrement that names no sizes finds them in two Redis sets.
const (
	// SizesPrefix, followed by a source ID, names the set of that source's known sizes.
	SizesPrefix = "framedb:sizes:"
	// sizesTTL is the lifetime of that set after its last update.
	sizesTTL = 7 * 24 * time.Hour
	// FrameSizesPrefix, followed by a frame key, names the set of that frame's sizes.
	FrameSizesPrefix = "framedb:framesizes:"
	// frameSizesTTL is the lifetime of that set, unless a decrement removes it first.
	frameSizesTTL = 10 * time.Minute
)

// FewSizes is how many of a source's sizes a decrement tries to delete for every frame. Each
// frame of a source with more sizes gets a set of its own.
const FewSizes = 8

const (
	// recordInterval is the interval at which sizes are recorded again. A cluster loses them when
	// all its members die.
	recordInterval = 5 * time.Minute
	// maxCached bounds the sizes of all sources in a sizeCache.
	maxCached = 200_000
	// learnBatch bounds the sources of one round trip of Learn.
	learnBatch = 512
)

// sizeCache remembers which sizes this process has recorded on one cluster.
type sizeCache struct {
	mu      sync.Mutex
	sources map[wire.SourceID]*recordedSizes // guarded by mu
	entries int                              // guarded by mu
}

type recordedSizes struct {
	names map[string]bool
	since time.Time
	many  bool // the previous interval had more than FewSizes
}

// lookUp returns those of a frame's sizes that have to be recorded, and how many the source is
// known to have.
func (c *sizeCache) lookUp(source wire.SourceID, sizes []string, now time.Time) (unknown []string, known int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.sources[source]
	if r == nil {
		return sizes, 0
	}
	if now.Sub(r.since) >= recordInterval {
		c.entries -= len(r.names)
		*r = recordedSizes{names: map[string]bool{}, since: now, many: len(r.names) > FewSizes}
	}
	for _, size := range sizes {
		if !r.names[size] {
			unknown = append(unknown, size)
		}
	}
	if r.many {
		return unknown, FewSizes + 1
	}
	return unknown, len(r.names)
}

func (c *sizeCache) remember(source wire.SourceID, sizes map[string]bool, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sources == nil || c.entries+len(c.sources) >= maxCached { // the sizes will be recorded again
		c.sources, c.entries = map[wire.SourceID]*recordedSizes{}, 0
	}
	r := c.sources[source]
	if r == nil {
		r = &recordedSizes{names: map[string]bool{}, since: now}
		c.sources[source] = r
	}
	c.entries -= len(r.names)
	maps.Copy(r.names, sizes)
	c.entries += len(r.names)
}

// sizeRecords holds the sizes that one transaction records. They precede it in the pipeline, so
// that a decrement finds all data of a frame.
type sizeRecords struct {
	sources map[wire.SourceID]map[string]bool
	frames  map[wire.FrameKey][]string
}

func (r *sizeRecords) add(cache *sizeCache, frame wire.FrameKey, sizes []string) {
	if len(sizes) == 0 {
		return
	}
	source := frame.Source()
	unknown, known := cache.lookUp(source, sizes, time.Now())
	for _, size := range unknown {
		if source.Validate() != nil || framekeys.CheckSizes(size) != nil { // no decrement could name it
			continue
		}
		if r.sources == nil {
			r.sources = map[wire.SourceID]map[string]bool{}
		}
		if r.sources[source] == nil {
			r.sources[source] = map[string]bool{}
		}
		r.sources[source][size] = true
	}
	if known+len(r.sources[source]) > FewSizes {
		r.addFrame(frame, sizes...)
	}
}

func (r *sizeRecords) addFrame(frame wire.FrameKey, sizes ...string) {
	if r.frames == nil {
		r.frames = map[wire.FrameKey][]string{}
	}
	r.frames[frame] = append(r.frames[frame], sizes...)
}

// send appends the commands, and returns their number.
func (r *sizeRecords) send(cn *redismaster.Conn) int {
	for source, sizes := range r.sources {
		addToSet(cn, SizesPrefix+string(source), slices.Collect(maps.Keys(sizes)), sizesTTL)
	}
	for frame, sizes := range r.frames {
		addToSet(cn, FrameSizesPrefix+frame.String(), sizes, frameSizesTTL)
	}
	return 2 * (len(r.sources) + len(r.frames))
}

func addToSet(cn *redismaster.Conn, key string, members []string, ttl time.Duration) {
	cn.Command(append([]string{"SADD", key}, members...)...)
	cn.Command("EXPIRE", key, strconv.Itoa(int(ttl.Seconds())))
}

// confirm reads the replies to the commands. A refusal does not fail the write that follows; the
// next write tries again.
func (r *sizeRecords) confirm(cn *redismaster.Conn, commands int, cache *sizeCache) error {
	for range commands {
		if _, err := cn.Reply(0); isLost(err) {
			return err
		} else if err != nil {
			r.sources = nil
		}
	}
	for source, sizes := range r.sources {
		cache.remember(source, sizes, time.Now())
	}
	return nil
}

// Learn adds to the known sizes of each source, for frames that others have written.
//
// Errors: ErrInvalidArgument, ErrOverloaded. Some sources may have been updated.
func Learn(ctx context.Context, m *redismaster.Client, sizes map[wire.SourceID][]string) error {
	var sources []wire.SourceID
	for source, names := range sizes {
		if err := source.Validate(); err != nil {
			return wire.InField("source", err)
		}
		if err := framekeys.CheckSizes(names...); err != nil {
			return wire.InField("sizes", fmt.Errorf("source %q: %w", source, err))
		}
		if len(names) > 0 {
			sources = append(sources, source)
		}
	}
	slices.Sort(sources)
	for part := range slices.Chunk(sources, learnBatch) {
		err := m.DoTracked(ctx, true, func(cn *redismaster.Conn) error {
			for _, source := range part {
				addToSet(cn, SizesPrefix+string(source), sizes[source], sizesTTL)
			}
			_, err := cn.Replies(2 * len(part))
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// LearnFrames gives each frame of a lane a set of its sizes.
//
// Errors: ErrOverloaded.
func LearnFrames(ctx context.Context, m *redismaster.Client, lane Lane) error {
	var r sizeRecords
	for _, f := range lane.Frames {
		for _, pair := range f.Pairs {
			if frame, size, isData := wire.ParseDataKey(pair.Key); isData {
				r.addFrame(frame, size)
			}
		}
	}
	return m.DoTracked(ctx, true, func(cn *redismaster.Conn) error {
		_, err := cn.Replies(r.send(cn))
		return err
	})
}
