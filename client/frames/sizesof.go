package frames

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// sizesPrefix begins the key of the set of sizes that a source's frames may
	// have: "framedb:sizes:<source>". A count that comes to zero takes the data
	// of all of them along when its decrement names none.
	sizesPrefix = "framedb:sizes:"
	// sizesLast is how long the set outlives the last that was learned of it.
	sizesLast = 7 * 24 * time.Hour
	// frameSizesPrefix begins the key of the set of sizes that one frame has.
	frameSizesPrefix = "framedb:framesizes:"
	// frameSizesLast is when that set expires, unless a decrement removes it first.
	frameSizesLast = 10 * time.Minute
)

// FewSizes is how many sizes of a source a decrement tries for every frame. Writers
// of a source with more sizes should call LearnFrames.
const FewSizes = 8

// learnAtOnce is how many sources' sizes go in one round trip.
const learnAtOnce = 512

// Learn has the master know that frames of each source may have these sizes, for
// a week: for decrements that name none. Who writes frames learns from
// the mapping's metadata, the sweep from the frames that there are; so frames
// of a writer that tells nobody are known after the first sweep that saw them.
//
// Errors: as for any call, and ErrInvalidArgument, ErrOverloaded. A part of the
// sources may be known then.
func (c *Cluster) Learn(ctx context.Context, sizes map[wire.SourceID][]string) error {
	var sources []wire.SourceID
	for source, of := range sizes {
		if err := source.Validate(); err != nil {
			return wire.InField("source", err)
		}
		if err := CheckSizes(of...); err != nil {
			return wire.InField("sizes", fmt.Errorf("source %q: %w", source, err))
		}
		if len(of) > 0 {
			sources = append(sources, source)
		}
	}
	slices.Sort(sources)
	for part := range slices.Chunk(sources, learnAtOnce) {
		if err := c.learn(ctx, part, sizes); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) learn(ctx context.Context, sources []wire.SourceID, sizes map[wire.SourceID][]string) error {
	last := strconv.Itoa(int(sizesLast.Seconds()))
	return c.counted(ctx, true, func(cn *conn) error {
		for _, source := range sources {
			key := sizesPrefix + string(source)
			cn.Command(append([]string{"SADD", key}, sizes[source]...)...)
			cn.Command("EXPIRE", key, last)
		}
		_, err := cn.replies(2 * len(sources))
		return err
	})
}

// LearnFrames records the sizes of each frame of a lane for ten minutes, so that a
// decrement that names no sizes need not search for them.
//
// Errors: as for any call, and ErrOverloaded.
func (c *Cluster) LearnFrames(ctx context.Context, lane Lane) error {
	last := strconv.Itoa(int(frameSizesLast.Seconds()))
	return c.counted(ctx, true, func(cn *conn) error {
		commands := 0
		for _, f := range lane.Frames {
			for _, pair := range f.Pairs {
				if frame, size, isData := wire.ParseDataKey(pair.Key); isData {
					cn.Command("SADD", frameSizesPrefix+frame.String(), size)
					cn.Command("EXPIRE", frameSizesPrefix+frame.String(), last)
					commands += 2
				}
			}
		}
		_, err := cn.replies(commands)
		return err
	})
}

// replies sends what was appended and reads n replies; the first error reply is
// the error.
func (cn *conn) replies(n int) ([]any, error) {
	if err := cn.Flush(); err != nil {
		return nil, err
	}
	all := make([]any, n)
	var failed error
	for i := range all {
		reply, err := cn.Reply(maxReply)
		if err != nil && !isReply(err) {
			return nil, err
		}
		if err != nil && failed == nil {
			failed = err
		}
		all[i] = reply
	}
	return all, failed
}
