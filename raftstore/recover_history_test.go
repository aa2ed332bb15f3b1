package raftstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/raftterm"
	"github.com/framedb/framedb/raftstore/state"
)

// addPhantoms appends mappings that no other node has to the log of a dead node. Their term is
// laterTerms above that of its last entry.
func addPhantoms(t *testing.T, n *node, count, laterTerms uint64) {
	t.Helper()
	logs, err := openLogStore(n.dir, n.name, func(time.Duration) {})
	if err != nil {
		t.Fatal(err)
	}

	var last raft.Log
	err = logs.GetLog(logs.log.Last(), &last)
	for i := range count {
		name := fmt.Sprint("phantom-", i)
		data, encodeErr := state.Encode(mapping(wire.SourceID(name)), wire.RequestID(name), time.Now())
		entry := raft.Log{Index: last.Index + 1 + i, Term: last.Term + laterTerms, Type: raft.LogCommand, Data: data}
		err = errors.Join(err, encodeErr, logs.StoreLog(&entry))
	}

	if err := errors.Join(err, logs.close()); err != nil {
		t.Fatal(err)
	}
}

// newDeadPair returns the only voter and a non-voter, which have both been killed.
func newDeadPair(t *testing.T) (c *chaos, voter, reader *node) {
	t.Helper()
	c, _, reader = newPair(t)
	voter = c.leader()
	reader.kill()
	voter.kill()

	return c, voter, reader
}

// recoverPair recovers nodes of newDeadPair, and leaves their roles as they are.
func recoverPair(t *testing.T, lost bool, nodes ...*node) {
	t.Helper()
	servers := []wire.RaftServer{{Name: "n1", Address: "n1:1", Voter: true}, {Name: "n2", Address: "n2:1"}}

	for _, n := range nodes {
		if _, err := Recover(RecoverConfig{Dir: n.dir, Servers: servers, Lost: lost}); err != nil {
			t.Fatal(err)
		}
	}
}

// checkAgreement writes a mapping, and compares the states once the follower has applied it.
func (c *chaos) checkAgreement(follower *node, source wire.SourceID) {
	c.t.Helper()
	leader := c.leader().store()
	index := propose(c.t, c.ctx, leader, "", mapping(source)).Index

	s := follower.store()
	c.until("the follower has committed the leader's entries", func() bool {
		return s.raft.CommitIndex() >= index && s.View().Index() >= index
	})

	if got, want := dump(c.t, s.state), dump(c.t, leader.state); !bytes.Equal(got, want) {
		c.t.Fatalf("%s: the follower has another state than the leader:\n%s", source, difference(got, want))
	}
}

func TestRecoveredFollowerEndsWithTheLeadersState(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, tc := range []struct {
		name                 string
		phantoms, laterTerms uint64
		lost, onlyFollower   bool
		repeats              int
	}{
		{name: "a longer log", phantoms: 20},
		{name: "a longer log that was recovered twice", phantoms: 20, repeats: 1},
		{name: "entries of a term that the leader has missed", phantoms: 2, laterTerms: 1, lost: true},
		{name: "a longer log of the term that a restored leader uses again", phantoms: 20, laterTerms: 1},
		{name: "a leader that was not recovered", phantoms: 20, onlyFollower: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c, voter, follower := newDeadPair(t)
			addPhantoms(t, follower, tc.phantoms, tc.laterTerms)
			for range 1 + tc.repeats {
				recoverPair(t, tc.lost, follower)
			}
			if !tc.onlyFollower {
				recoverPair(t, tc.lost, voter)
			}

			voter.start()
			for _, source := range []wire.SourceID{"first", "second", "third"} {
				propose(t, c.ctx, c.leader().store(), "", mapping(source))
			}
			follower.start()
			c.checkAgreement(follower, "after-the-start")

			follower.kill()
			follower.start()
			c.checkAgreement(follower, "after-a-restart")
		})
	}
}

func TestRecoveredFollowerIsNotReadyWithItsOwnHistory(t *testing.T) {
	t.Parallel()
	c, voter, follower := newDeadPair(t)
	addPhantoms(t, follower, 20, 0)
	recoverPair(t, false, voter, follower)

	c.messages.set(messageFaults{only: "InstallSnapshot", dropCall: 1})
	voter.start()
	follower.start()
	s := follower.store()
	c.until("the follower reaches the leader", func() bool {
		_, err := s.readIndex(c.ctx)
		return err == nil
	})

	if err := s.CatchUp(c.ctx); !errors.Is(err, wire.ErrNoLeader) {
		t.Errorf("got %v with %d mappings that the leader lacks, want ErrNoLeader", err, s.View().CountMappings())
	}

	c.heal()
	if got := s.View().CountMappings(); got != 0 {
		t.Errorf("got %d mappings after catching up, want none", got)
	}
}

