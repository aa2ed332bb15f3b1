package frames

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// PoisonKey is the dead-letter list. It holds the latest 10,000 rejected entries, or fewer to
// stay within 4 MiB. Each is a JSON object with the fields from, entry (its first 64 KiB),
// size (its whole length in bytes), reason and at (Unix milliseconds).
const PoisonKey = "framedb:poison"

// Queue is a list or stream of decrement batches, in the same Redis as the counts.
type Queue struct {
	// DB is the Redis database number. It must be 0 for a stream.
	DB  int
	Key string
	// Group is the consumer group of a stream. It is empty for a list.
	Group string
}

// Entry is one element of a [Queue].
type Entry struct {
	id  string // the stream ID, or the whole list element
	raw string // the text for the dead-letter list

	// Token deduplicates a batch that was enqueued twice within ten minutes. A single entry is
	// applied once even without a token.
	Token wire.RequestID
	Batch []wire.Decrement
	// Err is set if the entry is invalid.
	Err error
}

const (
	// reclaimAfter is how long a stream entry may be pending before it is read again.
	reclaimAfter = 10 * time.Second
	// consumer is the stream consumer name. All agents share it, so that removed agents leave
	// no consumers behind.
	consumer = "framedb"
	// makeGroup is a script that creates a stream's consumer group. It must work when Redis is
	// out of memory, because the queue itself may have used up the memory.
	makeGroup = "#!lua flags=allow-oom\nreturn redis.call('XGROUP', 'CREATE', ARGV[1], ARGV[2], '0')"
)

// Waiting returns up to limit entries without removing them. Pass each to Settle or
// SetAside. For a stream, it returns new entries and those pending for at least 10 s.
//
// Errors: ErrInvalidArgument (wrong key type or unknown database), ErrOutcomeUnknown.
func (c *Cluster) Waiting(ctx context.Context, q Queue, limit int) ([]Entry, error) {
	if q.Group != "" {
		return c.waitingInStream(ctx, q, limit)
	}
	reply, err := c.run(ctx, fnWaiting, true, nil, []string{strconv.Itoa(q.DB), q.Key, strconv.Itoa(limit)})
	if err != nil {
		return nil, err
	}
	list, _ := reply.([]any)
	entries := make([]Entry, 0, len(list))
	for i := len(list) - 1; i >= 0; i-- {
		raw, _ := list[i].(string)
		e := Entry{id: raw, raw: raw}
		e.Token, e.Batch, e.Err = ParseBatch(raw)
		entries = append(entries, e)
	}
	return entries, nil
}

func (c *Cluster) waitingInStream(ctx context.Context, q Queue, limit int) ([]Entry, error) {
	var entries []Entry
	err := c.client().DoTracked(ctx, true, func(cn *redismaster.Conn) error {
		entries = nil
		exists, err := cn.Do("EXISTS", q.Key)
		if err != nil || exists == int64(0) {
			return err
		}
		n := strconv.Itoa(limit)
		cn.Command("XAUTOCLAIM", q.Key, q.Group, consumer, redismaster.Milliseconds(reclaimAfter), "0", "COUNT", n)
		cn.Command("XREADGROUP", "GROUP", q.Group, consumer, "COUNT", n, "STREAMS", q.Key, ">")
		replies, err := cn.Replies(2)
		if resp.CodeOf(err) == "NOGROUP" {
			_, err = cn.Do("EVAL", makeGroup, "0", q.Key, q.Group)
			if resp.CodeOf(err) == "BUSYGROUP" { // another agent was faster
				err = nil
			}
			return err // the next call reads the entries
		}
		if err != nil {
			return err
		}
		if claimed, _ := replies[0].([]any); len(claimed) > 1 {
			entries = streamEntries(entries, claimed[1])
		}
		if streams, _ := replies[1].([]any); len(streams) > 0 {
			if stream, _ := streams[0].([]any); len(stream) == 2 {
				entries = streamEntries(entries, stream[1])
			}
		}
		return nil
	})
	return entries, err
}

