package agent

import (
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/raftstore/state"
)

// featureLevelPause separates the attempts to record the feature level.
const featureLevelPause = time.Second

// followFeatureLevel records this agent's feature level in the store once all agents have it.
func (a *agent) followFeatureLevel(ctx context.Context) error {
	if a.recordFeatureLevel(ctx) {
		return nil
	}

	ctx, cancel := context.WithCancel(context.Background())
	done := a.background("feature level", func() error {
		for retry.Sleep(ctx, featureLevelPause) {
			if a.recordFeatureLevel(ctx) {
				break
			}
		}
		return nil
	})
	a.lifecycle.started("feature level", func(stop context.Context) error {
		cancel()
		return wait(stop, done)
	})

	return nil
}

// recordFeatureLevel makes one attempt, and reports whether the level is recorded now.
func (a *agent) recordFeatureLevel(ctx context.Context) bool {
	isRecorded := func() bool { return a.store.View().FeatureLevel() >= featureLevel }
	isDue := func() bool { return mayRecordLevel(a.node, a.gossip.Members(), a.store.View().Nodes()) }
	if isRecorded() || !isDue() {
		return isRecorded()
	}

	// The level cannot be taken back, so the list of agents must be the leader's.
	err := a.store.CatchUp(ctx)
	if err == nil && !isRecorded() && isDue() {
		_, err = a.store.Propose(ctx, "", state.RecordFeatureLevel{Level: featureLevel})
	}
	if err != nil {
		a.log.Debug("the feature level is not recorded yet", "err", err)
	}

	return isRecorded()
}

// mayRecordLevel reports whether all agents have this agent's feature level, including those that
// have joined but are not registered yet.
func mayRecordLevel(self wire.NodeName, members []cluster.Member, nodes []*wire.Node) bool {
	isOlder := func(m cluster.Member) bool { return m.Alive && m.Meta.Fields < featureLevel }

	return allSupport(featureLevel, self, members, nodes) && !slices.ContainsFunc(members, isOlder)
}

// agentsBelowLevel returns the registered agents that lack a feature level.
func (a *agent) agentsBelowLevel(level int) []wire.NodeName {
	v := a.store.View()
	members := a.gossip.Members()
	older := unsupportingAgents(level, a.node, members, v.Nodes())
	if v.FeatureLevel() < level {
		return older
	}

	// All agents once had the level, so one that is down does not count as old.
	return slices.DeleteFunc(older, func(name wire.NodeName) bool {
		return !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Name == name && m.Alive })
	})
}
