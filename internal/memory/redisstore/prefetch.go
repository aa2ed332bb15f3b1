package redisstore

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/prefetch"
)

// prefetch reads the values of a page's small objects, unless into is nil. It reports no error, because
// the caller gets each missing object by itself.
func (b *Backend) prefetch(ctx context.Context, into *objects.Prefetched, page []objects.Info) {
	_ = prefetch.Fill(into, page, func(small []objects.Info, found func(objects.Key, []byte)) error {
		return b.read(ctx, func(ctx context.Context, rdb *redis.Client) error {
			return b.readSmallValues(ctx, rdb, small, found)
		})
	})
}

// readSmallValues asks for one byte more than was listed. So a value that has grown neither matches nor
// takes memory.
func (b *Backend) readSmallValues(ctx context.Context, rdb *redis.Client, small []objects.Info, found func(objects.Key, []byte)) error {
	values := make([]*redis.StringCmd, len(small))
	_, err := rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i, o := range small {
			values[i] = p.GetRange(ctx, b.space.valueKey(o.Key), 0, o.Size)
		}
		return nil
	})

	for i, value := range values {
		if data, err := value.Bytes(); err == nil {
			found(small[i].Key, data)
		}
	}
	return err
}
