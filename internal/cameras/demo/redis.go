package demo

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
)

// redisTTL is the lifetime of frames written through plain Redis, which have no reference
// count.
const redisTTL = 10 * time.Second

// masterOf returns a plain client for the Redis master that the source writes to.
func masterOf(ctx context.Context, db *client.FrameDB, p Part) (*redis.Client, error) {
	cluster, _, err := db.Cluster(ctx, p.Source)
	if err != nil {
		return nil, err
	}
	return cluster.Redis(ctx)
}

// channel is where new frames are published for the readers of plain Redis.
func (p Part) channel() string { return fmt.Sprintf("demo:%s:%d", p.Source, p.Run) }

func (p Part) redisKey(n uint64, size string) string {
	return fmt.Sprintf("%s:%d:%s", p.channel(), n, size)
}

// redisPutter returns a putter for plain Redis. In one transaction, it stores each size
// with SET and publishes the frame number and the size to read.
func redisPutter(ctx context.Context, db *client.FrameDB, p Part) (putter, error) {
	rdb, err := masterOf(ctx, db, p)
	return func(ctx context.Context, n uint64, sizes map[string][]byte) error {
		_, err := rdb.TxPipelined(ctx, func(tx redis.Pipeliner) error {
			for size, data := range sizes {
				tx.Set(ctx, p.redisKey(n, size), data, redisTTL)
			}
			return tx.Publish(ctx, p.channel(), fmt.Sprint(n, " ", largest(sizes))).Err()
		})
		return err
	}, err
}

// readRedis reads published frames. Each reader is notified of all frames and reads every
// second one, like a consumer in a group of two.
func readRedis(ctx context.Context, db *client.FrameDB, p Part, emit func(event) error) error {
	rdb, err := masterOf(ctx, db, p)
	if err != nil {
		return err
	}
	pubsub := rdb.Subscribe(ctx, p.channel())
	defer pubsub.Close()
	if _, err := pubsub.Receive(ctx); err != nil {
		return err
	}
	if err := emit(event{Ready: true}); err != nil {
		return err
	}
	published := pubsub.Channel(redis.WithChannelSize(10_000))
	for {
		select {
		case m := <-published:
			var n uint64
			var size string
			if _, err := fmt.Sscan(m.Payload, &n, &size); err != nil {
				return err
			}
			if n%groupSize != uint64(p.Index) {
				continue
			}
			data, err := rdb.Get(ctx, p.redisKey(n, size)).Bytes()
			if err != nil {
				return fmt.Errorf("frame %d: %w", n, err)
			}
			e := receivedEvent(n, data)
			e.Redis = true
			if err := emit(e); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
