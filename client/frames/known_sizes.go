package frames

import (
	"context"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// Learn adds to the known sizes of each source, which Redis keeps for a week. A decrement
// that names no sizes deletes the known ones. Writers record their sizes, agents those in a
// mapping's metadata, and each sweep those that it finds.
//
// Errors: ErrInvalidArgument, ErrOverloaded. Some sources may have been updated.
func (c *Cluster) Learn(ctx context.Context, sizes map[wire.SourceID][]string) error {
	return framewrite.Learn(ctx, c.client(), sizes)
}

// LikelySizes returns the sizes that writers recorded for a frame, and up to 64 of the known
// sizes of its source.
func (c *Cluster) LikelySizes(ctx context.Context, frame wire.FrameKey) (sizes []string, err error) {
	err = c.client().Do(ctx, true, func(cn *redismaster.Conn) error {
		return cn.WithContext(ctx, func() error {
			cn.Command("SMEMBERS", framewrite.FrameSizesPrefix+frame.String())
			cn.Command("SRANDMEMBER", framewrite.SizesPrefix+string(frame.Source()), strconv.Itoa(framekeys.MaxSizes))
			replies, err := cn.Replies(2)
			if err == nil {
				sizes = append(redismaster.Strings(replies[0]), redismaster.Strings(replies[1])...)
			}
			return err
		})
	})
	return sizes, err
}
