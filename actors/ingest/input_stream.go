package ingest

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// frameField is the field of a stream entry that has the frame.
const frameField = "frame"

// Timing of streams.
const (
	// claimIdle is how long an entry stays unacknowledged before it is reclaimed from another
	// consumer. By then that agent is gone, or its instance is down and its spool is full.
	claimIdle  = time.Minute
	claimEvery = 15 * time.Second
)

// streamFetcher ingests a Redis stream as one consumer of a group. Each entry has a frame
// in the field "frame" (see parseElement); an entry without that field is dead-lettered as
// JSON. An ingested entry is acknowledged and deleted. A frame with neither key nor ID
// uses the entry's ID, so a redelivery is not stored twice.
type streamFetcher struct {
	*Fetcher
	log     *slog.Logger
	joined  bool
	resumed bool      // this consumer has no pending entries from earlier fetches
	claimed time.Time // the latest attempt to reclaim other consumers' entries
}

func (s *streamFetcher) wait(ctx context.Context) { sleep(ctx, queuePause) }

func (s *streamFetcher) close() {}

func (s *streamFetcher) group() string {
	if s.Input.Group == "" {
		return "framedb"
	}
	return s.Input.Group
}

func (s *streamFetcher) consumer() string { return string(s.Service.cfg.Agent) }

func (s *streamFetcher) fetch(ctx context.Context) (int, error) {
	rdb, err := s.Queues.Redis(ctx)
	if err != nil {
		return 0, err
	}
	next, err := s.read(ctx, rdb)
	if err != nil || len(next) == 0 {
		return 0, err
	}
	grant, err := s.admit(ctx, next)
	if err == nil {
		err = s.take(ctx, rdb, next, grant)
	}
	if err != nil {
		s.resumed = false // the entries are still pending
	}
	return len(next), err
}

// read returns the next entries with their lengths: first those that were
// delivered to this consumer before, then new ones, and now and then those of
// consumers that are gone.
func (s *streamFetcher) read(ctx context.Context, rdb *redis.Client) ([]element, error) {
	if err := s.join(ctx, rdb); err != nil {
		return nil, err
	}
	if time.Since(s.claimed) > claimEvery {
		ids, _, err := rdb.XAutoClaimJustID(ctx, &redis.XAutoClaimArgs{
			Stream: s.Input.Key, Group: s.group(), Consumer: s.consumer(), MinIdle: claimIdle, Start: "0", Count: DefaultBatchFrames,
		}).Result()
		if err != nil {
			return nil, s.rejoin(err)
		}
		if s.claimed = time.Now(); len(ids) > 0 {
			s.resumed = false // they are this consumer's now
		}
	}
	if !s.resumed {
		pending, err := rdb.XPendingExt(ctx, &redis.XPendingExtArgs{
			Stream: s.Input.Key, Group: s.group(), Consumer: s.consumer(), Start: "-", End: "+", Count: DefaultBatchFrames,
		}).Result()
		if err != nil {
			return nil, s.rejoin(err)
		}
		if len(pending) > 0 {
			var ids []any
			for _, p := range pending {
				ids = append(ids, p.ID)
			}
			return s.lengths(ctx, rdb, ids...)
		}
		s.resumed = true
	}
	return s.lengths(ctx, rdb)
}

// lengths returns the lengths of the given entries, or of new entries if there are no ids.
func (s *streamFetcher) lengths(ctx context.Context, rdb *redis.Client, ids ...any) ([]element, error) {
	args := append([]any{DefaultBatchFrames, queueBytes, s.group(), s.consumer()}, ids...)
	found, err := entries(entryScript.Run(ctx, rdb, []string{s.Input.Key}, args...))
	return found, s.rejoin(err)
}

// load reads entries. One that somebody deleted has no values.
func (s *streamFetcher) load(ctx context.Context, rdb *redis.Client, next []element) ([]redis.XMessage, error) {
	loads := make([]*redis.XMessageSliceCmd, len(next))
	_, err := rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i, e := range next {
			loads[i] = p.XRange(ctx, s.Input.Key, e.id, e.id)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	all := make([]redis.XMessage, len(next))
	for i, load := range loads {
		all[i].ID = next[i].id
		if found := load.Val(); len(found) > 0 {
			all[i] = found[0]
		}
	}
	return all, nil
}

func (s *streamFetcher) join(ctx context.Context, rdb *redis.Client) error {
	if s.joined {
		return nil
	}
	_, err := step(ctx, rdb, []any{"XGROUP", "CREATE", s.Input.Key, s.group(), "0", "MKSTREAM"})
	if err != nil && !strings.HasPrefix(err.Error(), "BUSYGROUP") {
		return err
	}
	s.joined, s.resumed = true, false
	return nil
}

// rejoin makes the next fetch recreate the group after an error. A failover may have lost
// it.
func (s *streamFetcher) rejoin(err error) error {
	if err != nil {
		s.joined = false
	}
	return err
}

// take ingests entries and acknowledges them.
func (s *streamFetcher) take(ctx context.Context, rdb *redis.Client, next []element, grant *Grant) error {
	entries, err := s.load(ctx, rdb, next)
	if err != nil {
		grant.Release()
		return s.rejoin(err)
	}
	var fs []ingest.Frame
	ack, del := []any{"XACK", s.Input.Key, s.group()}, []any{"XDEL", s.Input.Key}
	var bad []any
	for _, e := range entries {
		ack, del = append(ack, e.ID), append(del, e.ID)
		if e.Values == nil {
			continue
		}
		text, ok := e.Values[frameField].(string)
		f, err := parseElement(bytesOf(text), wire.RequestID("stream:"+e.ID))
		if !ok {
			err = wire.Errorf(wire.CodeMissingField, "the entry has no field %q", frameField)
			all, _ := json.Marshal(e.Values) // strings
			text = string(all)
		}
		if err != nil {
			s.log.Error("a stream entry is not a frame; moving it to the dead-letter list", "entry", e.ID, "err", err)
			s.refused(err)
			bad = append(bad, text)
			continue
		}
		fs = append(fs, f)
	}
	refused, err := s.takeAll(ctx, fs, grant)
	if err != nil {
		return err
	}
	for i, why := range refused {
		s.log.Error("a frame from the stream was refused; moving it to the dead-letter list", "frame", fs[i].Key, "err", why)
		s.refused(why)
		bad = append(bad, rejected(&fs[i]))
	}
	_, err = step(ctx, rdb, append(putAside(s.Input.Key, bad), ack, del)...)
	return s.rejoin(err)
}
