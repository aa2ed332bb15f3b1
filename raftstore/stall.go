package raftstore

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
)

// stallAfter is how long a leader's write to its log may take before the others elect a new one.
const stallAfter = 10 * time.Second

var errStalled = errors.New("this node's disk hangs")

// writeTimer knows how long the log has been busy without finishing a write. It is safe for concurrent use.
type writeTimer struct {
	pending atomic.Int64
	since   atomic.Pointer[time.Time] // the latest start of a write on an idle log, or the latest end
}

// begin notes the start of a write. Call end when that has returned.
func (w *writeTimer) begin() (end func()) {
	if w.pending.Load() == 0 {
		w.since.Store(new(time.Now()))
	}
	w.pending.Add(1)

	return func() {
		w.since.Store(new(time.Now()))
		w.pending.Add(-1)
	}
}

func (w *writeTimer) hasWaited(limit time.Duration) bool {
	return w.pending.Load() > 0 && time.Since(*w.since.Load()) >= limit
}

// isStalled reports whether this node's disk hangs, and the other voters can elect a leader.
func (s *Store) isStalled() bool {
	return s.logs.writes.hasWaited(stallAfter) && s.isDispensable()
}

// isDispensable reports whether the other live voters are a majority. It relies on gossip, because a
// silent leader has no heartbeats.
func (s *Store) isDispensable() bool {
	voters, peers := s.voters(), s.directory.get()

	others := 0
	for _, voter := range voters {
		if name := wire.NodeName(voter.ID); name != s.cfg.Node && peers[name].Alive {
			others++
		}
	}
	return others >= majority(len(voters))
}

// stallTransport silences a leader whose disk hangs. Raft's main loop then waits for the disk, but its
// heartbeats would go on, and keep the office with a node that can commit nothing.
type stallTransport struct {
	fullTransport
	isStalled func() bool
}

func (t stallTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	if t.isStalled() {
		return errStalled
	}
	return t.fullTransport.AppendEntries(id, to, args, reply)
}
