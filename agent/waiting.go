package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// explainInterval is how often a starting agent works out why it still waits.
	explainInterval = 2 * time.Second
	// explainRepeatInterval is the interval at which an unchanged reason is logged again.
	explainRepeatInterval = time.Minute
	// maxProbed bounds the other agents that are probed each time.
	maxProbed = 3
)

// awaitJoin waits until the store is ready. Meanwhile the log and /readyz say why it
// is not.
func awaitJoin(ctx context.Context, a *agent) error {
	explaining, stop := context.WithCancel(ctx)
	done := a.background("join diagnosis", func() error {
		explainWaiting(explaining, a)
		return nil
	})
	err := a.store.WaitReady(ctx)
	stop()
	<-done
	a.waiting.Store(nil)
	return err
}

func explainWaiting(ctx context.Context, a *agent) {
	var logged time.Time
	for retry.Sleep(ctx, explainInterval) {
		reason := addWhyNotFounding(ctx, a, whyWaiting(ctx, a))
		if ctx.Err() != nil {
			return
		}
		if before := a.waiting.Swap(&reason); before == nil || *before != reason || time.Since(logged) > explainRepeatInterval {
			a.log.Warn("the agent is not ready yet", "reason", reason)
			logged = time.Now()
		}
	}
}

// whyWaiting explains why the agent is not ready. It checks the steps of joining in order:
// finding agents through gossip, connecting to them, and having enough of them.
func whyWaiting(ctx context.Context, a *agent) string {
	if err := a.store.Problem(); err != nil {
		return wire.AsError(err).Message
	}
	raft := a.store.RaftStatus()
	others := slices.DeleteFunc(slices.Clone(a.gossip.Members()), func(m cluster.Member) bool { return !m.Alive || m.Name == a.node })
	switch {
	case raft.Leader != "" || len(raft.Servers) == 1:
		return "it is reading the Raft log"
	case len(others) == 0 && len(a.cfg.Join) == 0:
		return "it needs other agents, but join is not set. Set join to their gossip addresses."
	case len(others) == 0:
		reason := "it has found no other agent at " + strings.Join(a.cfg.Join, ", ")
		if err := a.gossip.JoinError(); err != nil {
			reason = wire.AsError(err).Message
			if errors.Is(err, wire.ErrForbidden) {
				return reason
			}
		}
		return reason + ". If they are running, check that all have the setting join, because a standalone agent accepts no others. " +
			"Also check that they have the same gossip_label, and that the port is open for TCP and UDP."
	}
	for _, m := range others[:min(len(others), maxProbed)] {
		if err := a.probe(ctx, &m); err != nil {
			return fmt.Sprintf("it cannot connect to agent %s at %s: %v. Check that it runs, and open the port between the nodes.", m.Name, m.Meta.Raft, err)
		}
	}
	return missingAgents(a.cfg.Expect, others, raft.Servers)
}

// probe connects to another agent's Raft port.
func (a *agent) probe(ctx context.Context, m *cluster.Member) error {
	ctx, cancel := context.WithTimeout(ctx, explainInterval)
	defer cancel()

	conn, err := a.raftNetwork.Dial(ctx, m.Meta.Raft)
	if err != nil {
		return err
	}
	return conn.Close()
}

func missingAgents(expect int, others []cluster.Member, servers []wire.RaftServer) string {
	var seen, dead []string
	for _, m := range others {
		seen = append(seen, string(m.Name))
	}
	for _, s := range servers {
		if s.Voter && !s.Alive {
			dead = append(dead, string(s.Name))
		}
	}
	switch {
	case len(dead) > 0:
		return fmt.Sprintf("there is no leader, and these voters are down: %s. Start them; if they are lost for good, see framedb raft recover --help.", strings.Join(dead, ", "))
	case len(servers) == 0 && len(others)+1 < expect:
		return fmt.Sprintf("expect is %d, but it sees only itself and %s. Start the other agents, or run framedb doctor on them.", expect, strings.Join(seen, ", "))
	case len(servers) == 0 && expect == 0:
		return "it sees other agents, but no leader has admitted it yet. If this is a new deployment, set expect to the number of agents."
	}
	return "it waits for the election of a leader. If this persists, run framedb doctor on the other nodes."
}
