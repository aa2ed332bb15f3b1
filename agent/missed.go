package agent

import (
	"context"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/retry"
)

const (
	// missedInterval is the pause between two probes of the agents that gossip considers dead. It also limits a probe.
	missedInterval = 3 * time.Second
	// missedAnswers is how many probes such an agent must answer. One that shuts down still answers
	// for a moment after it has left gossip.
	missedAnswers = 3
)

// missedAgents knows the agents that answer on their Raft port although gossip considers them dead, as
// when a gossip port is blocked. The leader learns that from its heartbeats, but the others must ask.
//
// It is safe for concurrent use.
type missedAgents struct {
	mu     sync.Mutex
	scores map[wire.NodeName]int // guarded by mu
}

// note takes the answers of one round, which has asked all agents that gossip considers dead. An agent
// that counts as alive may miss one round, because a busy one does.
func (m *missedAgents) note(answered map[wire.NodeName]bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	scores := map[wire.NodeName]int{}
	for name, answers := range answered {
		if answers {
			scores[name] = min(m.scores[name], missedAnswers) + 1
		} else if m.scores[name] > missedAnswers {
			scores[name] = missedAnswers
		}
	}
	m.scores = scores
}

func (m *missedAgents) isAlive(name wire.NodeName) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.scores[name] >= missedAnswers
}

// probeMissed keeps a.missed up to date until ctx ends.
func probeMissed(ctx context.Context, a *agent) {
	for retry.Sleep(ctx, retry.NextTick(missedInterval)) {
		a.missed.note(askMissed(ctx, a))
	}
}

func askMissed(ctx context.Context, a *agent) map[wire.NodeName]bool {
	ctx, cancel := context.WithTimeout(ctx, missedInterval)
	defer cancel()

	var mu sync.Mutex
	var asking sync.WaitGroup
	answered := map[wire.NodeName]bool{}
	for _, name := range lostByGossip(a) {
		asking.Go(func() {
			answers := a.store.Answers(ctx, name)

			mu.Lock()
			defer mu.Unlock()
			answered[name] = answers
		})
	}
	asking.Wait()
	return answered
}

// lostByGossip returns the registered agents that gossip considers dead, or has not seen since this one started.
func lostByGossip(a *agent) (lost []wire.NodeName) {
	alive := map[wire.NodeName]bool{a.node: true}
	for _, m := range a.gossip.Members() {
		if m.Alive {
			alive[m.Name] = true
		}
	}

	for _, n := range a.store.View().Nodes() {
		if !alive[n.Name] {
			lost = append(lost, n.Name)
		}
	}
	return lost
}

// servers returns Raft's servers. Those that only gossip misses are alive.
func (a *agent) servers() []wire.RaftServer {
	servers := a.store.RaftStatus().Servers
	for i, s := range servers {
		servers[i].Alive = s.Alive || a.missed.isAlive(s.Name)
	}
	return servers
}
