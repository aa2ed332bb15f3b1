package placement

import (
	"context"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// verdictAge is how long the leader's verdict serves for new mappings, which may come by the thousand.
const verdictAge = 250 * time.Millisecond

// verdict is what the leader's probes have shown, for the plans of all agents. It is never modified.
type verdict struct {
	// Unwell lists the clusters that get no sources.
	Unwell map[wire.ClusterName]part `json:"unwell,omitempty"`
	// Informed says that the leader has had time to hear from the nodes, so that Homes is complete.
	Informed bool `json:"informed,omitempty"`
	// Homes has the cameras that have delivered last on a cluster of a draining node. One that has
	// left may have to return.
	Homes map[wire.SourceID]wire.ClusterName `json:"homes,omitempty"`
	// Returned has those of them that did return, because no other node gets their picture.
	Returned map[wire.SourceID]bool `json:"returned,omitempty"`
}

// Raft is the part of raftstore.Store through which a Planner asks the leader and other agents.
type Raft interface {
	Network
	RaftStatus() wire.RaftStatus
	View() *state.View
	CatchUp(context.Context) error
}

// verdicts fetches the leader's verdict. The zero value has none.
type verdicts struct {
	raft Raft

	mu     sync.Mutex // held during a request, which the other callers then share
	latest verdict    // guarded by mu
	at     time.Time  // guarded by mu
}

// AskLeader makes the plans avoid the clusters that the leader finds unwell. They may then wait for
// the leader, for a second at most. Call it before the first plan.
func (p *Planner) AskLeader(raft Raft) { p.verdicts.raft = raft }

// get returns a verdict that is at most maxAge old. It is empty if the leader does not answer.
func (s *verdicts) get(v *state.View, maxAge time.Duration) verdict {
	if s.raft == nil || len(v.Nodes()) < 2 {
		return verdict{Informed: true} // there is nothing to learn
	}

	oldest := time.Now().Add(-maxAge)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.at.After(oldest) {
		return s.latest
	}

	ctx, cancel := context.WithTimeout(context.Background(), roundInterval)
	defer cancel()
	s.latest, _ = ask[verdict](ctx, s.raft, s.raft.RaftStatus().Leader, request{Verdict: true})
	s.at = time.Now()
	return s.latest
}