func TestRecoverRefusesNewVotersThatCouldOutvoteTheFormerOnes(t *testing.T) {
	t.Parallel()
	_, voter, _ := newDeadPair(t)
	servers := []wire.RaftServer{
		{Name: "n1", Address: "n1:1", Voter: true}, {Name: "n2", Address: "n2:1", Voter: true}, {Name: "n3", Address: "n3:1", Voter: true},
	}

	if _, err := Recover(RecoverConfig{Dir: voter.dir, Servers: servers}); !errors.Is(err, wire.ErrConflict) || field(err) != "servers" {
		t.Errorf("two new voters beside one: got %v, want ErrConflict", err)
	}
	if _, err := Recover(RecoverConfig{Dir: voter.dir, Servers: servers[:2]}); err != nil {
		t.Errorf("one new voter beside one: %v", err)
	}
}

// appendAfterRecovery appends an entry to the empty log of a dead node, as if it had led for a moment.
func appendAfterRecovery(t *testing.T, n *node) {
	t.Helper()
	logs, err := openLogStore(n.dir, n.name, func(time.Duration) {})
	if err != nil {
		t.Fatal(err)
	}

	err = logs.StoreLog(&raft.Log{Index: logs.record().RecoveredAt + 1, Term: 1, Type: raft.LogNoop})
	if err := errors.Join(err, logs.close()); err != nil {
		t.Fatal(err)
	}
}

// A log that continues the recovered snapshot would begin far behind the leader's, and Raft could not start.
func TestRecoveredFollowerStartsAfterAnInterruptedInstallation(t *testing.T) {
	t.Parallel()
	c, voter, follower := newDeadPair(t)
	addPhantoms(t, follower, 20, 0)
	recoverPair(t, false, voter, follower)
	appendAfterRecovery(t, follower)

	c.messages.set(messageFaults{only: "InstallSnapshot", dropCall: 1})
	voter.start()
	leader := c.leader().store()
	propose(t, c.ctx, leader, "", mapping("in-snapshot"))
	late := takeLateSnapshot(t, leader)

	follower.start()
	s := follower.store()
	c.until("the follower has the leader's term", func() bool { return s.raft.CurrentTerm() == late.request.Term })

	if (localHistory{raft: s.raft, logs: s.logs}).isAsRecovered() {
		t.Error("got a follower that may be rewound, want it to keep its log")
	}

	// The follower dies before its next write to the log, so its answer does not matter.
	s.logs.stop()
	var reply raft.InstallSnapshotResponse
	_ = leader.transport.InstallSnapshot(raft.ServerID(follower.name), s.transport.LocalAddr(), &late.request, &reply, bytes.NewReader(late.body))
	follower.kill()

	follower.start()
	c.messages.set(messageFaults{})
	c.checkAgreement(follower, "after-a-restart")
}

func TestRecoveredNodesAreReadyAfterARestartFromLaterSnapshots(t *testing.T) {
	t.Parallel()
	c, voter, follower := newDeadPair(t)
	recoverPair(t, true, voter, follower)
	c.heal()
	c.checkAgreement(follower, "in-snapshot")
	for _, n := range c.all() {
		snapshotNow(t, n.store())
	}

	// The leader has no new entry to send.
	follower.kill()
	follower.start()
	if s := follower.store(); (localHistory{raft: s.raft, logs: s.logs}).isAsRecovered() {
		t.Error("got a follower that may be rewound, want it to keep its snapshot")
	}
	c.heal()

	voter.kill()
	c.heal()
}

func TestCatchUpNeedsNoCommitOnANodeThatWasNeverRecovered(t *testing.T) {
	t.Parallel()
	c, _, follower := newPair(t)
	snapshotNow(t, follower.store())
	c.leader().kill()
	follower.kill()
	follower.start()

	if s := follower.store(); s.mayHaveOwnHistory() {
		t.Errorf("got a history of its own at commit %d, want none", s.raft.CommitIndex())
	}
}

func TestRecoverReportsASnapshotBeyondTheLog(t *testing.T) {
	t.Parallel()
	c, leader, follower := newPair(t)
	follower.kill()
	last := propose(t, c.ctx, leader, "", mapping("in-snapshot")).Index
	snapshotNow(t, leader)

	// The follower has stored the leader's snapshot, and has died before it deleted its log.
	if err := os.CopyFS(filepath.Join(follower.dir, snapshotDir), os.DirFS(filepath.Join(c.leader().dir, snapshotDir))); err != nil {
		t.Fatal(err)
	}

	servers := []wire.RaftServer{{Name: follower.name, Address: "n2:1", Voter: true}}
	if got, err := Recover(RecoverConfig{Dir: follower.dir, Servers: servers, Lost: true}); err != nil || got.Index < last {
		t.Errorf("got entry %d and %v, want at least entry %d", got.Index, err, last)
	}
}

