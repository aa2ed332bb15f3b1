package raftstore

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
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

// Issue 66.
func TestRecoveredFollowerEndsWithTheLeadersState(t *testing.T) {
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
