package raftstore

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

// Isolation returns the time since this node last knew that no leader takes its work over: it
// heard the leader, or more than half of the registered agents answered that they have none.
// MayTakeOver is the leader's side of that rule.
//
// Isolation never blocks. The agents are asked in the background, and only while it is being called.
func (s *Store) Isolation() time.Duration {
	staleness := s.Staleness()
	if !s.isLeaderless() {
		return staleness
	}

	select {
	case s.membership.pollWanted <- struct{}{}:
	default:
	}

	if confirmed := s.membership.leaderlessAt.Load(); confirmed != nil {
		return min(staleness, time.Since(*confirmed))
	}
	return staleness
}

func (s *Store) isLeaderless() bool { return s.Staleness() >= s.cfg.hooks.split.leaderless }

// pollLeaderless asks the agents for Isolation until the store closes.
func (m *membership) pollLeaderless() {
	for {
		select {
		case <-m.pollWanted:
		case <-m.ctx.Done():
			return
		}

		// An answer may be as old as its question.
		asked := time.Now()
		if m.mostAreLeaderless() {
			m.leaderlessAt.Store(&asked)
		}
		retry.Sleep(m.ctx, m.s.cfg.hooks.split.leaderless/2-time.Since(asked))
	}
}

// mostAreLeaderless reports whether more than half of the registered agents, this one included,
// answer that they have no leader. It asks all at once, so that the dead delay no answer.
func (m *membership) mostAreLeaderless() bool {
	ctx, cancel := context.WithCancel(m.ctx)
	defer cancel()

	nodes := m.s.countedNodes()
	needed := int64(majority(len(nodes)))

	var leaderless atomic.Int64
	var asking sync.WaitGroup
	for _, node := range nodes {
		asking.Go(func() {
			reported, answered := m.s.statusOf(ctx, node.Name)
			if answered && reported.Leaderless && leaderless.Add(1) == needed {
				cancel()
			}
		})
	}
	asking.Wait()

	return leaderless.Load() >= needed
}
