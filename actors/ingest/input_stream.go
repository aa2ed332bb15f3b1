package ingest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// frameField is the field of a stream entry that has the frame.
const frameField = "frame"

// Timing of streams.
const (
	// claimIdle is how long an entry stays unacknowledged before it is reclaimed from another
	// consumer. By then that agent is gone, or its instance is down and its spool is full.
	claimIdle     = time.Minute
	claimInterval = 15 * time.Second
)

// streamFetcher ingests a Redis stream as one consumer of a group. Each entry has a frame
// in the field "frame" (see parseElement); an entry without that field is dead-lettered as
// JSON. An ingested entry is acknowledged, and the keeper deletes it. A frame with neither key nor ID
// uses the entry's ID, so a redelivery is not stored twice.
type streamFetcher struct {
	*Fetcher
	log     *slog.Logger
	acked   chan struct{} // wakes the queueKeeper
	joined  bool
	resumed bool      // this consumer has no pending entries from earlier fetches
	claimed time.Time // the latest attempt to reclaim other consumers' entries
}

func (s *streamFetcher) wait(ctx context.Context) { retry.Sleep(ctx, queuePause) }

func (s *streamFetcher) close() {}

func (f *Fetcher) streamGroup() string { return cmp.Or(f.Input.Group, "framedb") }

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
	if err = s.take(ctx, rdb, next); err != nil {
		s.resumed = false // the entries are still pending
	}
	return len(next), err
}

// read returns the IDs and lengths of the next entries. Entries that are pending for this
// consumer come before new ones. It also periodically reclaims the entries of consumers
// that are gone.
func (s *streamFetcher) read(ctx context.Context, rdb *redis.Client) ([]element, error) {
	if err := s.join(ctx, rdb); err != nil {
		return nil, err
	}
	if time.Since(s.claimed) > claimInterval {
		ids, _, err := rdb.XAutoClaimJustID(ctx, &redis.XAutoClaimArgs{
			Stream: s.Input.Key, Group: s.streamGroup(), Consumer: s.consumer(), MinIdle: claimIdle, Start: "0", Count: DefaultBatchFrames,
		}).Result()
		if err != nil {
			return nil, s.rejoin(err)
		}
		if s.claimed = time.Now(); len(ids) > 0 {
			s.resumed = false // the reclaimed entries are now pending for this consumer
		}
	}
	if !s.resumed {
		pending, err := rdb.XPendingExt(ctx, &redis.XPendingExtArgs{
			Stream: s.Input.Key, Group: s.streamGroup(), Consumer: s.consumer(), Start: "-", End: "+", Count: DefaultBatchFrames,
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
	args := append([]any{DefaultBatchFrames, queueBytes, s.streamGroup(), s.consumer()}, ids...)
	found, err := entries(entryScript.Run(ctx, rdb, []string{s.Input.Key}, args...))
	return found, s.rejoin(err)
}

// load reads entries into buf and returns the fields of each. A deleted entry has none.
func (s *streamFetcher) load(ctx context.Context, rdb *redis.Client, next []element, buf []byte) ([]map[string][]byte, error) {
	pipe, replies := rdb.Pipeline(), bytes.NewBuffer(buf[:0])
	reads := make([]*redis.RawWriteToCmd, len(next))
	for i, e := range next {
		reads[i] = redis.NewRawWriteToCmd(ctx, replies, "XRANGE", s.Input.Key, e.id, e.id)
		pipe.Process(ctx, reads[i])
	}
	if _, err := pipe.Exec(ctx); err != nil {
		return nil, err
	}
	all := make([]map[string][]byte, len(next))
	for i, read := range reads {
		texts, err := bulkStrings(replies.Next(int(read.Val())))
		if err != nil {
			return nil, err
		}
		all[i] = map[string][]byte{}
		for at := 1; at+1 < len(texts); at += 2 { // the ID comes first
			all[i][string(texts[at])] = texts[at+1]
		}
	}
	return all, nil
}

// fieldsJSON encodes the fields of an entry as a JSON object of strings.
func fieldsJSON(fields map[string][]byte) []byte {
	texts := map[string]string{}
	for name, value := range fields {
		texts[name] = string(value)
	}
	b, _ := json.Marshal(texts) // encoding strings cannot fail
	return b
}

func (s *streamFetcher) join(ctx context.Context, rdb *redis.Client) error {
	if s.joined {
		return nil
	}
	_, err := execAllowOOM(ctx, rdb, []any{"XGROUP", "CREATE", s.Input.Key, s.streamGroup(), "0", "MKSTREAM"})
	if err != nil && !strings.HasPrefix(err.Error(), "BUSYGROUP") {
		return err
	}
	s.joined, s.resumed = true, false
	return nil
}

// rejoin returns err. If err is not nil, the next fetch recreates the group, because a
// failover may have lost it.
func (s *streamFetcher) rejoin(err error) error {
	if err != nil {
		s.joined = false
	}
	return err
}

// take ingests entries and acknowledges them.
func (s *streamFetcher) take(ctx context.Context, rdb *redis.Client, next []element) error {
	grant, buf, err := s.admit(ctx, next)
	if err != nil {
		return err
	}
	defer grant.Release()
	fields, err := s.load(ctx, rdb, next, buf)
	if err != nil {
		return s.rejoin(err)
	}
	var fs []ingest.Frame
	ack := []any{"XACK", s.Input.Key, s.streamGroup()}
	ingested := []any{"ZADD", ingestedKey(s.Input.Key)}
	var bad []any
	for i, e := range next {
		ack = append(ack, e.id)
		ingested = append(ingested, 0, sortableID(e.id))
		if len(fields[i]) == 0 {
			continue
		}
		text, ok := fields[i][frameField]
		f, err := parseElement(text, wire.RequestID("stream:"+e.id))
		if !ok {
			err = wire.Errorf(wire.CodeMissingField, "the entry has no field %q", frameField)
			text = fieldsJSON(fields[i])
		}
		if err != nil {
			s.log.Error("a stream entry is not a frame; moving it to the dead-letter list", "entry", e.id, "err", err)
			s.refused(err)
			bad = append(bad, text)
			continue
		}
		fs = append(fs, f)
	}
	refused, err := s.ingestQueued(ctx, fs, grant)
	if err != nil {
		return err
	}
	bad = append(bad, refused...)
	err = finishBatch(ctx, rdb, s.Input.Key, bad, ack, ingested)
	select {
	case s.acked <- struct{}{}:
	default:
	}
	return s.rejoin(err)
}
