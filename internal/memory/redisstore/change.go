package redisstore

import (
	"context"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/memory/replicawait"
)

// maxInScript is the size of the largest value that passes through Lua, which hashes each byte and
// copies it twice.
const maxInScript = 16 << 10

// stagingKey holds a larger value. It exists only within a transaction, so all puts share it.
const stagingKey = reserved + "staging"

// change is a call of putScript or deleteScript.
type change struct {
	op     string
	script *redis.Script
	keys   []string
	args   []any
	value  []byte // the bytes of a put without parts
	wait   replicawait.Write
}

// timeout limits the change including its retries.
func (c change) timeout() time.Duration {
	if !c.wait.IsNeeded() {
		return commitTimeout
	}
	return commitTimeout + c.wait.Limit
}

// doneMargin covers a repeated commit that reaches Redis after its caller has given up.
const doneMargin = 15 * time.Second

// doneTTL returns how long Redis keeps the result of a change with this wait. It outlasts the change's timeout.
func doneTTL(wait replicawait.Write) time.Duration {
	return change{wait: wait}.timeout() + doneMargin
}

// withTimeToSend doubles the timeouts for a value of two blocks, so that it needs no faster network.
func (c change) withTimeToSend(rdb *redis.Client) *redis.Client {
	opts := rdb.Options()
	if len(c.value) <= BlockSize || min(opts.ReadTimeout, opts.WriteTimeout) <= 0 {
		return rdb
	}
	return rdb.WithTimeout(2 * max(opts.ReadTimeout, opts.WriteTimeout))
}

// run makes one attempt, and returns the script's answer.
func (c change) run(ctx context.Context, to redis.Cmdable) ([]string, error) {
	if len(c.value) > maxInScript {
		// After a refusal, the script alone can still recognize a repeated commit or a failed condition.
		answer, err := c.runStaged(ctx, to)
		if !redis.IsExecAbortError(err) && !redis.HasErrorPrefix(err, "NOSCRIPT") {
			return answer, err
		}
	}
	return c.script.Run(ctx, to, c.keys, append(slices.Clip(c.args), c.value)...).StringSlice()
}

// runStaged gives the script the value as its only part. Redis then keeps the buffer that it has read into.
func (c change) runStaged(ctx context.Context, to redis.Cmdable) ([]string, error) {
	p := to.TxPipeline()
	p.Set(ctx, stagingKey, c.value, 0)
	answer := c.script.EvalSha(ctx, p, append(slices.Clip(c.keys), stagingKey), c.args...)
	p.Del(ctx, stagingKey) // unless the script has renamed it

	if _, err := p.Exec(ctx); err != nil {
		return nil, err
	}
	return answer.StringSlice()
}
