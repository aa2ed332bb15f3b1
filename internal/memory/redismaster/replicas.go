package redismaster

import (
	"context"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/memory/replicawait"
)

// Waiting has further connections of a Client, so that waits for replicas delay no other call. They
// change to a new master together with the Client's, so a read sees the write before it.
type Waiting struct{ Client *Client }

// Redis is like [Client.Redis].
func (w Waiting) Redis(ctx context.Context) (*redis.Client, error) {
	return w.Client.goRedis(ctx, forReplicaWaits)
}

var _ replicawait.Cluster = (*Client)(nil)

// JoinedMembers implements replicawait.Cluster.
func (c *Client) JoinedMembers() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return replicawait.JoinedMembers(c.members)
}

// RecheckMembers implements replicawait.Cluster.
func (c *Client) RecheckMembers() {
	if follower, follows := c.cfg.Directory.(Follower); follows {
		follower.Missed() // a removed cluster ends the wait by closing its connection
	}
}

// AwaitReplicas is [replicawait.Write.Await] for a write on cn.
func (cn *Conn) AwaitReplicas(ctx context.Context, wait replicawait.Write) error {
	return wait.Await(writer{ctx, cn})
}

// writer is the replicawait.Master of one call.
type writer struct {
	ctx context.Context
	cn  *Conn
}

func (w writer) Wait(replicas int, timeout time.Duration) (int64, error) {
	reply, err := w.do("WAIT", strconv.Itoa(replicas), Milliseconds(timeout))
	confirmed, _ := reply.(int64)
	return confirmed, err
}

func (w writer) Replication() (string, error) {
	reply, err := w.do("INFO", "replication")
	info, _ := reply.(string)
	return info, err
}

func (w writer) do(command ...string) (reply any, err error) {
	err = w.cn.WithContext(w.ctx, func() (err error) {
		w.cn.Command(command...)
		if err = w.cn.Flush(); err == nil {
			reply, err = w.cn.Reply(MaxReply)
		}
		return err
	})
	return reply, err
}

// DoReplicated is like DoTracked, but each attempt that succeeds also waits for replicas. If the
// master changes meanwhile, op counts as unanswered. See replicawait.IsUnconfirmed for a further error.
func (c *Client) DoReplicated(ctx context.Context, repeatable bool, wait replicawait.Wait, op func(*Conn) error) error {
	if wait.Replicas <= 0 {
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
