package redismaster

import (
	"context"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/replication/replicawait"
)

// Waiting has further connections of a Client, so that waits for replicas delay no other call. They
// change to a new master together with the Client's, so a read sees the write before it.
type Waiting struct{ Client *Client }

// Redis is like [Client.Redis].
func (w Waiting) Redis(ctx context.Context) (*redis.Client, error) {
	return w.Client.goRedis(ctx, forReplicaWaits)
}

// DoReplicated is like DoTracked, but each attempt that succeeds also waits for replicas. If the
// master changes meanwhile, op counts as unanswered. See replicawait.IsUnconfirmed for a further error.
func (c *Client) DoReplicated(ctx context.Context, repeatable bool, wait replicawait.Wait, op func(*Conn) error) error {
	if wait.Replicas == 0 {
		return c.DoTracked(ctx, repeatable, op)
	}

	var confirmed int64
	err := c.doTracked(ctx, repeatable, StallTimeout+wait.Timeout, func(cn *Conn) error {
		if err := op(cn); err != nil {
			return err
		}

		cn.Command("PUBLISH", replicawait.Channel, "")
		cn.Command("WAIT", strconv.Itoa(wait.Replicas), Milliseconds(wait.Timeout))
		replies, err := cn.Replies(2)
		if err != nil {
			return replicawait.Interrupted(err)
		}

		confirmed, _ = replies[1].(int64)
		return nil
	})
	if err != nil {
		return err
	}
	return wait.CheckCount(confirmed)
}
