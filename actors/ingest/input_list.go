package ingest

import (
	"context"
	"crypto/rand"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// listFetcher ingests a Redis list to which producers LPUSH one frame per element (see
// parseElement). It moves elements to this agent's processing list, <key>:taken:<agent>,
// and removes them once they are ingested. After a start it first finishes that list.
// Delivery is thus at least once, and a frame's key or ID prevents duplicates. A frame
// with neither uses its position as ID.
//
// The hash <key>:takers maps each agent to the position of the oldest element in its
// processing list. An abandoned list is reclaimed by renaming it as a whole. If its agent
// resumes after all, that agent finds no list and removes nothing.
type listFetcher struct {
	*Fetcher
	log         *slog.Logger
	master      *redis.Client // used by the previous fetch
	resumed     bool          // the processing list has no elements from earlier fetches
	position    position      // of the oldest element in the processing list
	lastReclaim time.Time     // time of the first fetch, or of the latest search for abandoned lists
}

// position identifies the n-th element that entered a processing list.
type position struct {
	list string // random and unique
	n    int64
}

func newPosition() position { return position{list: rand.Text()} }

func (p position) String() string { return p.list + ":" + strconv.FormatInt(p.n, 10) }

// parsePosition parses the result of String. Any other text yields a new position.
func parsePosition(text string) position {
	list, number, _ := strings.Cut(text, ":")
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil {
		return newPosition()
	}
	return position{list, n}
}

func (l *listFetcher) wait(ctx context.Context) { retry.Sleep(ctx, queuePause) }

func (l *listFetcher) close() {}

func (l *listFetcher) takenKey() string { return l.takenKeyOf(string(l.Service.cfg.Agent)) }

func (l *listFetcher) takenKeyOf(agent string) string { return l.Input.Key + ":taken:" + agent }

func (l *listFetcher) takersKey() string { return l.Input.Key + ":takers" }

func (l *listFetcher) fetch(ctx context.Context) (int, error) {
	rdb, err := l.Queues.Redis(ctx)
	if err != nil {
		return 0, err
	}
	if rdb != l.master { // a failover may have undone recent changes
		l.master, l.resumed = rdb, false
	}
	moved, err := l.move(ctx, rdb)
	if err != nil || len(moved) == 0 {
		return 0, err
	}
	if err = l.take(ctx, rdb, moved); err != nil {
		l.resumed = false // the elements are still in the processing list
	}
	if err == redis.Nil { // another agent has reclaimed the list
		return 0, nil
	}
	return len(moved), err
}

// load reads the oldest elements of the processing list into buf.
func (l *listFetcher) load(ctx context.Context, rdb *redis.Client, moved []element, buf []byte) ([][]byte, error) {
	pipe := rdb.Pipeline()
	reads := make([]*redis.ZeroCopyStringCmd, len(moved))
	for i, e := range moved {
		reads[i] = redis.NewZeroCopyStringCmd(ctx, buf[:e.bytes:e.bytes], "LINDEX", l.takenKey(), -1-i)
		pipe.Process(ctx, reads[i])
		buf = buf[e.bytes:]
	}
	if _, err := pipe.Exec(ctx); err != nil {
		return nil, err
	}
	elements := make([][]byte, len(reads))
	for i, read := range reads {
		elements[i] = read.Bytes()
	}
	return elements, nil
}

// take ingests the oldest elements of the processing list and removes them.
func (l *listFetcher) take(ctx context.Context, rdb *redis.Client, moved []element) error {
	grant, buf, err := l.admit(ctx, moved)
	if err != nil {
		return err
	}
	defer grant.Release()
	elements, err := l.load(ctx, rdb, moved, buf)
	if err != nil {
		return err
	}
	var fs []ingest.Frame
	var bad []any
	for i, e := range elements {
		at := position{l.position.list, l.position.n + int64(i)}
		f, err := parseElement(e, wire.RequestID("list:"+at.String()))
		if err != nil {
			l.log.Error("a queue element is not a frame; moving it to the dead-letter list", "err", err)
			l.refused(err)
			bad = append(bad, e)
			continue
		}
		fs = append(fs, f)
	}
	refused, err := l.ingestQueued(ctx, fs, grant)
	if err != nil {
		return err
	}
	return l.done(ctx, rdb, len(elements), append(bad, refused...))
}

// move fills the processing list and returns the lengths of its oldest elements.
func (l *listFetcher) move(ctx context.Context, rdb *redis.Client) ([]element, error) {
	if !l.resumed {
		if left, err := l.resume(ctx, rdb); err != nil || len(left) > 0 {
			return left, err
		}
	}
	if err := l.reclaim(ctx, rdb); err != nil || !l.resumed {
		return nil, err
	}
	moved, err := lengths(moveScript.Run(ctx, rdb, []string{l.Input.Key}, l.takenKey(), DefaultBatchFrames, queueBytes))
	if err != nil {
		l.resumed = false // some may have been moved
	}
	return moved, err
}

// takersTTL is the time to live of the hash <key>:takers.
const takersTTL = 30 * 24 * time.Hour

// resume returns the lengths of unfinished elements in the processing list. If there are
// none, it starts a new series of positions and registers this agent, so that other agents
// know of the list before it exists.
func (l *listFetcher) resume(ctx context.Context, rdb *redis.Client) (left []element, err error) {
	agent := string(l.Service.cfg.Agent)
	answers, err := execAllowOOM(ctx, rdb,
		[]any{"HSETNX", l.takersKey(), agent, newPosition().String()},
		[]any{"EXPIRE", l.takersKey(), int64(takersTTL / time.Second)},
		[]any{"HGET", l.takersKey(), agent})
	if err != nil {
		return nil, err
	}
	if left, err = lengths(lengthScript.Run(ctx, rdb, []string{l.takenKey()}, DefaultBatchFrames, queueBytes)); err != nil {
		return nil, err
	}
	at, _ := answers[2].(string)
	l.position = parsePosition(at)
	if len(left) > 0 {
		return left, nil
	}
	l.position = newPosition()
	_, err = execAllowOOM(ctx, rdb, []any{"HSET", l.takersKey(), agent, l.position.String()})
	if l.resumed = err == nil; l.resumed && l.lastReclaim.IsZero() {
		l.lastReclaim = time.Now()
	}
	return nil, err
}

// reclaim takes over another agent's processing list by renaming it. This agent's own list
// must be empty. reclaim does nothing until claimIdle has passed, by which time the
// previous owner has stopped fetching.
func (l *listFetcher) reclaim(ctx context.Context, rdb *redis.Client) error {
	if time.Since(l.lastReclaim) < claimIdle {
		return nil
	}
	agents, err := rdb.HGetAll(ctx, l.takersKey()).Result()
	if err != nil {
		return err
	}
	l.resumed = false // resume also renews the registration
	for agent, at := range agents {
		list := l.takenKeyOf(agent)
		if list == l.takenKey() {
			continue
		}
		exists, err := rdb.Exists(ctx, list).Result()
		if err == nil && exists > 0 {
			_, err = execAllowOOM(ctx, rdb, []any{"HSET", l.takersKey(), string(l.Service.cfg.Agent), at})
		}
		if err != nil {
			return err
		}
		if exists == 0 {
			continue
		}
		found, err := rdb.RenameNX(ctx, list, l.takenKey()).Result()
		if found {
			l.log.Warn("reclaimed queue elements that another agent left unfinished", "agent", agent)
		}
		if found || err != nil {
			return err
		}
	}
	l.lastReclaim = time.Now()
	return nil
}

// done removes the oldest n elements from the right end of the processing list.
func (l *listFetcher) done(ctx context.Context, rdb *redis.Client, n int, bad []any) error {
	l.position.n += int64(n)
	return finishBatch(ctx, rdb, l.Input.Key, bad,
		[]any{"LTRIM", l.takenKey(), 0, -n - 1},
		[]any{"HSET", l.takersKey(), string(l.Service.cfg.Agent), l.position.String()})
}