// streamEntries parses and appends the entries of an XREADGROUP reply. Each has a "batch"
// field and an optional "token" field.
func streamEntries(entries []Entry, reply any) []Entry {
	list, _ := reply.([]any)
	for _, item := range list {
		pair, _ := item.([]any)
		if len(pair) != 2 {
			continue
		}
		e := Entry{}
		e.id, _ = pair[0].(string)
		fields, _ := pair[1].([]any)
		var batch, token string
		for i := 0; i+1 < len(fields); i += 2 {
			name, _ := fields[i].(string)
			value, _ := fields[i+1].(string)
			e.raw += name + " " + value + "\n"
			switch name {
			case "batch":
				batch = value
			case "token":
				token = value
			}
		}
		e.raw = strings.TrimSuffix(e.raw, "\n")
		e.Token, e.Batch, e.Err = ParseBatch(batch)
		if token != "" && e.Err == nil {
			e.Token = wire.RequestID(token)
			e.Err = checkDecrements("decrements", e.Token, nil)
		}
		entries = append(entries, e)
	}
	return entries
}

// Settled is the result of [Cluster.Settle].
type Settled struct {
	// Done is false if the entry was already applied, by another agent or by an attempt whose
	// reply was lost.
	Done bool
	// Results are as for Decrement, in no particular order. A count that is not an integer is
	// reported as missing; the other counts are lowered and the entry is copied to the
	// dead-letter list.
	Results []wire.Decremented
}

// Settle atomically applies an entry's batch and removes the entry from the queue. It is
// applied exactly once, even with concurrent readers. For sizes, see
// [Cluster.DecrementIn].
//
// Errors: ErrOutcomeUnknown, ErrInvalidArgument (e.Err).
func (c *Cluster) Settle(ctx context.Context, q Queue, e Entry, sizes []string) (Settled, error) {
	if e.Err != nil {
		return Settled{}, e.Err
	}
	if err := CheckSizes(sizes...); err != nil {
		return Settled{}, wire.InField("sizes", err)
	}
	p := planOf(e.Batch, sizes)
	keys, groups := p.arguments(e.Batch, nil)
	token := tokenKeyOf(e.Token, fnSettle, keys, groups)
	args := append(q.entry(e), groups...)
	reply, err := c.run(ctx, fnSettle, true, append(keys, token), args)
	if err != nil || reply == nil {
		return Settled{}, err
	}
	results, err := c.results(ctx, reply, token, e.Batch, p)
	return Settled{Done: true, Results: results}, err
}

// entry returns the arguments that identify e to queue.lua.
func (q Queue) entry(e Entry) []string {
	kind := "list"
	if q.Group != "" {
		kind = "stream"
	}
	return []string{kind, strconv.Itoa(q.DB), q.Key, q.Group, e.id, e.raw}
}

// SetAside moves an entry to the dead-letter list, [PoisonKey], with the reason. It
// reports whether the entry was still queued.
//
// Errors: ErrOutcomeUnknown.
func (c *Cluster) SetAside(ctx context.Context, q Queue, e Entry, reason error) (bool, error) {
	reply, err := c.run(ctx, fnReject, true, nil, append(q.entry(e), reason.Error()))
	return reply == int64(1), err
}

// Clients of the first FrameDB LPUSH key names to this list to request deletion after a
// count has reached zero.
const (
	DeleteQueue   = "del_queue"
	DeleteQueueDB = 5
)

// Deletes is the result of [Cluster.DeleteWaiting].
type Deletes struct {
	Taken    int64 // names removed from the queue
	Unlinked int64 // keys deleted
	SetAside int64 // names that are not frame keys, or whose frame is still referenced
}

// DeleteWaiting atomically processes up to limit names from DeleteQueue. It deletes a key
// only if the frame's count is missing or not positive. Concurrent callers are safe.
//
// Errors: ErrOutcomeUnknown.
func (c *Cluster) DeleteWaiting(ctx context.Context, limit int) (Deletes, error) {
	reply, err := c.run(ctx, fnDelete, true, nil, []string{strconv.Itoa(DeleteQueueDB), DeleteQueue, strconv.Itoa(limit)})
	n := replyInts(reply, 3)
	return Deletes{Taken: n[0], Unlinked: n[1], SetAside: n[2]}, err
}
