package ingest

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

// The limits of a queue's dead-letter list, which shares the cluster's memory with the frames.
const (
	maxDeadLetters     = 1000
	maxDeadLetterBytes = 64 << 20
	minDeadLetterBytes = 1 << 20
	deadLetterShare    = 8 // of max_memory, as a divisor
)

// deletionProblemFor is how long the deletion of a dead letter is reported.
const deletionProblemFor = time.Hour

func deadLetterList(queue string) string { return queue + ":bad" }

// deletionsKey names the hash whose field "count" counts the deleted dead letters. It expires
// deletionProblemFor after the latest one.
func deletionsKey(queue string) string { return queue + ":bad:deleted" }

// deadLetterScript adds elements to a list (KEYS[1]), and deletes the oldest ones beyond its limits.
// An element above the limit of bytes displaces no other. ARGV has the two limits, the lifetime of
// KEYS[2] and the number of elements; then the elements; then commands, as for allowOOMScript.
var deadLetterScript = redis.NewScript(`#!lua flags=allow-oom
local maxLength, maxBytes, last = tonumber(ARGV[1]), tonumber(ARGV[2]), 4 + tonumber(ARGV[4])
local deleted = 0
for i = 5, last do
  if #ARGV[i] > maxBytes then
    deleted = deleted + 1
  else
    redis.call('LPUSH', KEYS[1], ARGV[i])
  end
end

local function isTooLarge()
  local length = redis.call('LLEN', KEYS[1])
  return length > maxLength or (length > 1 and redis.call('MEMORY', 'USAGE', KEYS[1], 'SAMPLES', 0) > maxBytes)
end
while isTooLarge() do
  redis.call('LTRIM', KEYS[1], 0, -2)
  deleted = deleted + 1
end

if deleted > 0 then
  redis.call('HINCRBY', KEYS[2], 'count', deleted)
  redis.call('EXPIRE', KEYS[2], ARGV[3])
end

local at = last + 1
` + runCommands)

// finishBatch atomically adds the bad elements of a batch to the queue's dead-letter list, and runs
// the commands that take the batch off the queue. It works when Redis is full.
func finishBatch(ctx context.Context, rdb *redis.Client, queue string, bad []any, commands ...[]any) error {
	if len(bad) == 0 {
		_, err := execAllowOOM(ctx, rdb, commands...)
		return err
	}

	info, err := rdb.Info(ctx, "memory").Result()
	if err != nil {
		return err
	}

	maxBytes := int64(maxDeadLetterBytes)
	if maxMemory, _ := strconv.ParseInt(redisinfo.Field(info, "maxmemory"), 10, 64); maxMemory > 0 {
		maxBytes = min(maxBytes, max(minDeadLetterBytes, maxMemory/deadLetterShare))
	}

	args := []any{maxDeadLetters, maxBytes, int64(deletionProblemFor / time.Second), len(bad)}
	args = appendCommands(append(args, bad...), commands)
	return deadLetterScript.Run(ctx, rdb, []string{deadLetterList(queue), deletionsKey(queue)}, args...).Err()
}

// deadLetterFindings reports a queue's dead-letter list, as a problem if it has recently lost elements.
func deadLetterFindings(ctx context.Context, rdb *redis.Client, queue string) ([]wire.Finding, error) {
	list := deadLetterList(queue)
	length, err := rdb.LLen(ctx, list).Result()
	if err != nil {
		return nil, err
	}

	deleted, err := rdb.HGet(ctx, deletionsKey(queue), "count").Int()
	if err != nil && err != redis.Nil {
		return nil, err
	}
	if length == 0 && deleted == 0 {
		return nil, nil
	}

	f := wire.Finding{Notice: deleted == 0, Command: "framedb ingest status",
		What:   fmt.Sprintf("the dead-letter list %q has %s that could not be ingested", list, findings.Count(int(length), "element")),
		Remedy: "Correct the producer. Then add again what is still needed, and delete the list with a Redis client."}
	if deleted > 0 {
		f.What += fmt.Sprintf(", and has deleted %d more that did not fit", deleted)
		f.Remedy += fmt.Sprintf(" This problem ends an hour after the last deletion, or when you delete the key %q.", deletionsKey(queue))
	}
	return []wire.Finding{f}, nil
}