func TestRecoverSkipsTermsOnceAndOnlyForVotersOfANewCluster(t *testing.T) {
	t.Parallel()
	_, voter, reader := newDeadPair(t)
	check := func(when string, n *node, want uint64) {
		t.Helper()
		logs, err := openLogStore(n.dir, n.name, func(time.Duration) {})
		if err != nil {
			t.Fatal(err)
		}

		term, err := logs.GetUint64([]byte(currentTermKey))
		if err := errors.Join(err, logs.close()); err != nil || raftterm.Recoveries(term) != want {
			t.Errorf("%s %s: got term %d and %v, want %d steps", n.name, when, term, err, want)
		}
	}

	recoverPair(t, false, voter, reader)
	check("without Lost", voter, 0)

	for _, when := range []string{"with Lost", "after a repetition"} {
		recoverPair(t, true, voter, reader)
		check(when, voter, 1)
		check(when, reader, 0)
	}
}

func TestSnapshotsAreOverruledOnlyByTheLeadersAfterARecovery(t *testing.T) {
	t.Parallel()
	own := entryID{index: 50, term: 3}
	for _, tc := range []struct {
		name              string
		recoveredAt       uint64
		expected, created entryID
		wantsOwn          bool
	}{
		{"a shorter history", own.index, entryID{30, 4}, entryID{30, 4}, false},
		{"a shorter history of the same term", own.index, entryID{30, 3}, entryID{30, 3}, false},
		{"a longer history of an older term", own.index, entryID{70, 2}, entryID{70, 2}, false},
		{"a later snapshot", own.index, entryID{70, 4}, entryID{70, 4}, true},
		{"the node's own late snapshot", own.index, entryID{70, 4}, entryID{30, 3}, true},
		{"a node that was never recovered", 0, entryID{30, 3}, entryID{30, 3}, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			logs, err := openLogStore(t.TempDir(), "n1", func(time.Duration) {})
			if err != nil {
				t.Fatal(err)
			}
			defer logs.close()
			snaps, err := openSnapshots(logs, newTestLogger())
			if err := errors.Join(err, logs.putRecord(record{RecoveredAt: tc.recoveredAt})); err != nil {
				t.Fatal(err)
			}

			snaps.discardLog = (&boundaryLog{logStore: logs}).discard
			createSnapshot(t, snaps, entryID{own.index - 1, own.term})
			createSnapshot(t, snaps, own)
			localHistory{logs: logs, snaps: snaps}.expectSnapshot(tc.expected)
			createSnapshot(t, snaps, tc.created)

			all, err := snaps.List()
			hasOwn := slices.ContainsFunc(all, func(s *raft.SnapshotMeta) bool { return s.Index == own.index })
			if err != nil || len(all) == 0 || hasOwn != tc.wantsOwn {
				t.Errorf("got %d snapshots and %v; the former one is among them: got %v, want %v", len(all), err, hasOwn, tc.wantsOwn)
			}
		})
	}
}

func createSnapshot(t *testing.T, snaps *snapshots, last entryID) {
	t.Helper()
	sink, err := snaps.Create(raft.SnapshotVersionMax, last.index, last.term, raft.Configuration{}, 1, nil)
	if err == nil {
		err = sink.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
}

// recoveredPast is the past of a recovered node, until it has entries.
type recoveredPast struct {
	compactedUpTo
	hasEntries, expects atomic.Bool
}

func (p *recoveredPast) isAsRecovered() bool    { return !p.hasEntries.Load() }
func (p *recoveredPast) expectSnapshot(entryID) { p.expects.Store(true) }

func TestInboxKeepsRecoveredDataFromOutdatedRequests(t *testing.T) {
	t.Parallel()
	const term = 5
	first := []*raft.Log{{Index: 1, Term: 1}}
	for name, commands := range map[string][]any{
		"a former leader's first entry": {&raft.AppendEntriesRequest{Term: term - 1, Entries: first}},
		"a former leader's snapshot":    {&raft.InstallSnapshotRequest{Term: term - 1, LastLogIndex: 7, LastLogTerm: 1}},
		"a first entry behind entries that Raft is still storing": {
			&raft.AppendEntriesRequest{Term: term, PrevLogEntry: 50, Entries: []*raft.Log{{Index: 51, Term: term}}},
			&raft.AppendEntriesRequest{Term: term, Entries: first},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rpcs := make(chan raft.RPC, len(commands))
				for _, command := range commands {
					rpcs <- raft.RPC{Command: command, RespChan: make(chan raft.RPCResponse, 1)}
				}

				past, in := new(recoveredPast), newInbox(arrivals{rpcs: rpcs})
				in.start(past)
				defer in.Close()

				// This loop plays a slow Raft: the inbox runs ahead as far as it can.
				for synctest.Wait(); ; {
					var rpc raft.RPC
					select {
					case rpc = <-in.Consumer():
					default:
					}
					if rpc.Command == nil {
						break
					}

					synctest.Wait()
					if request, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && request.PrevLogEntry == 50 {
						past.hasEntries.Store(true)
					}
					rpc.Respond(&raft.AppendEntriesResponse{Term: term}, nil)
					synctest.Wait()
				}

				if past.expects.Load() {
					t.Error("got a snapshot that may replace the node's own, want none")
				}
			})
		})
	}
}
