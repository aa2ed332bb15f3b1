package ingest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/lib/findings"
)

// queueFixture ingests the queue "q" under a clock that the test can advance.
type queueFixture struct {
	*fixture
	board   findings.Board
	skipped atomic.Int64 // nanoseconds
}

func newQueueFixture(t *testing.T) *queueFixture {
	q := new(queueFixture)
	q.fixture = newFixture(t, func(c *Config) { c.PostFindings = q.board.Post })
	return q
}

func (q *queueFixture) now() time.Time { return time.Now().Add(time.Duration(q.skipped.Load())) }

func (q *queueFixture) fetch(kind InputKind) {
	f := &Fetcher{Service: q.service, Source: source, Input: Input{Kind: kind, Cluster: "c1", Key: "q"}, Queues: q.cluster, now: q.now}
	var running sync.WaitGroup
	running.Go(func() { f.Run(q.t.Context()) })
	q.t.Cleanup(running.Wait)
}

func (q *queueFixture) do(command ...any) {
	q.t.Helper()
	if err := q.rdb().Do(q.t.Context(), command...).Err(); err != nil {
		q.t.Fatal(err)
	}
}

// addEntries adds frames to the stream, and waits until they are stored.
func (q *queueFixture) addEntries(from, to int) {
	q.t.Helper()
	for n := from; n < to; n++ {
		q.do("XADD", "q", "*", frameField, encoded(frame(source, n)))
	}
	q.stored(to-1, to)
}

// readAs returns the IDs of the entries that are new for a group.
func (q *queueFixture) readAs(group string) (ids []string) {
	args := &redis.XReadGroupArgs{Group: group, Consumer: "me", Streams: []string{"q", ">"}, Block: -1}
	for _, stream := range q.rdb().XReadGroup(q.t.Context(), args).Val() {
		for _, entry := range stream.Messages {
			ids = append(ids, entry.ID)
		}
	}
	return ids
}

func (q *queueFixture) awaitFinding(isNotice bool, words string) {
	q.t.Helper()
	q.eventually("the finding", func() error {
		got := q.board.Findings()
		if len(got) != 1 || got[0].Notice != isNotice || !strings.Contains(got[0].What, words) {
			return fmt.Errorf("got %+v, want %q with notice %v", got, words, isNotice)
		}
		return nil
	})
}

func (q *queueFixture) awaitNoFinding() {
	q.t.Helper()
	q.eventually("no finding", func() error {
		if got := q.board.Findings(); len(got) > 0 {
			return fmt.Errorf("got %+v, want none", got)
		}
		return nil
	})
}

func TestStreamKeepsEntriesUntilAllGroupsAcknowledge(t *testing.T) {
	t.Parallel()
	const entries = 2*trimPage + 10
	q := newQueueFixture(t)
	q.do("XGROUP", "CREATE", "q", "mine", "0", "MKSTREAM")
	q.fetch(InputStream)
	q.addEntries(0, entries)

	ids := q.readAs("mine")
	if len(ids) != entries {
		t.Fatalf("got %d entries for the other group, want %d", len(ids), entries)
	}

	// More than a page stays pending, and holds back no later entry.
	const pending = trimPage + 1
	q.rdb().XAck(t.Context(), "q", "mine", ids[pending:]...)
	q.length("q", pending)

	q.rdb().XAck(t.Context(), "q", "mine", ids[:pending]...)
	q.length("q", 0)
	if q.rdb().Exists(t.Context(), ingestedKey("q")).Val() != 0 {
		t.Error("got a set of ingested entries, want none for an empty stream")
	}
}

func TestStreamKeepsEntriesFromBeforeItsGroup(t *testing.T) {
	t.Parallel()
	q := newQueueFixture(t)
	q.do("XADD", "q", "1-1", "history", "never read")
	q.do("XGROUP", "CREATE", "q", "framedb", "$")
	q.fetch(InputStream)
	q.addEntries(0, 3)

	q.length("q", 1)
	if got := q.rdb().XRange(t.Context(), "q", "-", "+").Val(); got[0].ID != "1-1" {
		t.Errorf("got %v, want the entry that nobody has read", got)
	}
}

func TestStreamStopsWaitingForAnAbandonedGroup(t *testing.T) {
	t.Parallel()
	q := newQueueFixture(t)
	q.do("XGROUP", "CREATE", "q", "mine", "0", "MKSTREAM")
	q.fetch(InputStream)
	q.addEntries(0, 5)

	q.eventually("the group is reported", func() error {
		if len(q.board.Findings()) == 0 {
			q.skipped.Add(int64(5 * time.Second))
			return fmt.Errorf("got no finding after %v", time.Duration(q.skipped.Load()))
		}
		return nil
	})
	q.awaitFinding(true, `the group "mine" of the stream "q" has read nothing`)
	q.length("q", 5)

	q.skipped.Add(int64(abandonAfter))
	q.awaitFinding(false, "deleted without waiting for it")
	q.length("q", 1)

	// The group is back once it has read the spared entry.
	q.rdb().XAck(t.Context(), "q", "mine", q.readAs("mine")...)
	q.awaitNoFinding()
	q.addEntries(5, 10)
	if got := len(q.readAs("mine")); got != 5 {
		t.Errorf("got %d entries after the group's return, want 5", got)
	}
}

