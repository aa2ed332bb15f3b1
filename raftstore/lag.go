package raftstore

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
)

// maxLag is how long a follower may lack an applied entry before it is reported.
const maxLag = 10 * time.Second

// Lagging returns the followers that answer this leader's heartbeats but fall behind its log, and
// for how long each has lacked an entry. Their Staleness does not show that, because a heartbeat
// passes where a large packet is lost. The result is empty on a follower.
func (s *Store) Lagging() map[wire.NodeName]time.Duration { return s.lags.above(maxLag, time.Now()) }

// goal is an index that a follower has to reach.
type goal struct {
	index uint64
	set   time.Time
	heard time.Time // the follower's last answer
}

// lags gives each follower the leader's applied index as a goal, and a new goal when it has reached that.
type lags struct {
	gap time.Duration // a longer silence is an outage, which others report

	mu    sync.Mutex
	goals map[wire.NodeName]goal // guarded by mu
}

func newLags(gap time.Duration) *lags { return &lags{gap: gap, goals: map[wire.NodeName]goal{}} }

func (l *lags) record(follower wire.NodeName, reached, applied uint64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	g := l.goals[follower]
	if reached >= g.index || now.Sub(g.heard) >= l.gap {
		g = goal{index: applied, set: now}
	}
	g.heard = now
	l.goals[follower] = g
}

func (l *lags) above(limit time.Duration, now time.Time) map[wire.NodeName]time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()

	lagging := map[wire.NodeName]time.Duration{}
	for follower, g := range l.goals {
		if now.Sub(g.heard) >= l.gap {
			delete(l.goals, follower)
		} else if lag := g.heard.Sub(g.set); lag > limit {
			lagging[follower] = lag
		}
	}
	return lagging
}

// lagTransport records the end of each follower's log, which the answer to a heartbeat has.
type lagTransport struct {
	fullTransport
	lags    *lags
	applied func() uint64
}

func (t lagTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	err := t.fullTransport.AppendEntries(id, to, args, reply)
	if err == nil && isHeartbeat(args) {
		t.lags.record(wire.NodeName(id), reply.LastLog, t.applied(), time.Now())
	}
	return err
}
