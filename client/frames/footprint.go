package frames

import (
	"context"

	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// Footprint returns the bytes that Get would allocate for key: the length of its value,
// rounded up to a power of two. It returns 0 if the key is missing or is not a string. The
// call is cheap, so use it before Get to limit memory. The value can be replaced in
// between, so also check the length that Get returns.
func (c *Cluster) Footprint(ctx context.Context, key string) (int64, error) {
	var length int64
	err := c.client().Do(ctx, true, func(cn *redismaster.Conn) error {
		end := cn.Within(ctx, redismaster.StallTimeout)
		reply, err := cn.Do("STRLEN", key)
		if !end() {
			cn.Broken = true
			if err == nil {
				err = ctx.Err()
			}
		}
		if resp.CodeOf(err) == "WRONGTYPE" {
			err = nil
		}
		length, _ = reply.(int64)
		return err
	})
	if err != nil || length == 0 {
		return 0, err
	}
	return buffers.Size(length), nil
}
