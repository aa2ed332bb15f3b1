package raftstore

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// newPair returns a sole voter, which commits whatever answers are lost, and its follower.
func newPair(t *testing.T) (c *chaos, leader *Store, follower *node) {
	t.Helper()
	c = newChaos(t, 1, false)
	c.add()
	leader, follower = c.leader().store(), c.followers()[0]

	propose(t, c.ctx, leader, "", create("a"))
	c.heal()
	return c, leader, follower
}

func (c *chaos) awaitMappings(follower *node, want int) {
	c.t.Helper()
	c.until("the follower has all mappings", func() bool { return follower.store().View().CountMappings() == want })
}

func TestFollowerCatchesUpAfterLostAnswerBehindSnapshot(t *testing.T) {
	t.Parallel()
	c, leader, follower := newPair(t)
	follower.kill()
	propose(t, c.ctx, leader, "", mapping("in-snapshot"))
	snapshotNow(t, leader)
	follower.start()
	c.awaitMappings(follower, 1)

	c.messages.set(messageFaults{only: "AppendEntries", dropAnswer: 1})
	repeated := propose(t, c.ctx, leader, "", mapping("repeated"))
	c.until("the follower stores the entry", func() bool { return follower.store().raft.LastIndex() >= repeated.Index })
	c.messages.set(messageFaults{})

	propose(t, c.ctx, leader, "", mapping("later"))
	c.awaitMappings(follower, 3)
}

func TestFollowerCatchesUpAfterSnapshotShorterThanItsLog(t *testing.T) {
	t.Parallel()
	c, leader, follower := newPair(t)
	c.messages.set(messageFaults{only: "AppendEntries", dropAnswer: 1})
	covered := propose(t, c.ctx, leader, "", mapping("in-snapshot"))
	if err := leader.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	propose(t, c.ctx, leader, "", mapping("beyond-snapshot"))
	c.awaitMappings(follower, 2)

	// The leader has no answer for either entry, so after this compaction it sends its snapshot.
	if err := leader.logs.DeleteRange(1, covered.Index); err != nil {
		t.Fatal(err)
	}
	c.until("the follower acknowledges the snapshot", func() bool { return c.messages.snapshots.Load() > 0 })
	c.messages.set(messageFaults{})

	propose(t, c.ctx, leader, "", mapping("later"))
	c.awaitMappings(follower, 3)
}

func TestFollowerCatchesUpAfterCompactingUnacknowledgedEntries(t *testing.T) {
	t.Parallel()
	c, leader, follower := newPair(t)
	c.messages.set(messageFaults{only: "AppendEntries", dropAnswer: 1})
	compacted := propose(t, c.ctx, leader, "", mapping("compacted"))
	propose(t, c.ctx, leader, "", mapping("trailing-1"))
	propose(t, c.ctx, leader, "", mapping("trailing-2"))
	c.awaitMappings(follower, 3)
	s := follower.store()
	if err := errors.Join(s.raft.Snapshot().Error(), s.logs.DeleteRange(1, compacted.Index)); err != nil {
		t.Fatal(err)
	}

	propose(t, c.ctx, leader, "", mapping("later"))
	c.messages.set(messageFaults{})
	c.awaitMappings(follower, 4)
}