type brokenQueues struct{}

func (brokenQueues) Redis(context.Context) (*redis.Client, error) { return nil, redis.ErrClosed }

func TestTrimmerCountsOnlyTheTimeInWhichAGroupCouldRead(t *testing.T) {
	t.Parallel()
	q := newQueueFixture(t)
	q.do("XGROUP", "CREATE", "q", "mine", "0", "MKSTREAM")
	q.do("XGROUP", "CREATE", "q", "framedb", "0")
	trimmer := &streamTrimmer{key: "q", ownGroup: "framedb", now: q.now}
	trimAfter := func(pause time.Duration) {
		q.skipped.Add(int64(pause))
		if err := trimmer.trim(t.Context(), q.cluster); err != nil {
			t.Fatal(err)
		}
	}

	// The stream is quiet for hours.
	trimAfter(0)
	trimAfter(2 * abandonAfter)
	for _, id := range []string{"9-1", "10-0"} {
		q.do("XADD", "q", id, frameField, "x")
		q.do("ZADD", ingestedKey("q"), 0, sortableID(id))
	}
	q.do("XGROUP", "SETID", "q", "framedb", "$")
	trimAfter(2 * abandonAfter)

	// The cluster is away for hours.
	if err := trimmer.trim(t.Context(), brokenQueues{}); err == nil {
		t.Fatal("got no error, want that of the cluster")
	}
	trimAfter(2 * abandonAfter)
	trimAfter(0)

	if got := q.readAs("mine"); !slices.Equal(got, []string{"9-1", "10-0"}) {
		t.Errorf("got %q, want both entries", got)
	}
}

// trimOnce lists the given entries as ingested, and runs one round of a trimmer.
func (q *queueFixture) trimOnce(trimmer *streamTrimmer, ids ...string) {
	q.t.Helper()
	for _, id := range ids {
		q.do("XADD", "q", id, frameField, "x")
		q.do("ZADD", ingestedKey("q"), 0, sortableID(id))
	}

	if err := trimmer.trim(q.t.Context(), q.cluster); err != nil {
		q.t.Fatal(err)
	}
}

// A stream that was deleted and filled again may repeat the IDs of ingested entries.
func TestTrimmerDeletesNothingWithoutItsOwnGroup(t *testing.T) {
	t.Parallel()
	q := newQueueFixture(t)
	q.trimOnce(&streamTrimmer{key: "q", ownGroup: "framedb", now: q.now}, "1-1")

	if got := q.rdb().XLen(t.Context(), "q").Val(); got != 1 {
		t.Errorf("got %d entries, want the one that nobody has read", got)
	}
}

func TestTrimmerWaitsForAnAbandonedGroupThatHasJustRead(t *testing.T) {
	t.Parallel()
	q := newQueueFixture(t)
	q.do("XGROUP", "CREATE", "q", "mine", "1-1", "MKSTREAM")
	q.do("XGROUP", "CREATE", "q", "framedb", "3-1")

	abandoned := streamGroup{Name: "mine", Delivered: "0-0", Holds: true, stalled: abandonAfter}
	q.trimOnce(&streamTrimmer{key: "q", ownGroup: "framedb", now: q.now, groups: []streamGroup{abandoned}}, "1-1", "2-1", "3-1")

	if got, want := q.readAs("mine"), []string{"2-1", "3-1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTrimmerTakesAnAcknowledgementForProgress(t *testing.T) {
	before := streamGroup{Name: "mine", Delivered: "9-1", Pending: 2, Holds: true, stalled: lagNoticeAfter}
	trimmer := streamTrimmer{now: time.Now, groups: []streamGroup{before}}
	trimmer.observe([]streamGroup{{Name: "mine", Delivered: "9-1", Pending: 1, Holds: true}})

	if got := trimmer.groups[0].stalled; got != 0 {
		t.Errorf("got a stall of %v, want none", got)
	}
}

func TestTrimmerReportsAGroupThatDoesNotAcknowledge(t *testing.T) {
	trimmer := streamTrimmer{key: "q", groups: []streamGroup{
		{Name: "busy", Holds: true, Pending: pendingNoticeAt - 1},
		{Name: "careless", Holds: true, Pending: pendingNoticeAt},
	}}

	if got := trimmer.findings(); len(got) != 1 || !strings.Contains(got[0].What, "careless") {
		t.Errorf("got %+v, want a finding for careless", got)
	}
}
