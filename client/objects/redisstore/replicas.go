package redisstore

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/frames/redismaster"
	"github.com/framedb/framedb/internal/replication/replicawait"
)

// waitingOf returns the default of Config.Waiting.
func waitingOf(master Master) Master {
	if cluster, ok := master.(*frames.Cluster); ok {
		return redismaster.Waiting{Client: (*redismaster.Client)(cluster)}
	}
	return master
}

// apply commits a change, waits for its replicas, and returns the script's answer.
func (b *Backend) apply(ctx context.Context, c change) (answer []string, err error) {
	if c.wait.Replicas == 0 {
		err = b.once(ctx, b.cfg.Master, c.op, func(ctx context.Context, rdb *redis.Client) (err error) {
			answer, err = c.run(ctx, c.withTimeToSend(rdb))
			return err
		})
		return answer, err
	}

	var confirmed int64
	err = b.once(ctx, b.cfg.Waiting, c.op, func(ctx context.Context, rdb *redis.Client) (err error) {
		conn := c.withTimeToSend(rdb).Conn()
		defer conn.Close()

		answer, err = c.run(ctx, conn)
		if err == nil && needsReplicas(answer) {
			confirmed, err = awaitReplicas(ctx, conn, c.wait)
		}
		return err
	})
	if err != nil || !needsReplicas(answer) {
		return answer, err
	}
	return answer, c.wait.CheckCount(confirmed)
}

// needsReplicas reports whether the key is now as the caller wants it. A delete that finds no
// object may be the retry of a delete that the replicas lack.
func needsReplicas(answer []string) bool { return answer[0] == "done" || answer[0] == "absent" }

// awaitReplicas returns how many replicas have all that the master has written so far.
func awaitReplicas(ctx context.Context, conn *redis.Conn, wait replicawait.Wait) (int64, error) {
	if err := conn.Publish(ctx, replicawait.Channel, "").Err(); err != nil {
		return 0, replicawait.Interrupted(err)
	}

	confirmed, err := conn.Wait(ctx, wait.Replicas, wait.Timeout).Result()
	if err != nil {
		return 0, replicawait.Interrupted(err)
	}
	return confirmed, nil
}
