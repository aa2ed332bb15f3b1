package frames

import (
	"cmp"
	"context"

	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// GetWithFormat is like [Cluster.Get] for one key, and also returns the format that
// PutFrame recorded. The format is empty for pictures with a header, for bgr24, and if the
// writer named none. It is "unknown" unless its name has 1 to 8 lower-case letters and
// digits.
func (c *Cluster) GetWithFormat(ctx context.Context, key string) (*Batch, string, error) {
	b := &Batch{Frames: make([]Frame, 1), held: make([]*buffers.Buffer, 1), pool: &c.cached().buffers}
	var expiry int64
	err := c.client().Do(ctx, true, func(cn *redismaster.Conn) (err error) {
		end := cn.Within(ctx, redismaster.StallTimeout)
		expiry, err = b.readWithExpiry(ctx, cn, key)
		if !end() || err != nil {
			cn.Broken = true
		}
		return err
	})
	if err != nil {
		return nil, "", err
	}
	return b, framewrite.FormatOfExpiry(expiry), nil
}

// readWithExpiry sends both commands in one write, so Redis runs nothing between them. A
// full Redis would refuse a transaction.
func (b *Batch) readWithExpiry(ctx context.Context, cn *redismaster.Conn, key string) (int64, error) {
	cn.Command("PEXPIRETIME", key)
	cn.Command("MGET", key)
	if err := cn.Flush(); err != nil {
		return 0, err
	}
	reply, err := cn.Reply(0)
	if err != nil {
		return 0, err
	}
	if n, err := cn.Array(); err != nil || n != 1 {
		return 0, cmp.Or(err, resp.ErrProtocol)
	}
	size, err := cn.Bulk()
	if err != nil {
		return 0, err
	}
	expiry, _ := reply.(int64)
	return expiry, b.readOne(ctx, cn, key, size)
}
