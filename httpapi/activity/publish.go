package activity

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// Publish sends a message to the writers of each source, on its routing channel.
func Publish(ctx context.Context, to *frames.Cluster, sources []wire.SourceID, message []byte) error {
	rdb, err := to.Redis(ctx)
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(sources, pipelined) {
		_, err := rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
			for _, source := range batch {
				p.Publish(ctx, wire.RoutingChannel(source), message)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