func TestBoundaryLogHasPlaceholdersOnlyAtAFollowersSnapshot(t *testing.T) {
	t.Parallel()
	c, leader, follower := newPair(t)
	last := propose(t, c.ctx, leader, "", mapping("in-snapshot")).Index
	c.awaitMappings(follower, 1)

	for s, want := range map[*Store]map[uint64]uint64{
		leader:           {},
		follower.store(): {last: leader.raft.CurrentTerm()},
	} {
		snapshotNow(t, s)
		log := &boundaryLog{logStore: s.logs}
		log.attach(s.raft)

		got := map[uint64]uint64{}
		for index := range last + 3 {
			var entry raft.Log
			if log.GetLog(index, &entry) == nil && entry.Type == placeholderType {
				got[index] = entry.Term
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("%s has placeholders with the terms %v, want %v", s.cfg.Node, got, want)
		}
	}
}

func TestBoundaryLogResetsLastEntryOnlyWhenEmpty(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	s := opened(t, ctx, testConfig(t.TempDir()))
	last := propose(t, ctx, s, "", create("a")).Index

	idle := new(raft.Raft)
	log := &boundaryLog{logStore: s.logs}
	log.attach(idle)
	*log.last.logIndex, *log.last.logTerm = last, 2
	*log.last.snapshotIndex, *log.last.snapshotTerm = 1, 3

	for _, step := range []struct {
		deleted uint64
		want    position
	}{{1, position{last, 2}}, {last, position{1, 3}}} {
		err := log.DeleteRange(1, step.deleted)
		if got := (position{idle.LastIndex(), *log.last.logTerm}); err != nil || got != step.want {
			t.Errorf("got %v and %v after deleting up to %d, want %v", got, err, step.deleted, step.want)
		}
	}
}

func TestBoundaryLogDoesNotResetToAnOutdatedSnapshot(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	s := opened(t, ctx, testConfig(t.TempDir()))
	snapshotNow(t, s)
	applied := propose(t, ctx, s, "", create("a")).Index
	waitFor(t, "Raft counts the entry as applied", func() bool { return s.raft.AppliedIndex() == applied })

	log := &boundaryLog{logStore: s.logs}
	log.attach(s.raft)
	if err := log.DeleteRange(1, applied); err != nil || s.raft.LastIndex() != applied {
		t.Errorf("got the last index %d and %v, want %d", s.raft.LastIndex(), err, applied)
	}
}

// scriptedFollower gives one reply to all messages, and notes their previous entries.
type scriptedFollower struct {
	fullTransport
	reply    raft.AppendEntriesResponse
	previous []position
}

func (f *scriptedFollower) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	f.previous = append(f.previous, position{args.PrevLogEntry, args.PrevLogTerm})
	*reply = f.reply
	return nil
}

func TestBoundaryTransportRetriesBeforeFollowersLastEntry(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		reply raft.AppendEntriesResponse
		want  []position
	}{
		{raft.AppendEntriesResponse{LastLog: 9, Success: true}, []position{{7, 1}}},
		{raft.AppendEntriesResponse{LastLog: 9}, []position{{7, 1}}},
		{raft.AppendEntriesResponse{LastLog: 8, NoRetryBackoff: true}, []position{{7, 1}}},
		{raft.AppendEntriesResponse{LastLog: 9, NoRetryBackoff: true}, []position{{7, 1}, {8, 2}}},
		{raft.AppendEntriesResponse{LastLog: 20, NoRetryBackoff: true}, []position{{7, 1}, {9, 3}}},
	} {
		follower := scriptedFollower{reply: c.reply}
		args := raft.AppendEntriesRequest{PrevLogEntry: 7, PrevLogTerm: 1, Entries: []*raft.Log{{Index: 8, Term: 2}, {Index: 9, Term: 3}}}

		err := boundaryTransport{&follower}.AppendEntries("n2", "", &args, new(raft.AppendEntriesResponse))
		if err != nil || !slices.Equal(follower.previous, c.want) {
			t.Errorf("got %v and %v for %+v, want %v", follower.previous, err, c.reply, c.want)
		}
	}
}

func TestBoundaryTransportSendsNoPlaceholder(t *testing.T) {
	t.Parallel()
	var follower scriptedFollower
	args := raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: 1}, {Index: 2, Type: placeholderType}}}

	err := boundaryTransport{&follower}.AppendEntries("n2", "", &args, new(raft.AppendEntriesResponse))
	if !errors.Is(err, errPlaceholder) || len(follower.previous) > 0 {
		t.Errorf("got %v and %d messages, want a refusal", err, len(follower.previous))
	}
}
