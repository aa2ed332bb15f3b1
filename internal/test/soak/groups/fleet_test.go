package groups

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// fleetFaults befall the third node, which has the cluster single.
var fleetFaults = []fault{
	{"DrainAndBalance", (*scenario).drainAndBalance},
	{"NodeIsLost", func(s *scenario) { s.loseNode(true) }},
	{"NodeIsLostWithFixedMappings", func(s *scenario) { s.loseNode(false) }},
}

// TestFleetDeliversOrCounts is TestGroupsDeliverOrCount with the near tag on two nodes.
func TestFleetDeliversOrCounts(t *testing.T) {
	t.Parallel()
	d := &deployment{pinned: map[wire.ClusterName]wire.NodeName{replicated: "node-0", single: "node-2"}}
	d.start(t, []wire.NodeTag{near, far, near})
	runScenarios(t, d, fleetFaults)
}

func (s *scenario) sourcesAndOrigin() []*source {
	return append(slices.Clone(s.sources), s.chain.origin)
}

// gatherOnThirdNode maps each source to the cluster single alone, and leaves frames waiting and pending there.
func (s *scenario) gatherOnThirdNode(placed bool) {
	s.t.Helper()
	s.anyConsumer()
	if s.chain.origin.on[near] != single {
		s.forgetChain(single)
	}

	for _, src := range s.sourcesAndOrigin() {
		for tag := range src.on {
			s.unmap(src, tag)
		}
		src.placed = placed
		s.mapTo(src, single)
	}
	s.chain.mayRestart = s.chain.mayRestart || s.chain.origin.used[remote]
	s.catchUp()

	s.startConsumers()
	s.run(12, plainWrites, plainConsumerSteps, chainWork)
	s.ingestInChain()
}

// waitMovedAway waits until the leader has moved all sources away from the third node.
func (s *scenario) waitMovedAway() {
	s.t.Helper()
	for _, src := range s.sourcesAndOrigin() {
		testkit.Until(s.t, string(src.id)+" has moved", testkit.Holds(func() bool { return s.clusterOf(src) == replicated }))
		s.moved(src, replicated)
	}
	s.catchUp()
}

// clusterOf returns the cluster of a source that has one mapping.
func (s *scenario) clusterOf(src *source) wire.ClusterName {
	s.t.Helper()
	found, err := s.api().Source(s.t.Context(), src.id)
	s.must(err)
	return found.Routes[0].Cluster
}

func (s *scenario) moved(src *source, to wire.ClusterName) {
	s.logf("%s has moved to %s", src.id, to)
	src.on[near], src.used[to] = to, true
	s.remapped(src)
}

// drainAndBalance moves the sources away from a node and back. The model gets no cause for a drop or a restart.
func (s *scenario) drainAndBalance() {
	name := s.nodes[2].Name
	s.gatherOnThirdNode(true)

	s.logf("drain %s", name)
	_, err := s.api().DrainNode(s.t.Context(), name, true)
	s.must(err)
	s.waitMovedAway()
	s.run(6, plainWrites, plainConsumerSteps, chainWork)
	s.finishDrain(name)

	_, err = s.api().DrainNode(s.t.Context(), name, false)
	s.must(err)
	s.catchUp()
	s.run(6, plainWrites, chainWork)
	s.balance()
}

// finishDrain lets the consumers work until the drain waits for no more frames. None may be left on the node then.
func (s *scenario) finishDrain(name wire.NodeName) {
	s.t.Helper()

	// The drain also waits a minute for writers that have not heard of the move. The model has none here.
	isUnfinished := func(item wire.DrainItem) bool {
		return item.Source == "" || strings.HasSuffix(item.Reason, " to finish")
	}
	testkit.Until(s.t, "the drain waits for no frame", func() error {
		status, err := s.api().DrainStatus(s.t.Context(), name)
		if err != nil || !slices.ContainsFunc(status.Pending, isUnfinished) {
			return err
		}

		s.takeAndAcknowledge()
		for _, l := range s.chain.links {
			s.takeInChain(l)
			s.finishInChain(l, forwarded)
		}
		return fmt.Errorf("it waits for %+v", status.Pending)
	})

	list, err := s.api().Groups(s.t.Context(), single)
	s.must(err)
	for _, g := range list.Groups {
		for _, q := range g.Sources {
			if q.Waiting+q.Pending > 0 {
				s.t.Fatalf("the drain waits for no frame, but %s has %+v", g.Name, q)
			}
		}
	}
}

// balance runs the command, which must move half of the sources back to the third node.
func (s *scenario) balance() {
	s.t.Helper()
	s.waitReady(single)
	s.waitReady(replicated)
	out, err := s.command(s.nodes[0], agenttest.Binary(), "source", "balance", "--node-tag", string(near)).CombinedOutput()
	if err != nil {
		s.t.Fatalf("framedb source balance: %v: %s", err, out)
	}
	s.catchUp()

	back := 0
	for _, src := range s.sourcesAndOrigin() {
		if s.clusterOf(src) == single {
			s.moved(src, single)
			back++
		}
	}

	if want := len(s.sourcesAndOrigin()) / 2; back != want {
		s.t.Fatalf("framedb source balance moved %d sources, want %d: %s", back, want, out)
	}
}

// loseNode kills the third node's agent and Redis. The leader moves placed sources, and an operator maps
// the others on the far tag. All groups must get new frames while the node is dead. They must learn of
// the loss with the first one if the leader has moved the sources, and otherwise when the node returns empty.
func (s *scenario) loseNode(placed bool) {
	s.gatherOnThirdNode(placed)
	s.forgetChain(replicated)
	for _, src := range s.sources {
		s.forget(src, replicated)
	}

	s.stopAgent(s.nodes[2], true)
	s.startConsumers() // for those that have expired with their agent
	s.check()
	waitForRedis := s.killRedis(single)
	s.dead = single
	s.destroyed(single)
	for _, l := range s.chain.links {
		l.owesRestart = true
	}

	if placed {
		s.waitMovedAway()
	} else {
		s.moveAllToFarTag()
	}

	s.passNewFrames()
	if placed {
		s.must(s.checkRestarts())
	}

	s.startAgents()
	waitForRedis()
	s.dead = ""
	s.must(testkit.TryEvery(reportInterval, testkit.PollTimeout, func() error {
		s.passNewFrames()
		return s.checkRestarts()
	}))
}

func (s *scenario) moveAllToFarTag() {
	s.t.Helper()
	for _, src := range s.sources {
		s.unmap(src, near)
		s.mapTo(src, remote)
	}
	s.moveChainToOtherTag()
	s.catchUp()
}

// passNewFrames writes a frame of each source, and waits until all groups have acknowledged it.
func (s *scenario) passNewFrames() {
	s.t.Helper()
	s.writeLastFrames()
	s.drainChain()

	testkit.Until(s.t, "the groups get new frames", func() error {
		s.takeAndAcknowledge()
		for _, sub := range s.subscriptions() {
			if last := len(sub.frames) - 1; !sub.delivery(last).acked {
				return fmt.Errorf("%v lacks frame %d", sub, last)
			}
		}
		return nil
	})
}

func (s *scenario) checkRestarts() error {
	err := s.chain.checkGaps()
	for _, sub := range s.subscriptions() {
		if !sub.restarted {
			err = errors.Join(err, fmt.Errorf("%v got no frame with restarted", sub))
		}
	}
	return err
}
