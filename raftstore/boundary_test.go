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
	c.until("the follower deletes its log", func() bool { return follower.store().logs.log.First() != 1 })
	c.messages.set(messageFaults{})

	propose(t, c.ctx, leader, "", mapping("later"))
	c.awaitMappings(follower, 3)
}

func TestFollowerCatchesUpAfterCompactingUnacknowledgedEntries(t *testing.T) {
	t.Parallel()
	c, leader, follower := newPair(t)
	c.messages.set(messageFaults{only: "AppendEntries", dropAnswer: 1})
	propose(t, c.ctx, leader, "", mapping("repeated"))
	c.awaitMappings(follower, 1)
	snapshotNow(t, follower.store())

	propose(t, c.ctx, leader, "", mapping("later"))
	c.messages.set(messageFaults{})
	c.awaitMappings(follower, 2)
}

func TestBoundaryLogHasPlaceholdersOnlyAtAFollowersSnapshot(t *testing.T) {
	t.Parallel()
	c, leader, follower := newPair(t)
	last := propose(t, c.ctx, leader, "", mapping("in-snapshot")).Index
	c.awaitMappings(follower, 1)

	for s, want := range map[*Store]map[uint64]uint64{
		leader:           {},
		follower.store(): {last: leader.raft.CurrentTerm(), last + 1: 0},
	} {
		snapshotNow(t, s)
		log := &boundaryLog{logStore: s.logs}
		log.raft.Store(s.raft)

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

// commitRecorder notes the commit index of each message.
type commitRecorder struct {
	fullTransport
	commits []uint64
}

func (r *commitRecorder) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) error {
	r.commits = append(r.commits, args.LeaderCommitIndex)
	return nil
}

func TestBoundaryTransportCommitsOnlyMatchedEntries(t *testing.T) {
	t.Parallel()
	var sent commitRecorder
	for count := range 4 {
		args := raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 9, Entries: slices.Repeat([]*raft.Log{{}}, count)}
		if err := (boundaryTransport{&sent}).AppendEntries("n2", "", &args, new(raft.AppendEntriesResponse)); err != nil {
			t.Fatal(err)
		}
	}

	if want := []uint64{7, 8, 9, 9}; !slices.Equal(sent.commits, want) {
		t.Errorf("got the commit indexes %v, want %v", sent.commits, want)
	}
}

func TestBoundaryTransportSendsNoPlaceholder(t *testing.T) {
	t.Parallel()
	var sent commitRecorder
	args := raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: 1}, {Index: 2, Type: placeholderType}}}

	err := boundaryTransport{&sent}.AppendEntries("n2", "", &args, nil)
	if !errors.Is(err, errPlaceholder) || len(sent.commits) > 0 {
		t.Errorf("got %v and %d messages, want a refusal", err, len(sent.commits))
	}
}
