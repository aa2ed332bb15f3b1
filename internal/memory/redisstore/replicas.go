package redisstore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

// waitingOf returns the default of Config.Waiting.
func waitingOf(master Master) Master {
	if cluster, ok := master.(*frames.Cluster); ok {
		return redismaster.Waiting{Client: (*redismaster.Client)(cluster)}
	}
	return master
}

// replicaWait returns the wait of a write. Only a frames.Cluster knows its members.
func (b *Backend) replicaWait(replicas int, timeout time.Duration, bytes int64) replicawait.Write {
	wish := replicawait.For(replicas, timeout)
	if cluster, ok := b.cfg.Master.(*frames.Cluster); ok {
		return wish.OfWrite((*redismaster.Client)(cluster), bytes)
	}
	return wish.OfWrite(nil, bytes)
}

// apply commits a change, waits for its replicas, and returns the script's answer.
func (b *Backend) apply(ctx context.Context, c change) (answer []string, err error) {
	if !c.wait.IsNeeded() {
		err = b.once(ctx, b.cfg.Master, c, func(ctx context.Context, rdb *redis.Client) (err error) {
			answer, err = c.run(ctx, c.withTimeToSend(rdb))
			return err
		})
		return answer, err
	}

	var unconfirmed error // says more than an unknown outcome of an earlier attempt would
	err = b.once(ctx, b.cfg.Waiting, c, func(ctx context.Context, rdb *redis.Client) (err error) {
		conn := c.withTimeToSend(rdb).Conn()
		defer conn.Close()

		answer, err = c.runReplicated(ctx, conn)
		if replicawait.IsUnconfirmed(err) {
			unconfirmed, err = err, nil
		}
		return err
	})
	return answer, cmp.Or(err, unconfirmed)
}

// runReplicated is like run, and waits for the replicas. A small change needs only one round trip for both.
func (c change) runReplicated(ctx context.Context, conn *redis.Conn) (answer []string, err error) {
	replicas, timeout := c.wait.FirstStep()
	p := conn.Pipeline()

	var result *redis.Cmd
	if replicas > 0 && len(c.value) <= maxInScript {
		result = c.script.EvalSha(ctx, p, c.keys, append(slices.Clip(c.args), c.value)...)
	} else if answer, err = c.run(ctx, conn); err != nil || !needsReplicas(answer) {
		return answer, err
	}

	published := p.Publish(ctx, replicawait.Channel, "")
	confirmed := redis.NewIntCmd(ctx, "WAIT", replicas, timeout.Milliseconds())
	if replicas > 0 {
		p.Process(ctx, confirmed)
	}
	p.Exec(ctx) // each command has its own error

	if result != nil {
		if answer, err = result.StringSlice(); redis.HasErrorPrefix(err, "NOSCRIPT") {
			return c.loadAndRunReplicated(ctx, conn)
		}
		if err != nil || !needsReplicas(answer) {
			return answer, err
		}
	}

	if err := cmp.Or(published.Err(), confirmed.Err()); err != nil {
		return answer, replicawait.Interrupted(err)
	}
	if replicas > 0 && confirmed.Val() >= int64(replicas) {
		return answer, nil
	}
	return answer, c.wait.Await(writer{ctx, conn})
}

func (c change) loadAndRunReplicated(ctx context.Context, conn *redis.Conn) ([]string, error) {
	if err := c.script.Load(ctx, conn).Err(); err != nil {
		return nil, err
	}
	return c.runReplicated(ctx, conn)
}

// needsReplicas reports whether the key is now as the caller wants it. A delete that finds no
// object may be the retry of a delete that the replicas lack.
func needsReplicas(answer []string) bool { return answer[0] == "done" || answer[0] == "absent" }

// writer is the replicawait.Master of one attempt.
type writer struct {
	ctx  context.Context
	conn *redis.Conn
}

func (w writer) Wait(replicas int, timeout time.Duration) (int64, error) {
	return w.conn.Wait(w.ctx, replicas, timeout).Result()
}

func (w writer) Replication() (string, error) { return w.conn.Info(w.ctx, "replication").Result() }
