package ingest

import (
	"context"
	"crypto/rand"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// listFetcher takes frames from a Redis list, to which producers LPUSH them, one
// in each element (see parseElement). They are moved to a list of this agent's,
// <key>:taken:<agent>, and removed from there when they are taken; what is in
// there when it starts comes first. So each comes at least once, and its key or
// ID keeps it from being stored twice. One with neither gets its place as ID.
//
// The hash <key>:takers has the agents with such a list, and the place of the
// oldest element in it. What one left there that does not fetch any more is
// taken over, by renaming its list as a whole: if it does work on after all, it
// finds none, and loses nothing.
type listFetcher struct {
	*Fetcher
	log     *slog.Logger
	master  *redis.Client // that was asked last
	resumed bool          // what was taken before is done
	place   place         // of the oldest element in the list of this agent's
	looked  time.Time     // when it began, or looked at the lists of others
}

// place is the n-th element that came into a list.
type place struct {
	list string // random: no other list has it
	n    int64
}

func newPlace() place { return place{list: rand.Text()} }

func (p place) String() string { return p.list + ":" + strconv.FormatInt(p.n, 10) }

// parsePlace reads what String gives; anything else is a new place.
func parsePlace(text string) place {
	list, number, _ := strings.Cut(text, ":")
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil {
		return newPlace()
	}
	return place{list, n}
}

func (l *listFetcher) wait(ctx context.Context) { sleep(ctx, queuePause) }

func (l *listFetcher) close() {}

func (l *listFetcher) taken() string { return l.takenBy(string(l.Service.cfg.Agent)) }

func (l *listFetcher) takenBy(agent string) string { return l.Input.Key + ":taken:" + agent }

func (l *listFetcher) takers() string { return l.Input.Key + ":takers" }

func (l *listFetcher) fetch(ctx context.Context) (int, error) {
	rdb, err := l.Queues.Redis(ctx)
	if err != nil {
		return 0, err
	}
	if rdb != l.master { // a failover may have taken something back
		l.master, l.resumed = rdb, false
	}
	moved, err := l.move(ctx, rdb)
	if err != nil || len(moved) == 0 {
		return 0, err
	}
	grant, err := l.admit(ctx, moved)
	if err != nil {
		l.resumed = false
		return 0, err
	}
	elements, err := rdb.LRange(ctx, l.taken(), int64(-len(moved)), -1).Result()
	if err != nil {
		grant.Release()
		l.resumed = false
		return 0, err
	}
	slices.Reverse(elements)
	var fs []ingest.Frame
	var bad []any
	for i, e := range elements {
		at := place{l.place.list, l.place.n + int64(i)}
		f, err := parseElement(bytesOf(e), wire.RequestID("list:"+at.String()))
		if err != nil {
			l.log.Error("a queue element is not a frame; moving it to the dead-letter list", "err", err)
			l.refused(err)
			bad = append(bad, e)
			continue
		}
		fs = append(fs, f)
	}
	refused, err := l.takeAll(ctx, fs, grant)
	if err != nil {
		l.resumed = false // they are still in the list of those that were moved
		return 0, err
	}
	for i, why := range refused {
		l.log.Error("a frame from the queue was refused; moving it to the dead-letter list", "frame", fs[i].Key, "err", why)
		l.refused(why)
		bad = append(bad, rejected(&fs[i]))
	}
	return len(elements), l.done(ctx, rdb, len(elements), bad)
}

// move moves elements to the list of this agent's, where they are the oldest ones,
// and returns how long they are.
func (l *listFetcher) move(ctx context.Context, rdb *redis.Client) ([]element, error) {
	if !l.resumed {
		if left, err := l.resume(ctx, rdb); err != nil || len(left) > 0 {
			return left, err
		}
	}
	if err := l.takeOver(ctx, rdb); err != nil || !l.resumed {
		return nil, err
	}
	moved, err := lengths(moveScript.Run(ctx, rdb, []string{l.Input.Key}, l.taken(), DefaultBatchFrames, queueBytes))
	if err != nil {
		l.resumed = false // some may have been moved
	}
	return moved, err
}

// takersLife is how long the takers are known without one that fetches.
const takersLife = 30 * 24 * time.Hour

// resume returns how long those are that were moved before and are not done. When
// that is nothing, places begin anew, and others know of the list of this
// agent's before there is one.
func (l *listFetcher) resume(ctx context.Context, rdb *redis.Client) (left []element, err error) {
	agent := string(l.Service.cfg.Agent)
	answers, err := step(ctx, rdb,
		[]any{"HSETNX", l.takers(), agent, newPlace().String()},
		[]any{"EXPIRE", l.takers(), int64(takersLife / time.Second)},
		[]any{"HGET", l.takers(), agent})
	if err != nil {
		return nil, err
	}
	if left, err = lengths(lengthScript.Run(ctx, rdb, []string{l.taken()}, DefaultBatchFrames, queueBytes)); err != nil {
		return nil, err
	}
	at, _ := answers[2].(string)
	l.place = parsePlace(at)
	if len(left) > 0 {
		return left, nil
	}
	l.place = newPlace()
	_, err = step(ctx, rdb, []any{"HSET", l.takers(), agent, l.place.String()})
	if l.resumed = err == nil; l.resumed && l.looked.IsZero() {
		l.looked = time.Now()
	}
	return nil, err
}

// takeOver makes the list of another agent this one's, which is empty; then it
// is to be resumed. It begins when this agent has fetched for so long that the
// one which was to fetch before does not any more.
func (l *listFetcher) takeOver(ctx context.Context, rdb *redis.Client) error {
	if time.Since(l.looked) < claimIdle {
		return nil
	}
	agents, err := rdb.HGetAll(ctx, l.takers()).Result()
	if err != nil {
		return err
	}
	l.resumed = false // also to have the others know of it again
	for agent, at := range agents {
		list := l.takenBy(agent)
		if list == l.taken() {
			continue
		}
		there, err := rdb.Exists(ctx, list).Result()
		if err == nil && there > 0 {
			_, err = step(ctx, rdb, []any{"HSET", l.takers(), string(l.Service.cfg.Agent), at})
		}
		if err != nil {
			return err
		}
		if there == 0 {
			continue
		}
		found, err := rdb.RenameNX(ctx, list, l.taken()).Result()
		if found {
			l.log.Warn("reclaimed queue elements that another agent left unfinished", "agent", agent)
		}
		if found || err != nil {
			return err
		}
	}
	l.looked = time.Now()
	return nil
}

// done removes the oldest n elements of the list of this agent's, which are at
// its right end.
func (l *listFetcher) done(ctx context.Context, rdb *redis.Client, n int, bad []any) error {
	l.place.n += int64(n)
	_, err := step(ctx, rdb, append(putAside(l.Input.Key, bad),
		[]any{"LTRIM", l.taken(), 0, -n - 1},
		[]any{"HSET", l.takers(), string(l.Service.cfg.Agent), l.place.String()})...)
	if err != nil {
		l.resumed = false
	}
	return err
}

// sliceWriter collects what is written.
type sliceWriter []byte

func (w *sliceWriter) Write(b []byte) (int, error) {
	*w = append(*w, b...)
	return len(b), nil
}
