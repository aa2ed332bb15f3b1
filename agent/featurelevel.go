package agent

import (
	"context"
	"time"

	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/feature"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/raftstore/state"
)

// featureLevelPause separates the attempts to record the feature level.
const featureLevelPause = time.Second

// followFeatureLevel records this agent's feature level in the store once all agents have it.
func followFeatureLevel(ctx context.Context, a *agent) error {
	if recordFeatureLevel(ctx, a) {
		return keepFormat(a)
	}

	a.lifecycle.started("feature level", a.startLoop("feature level", func(ctx context.Context) error {
		for retry.Sleep(ctx, featureLevelPause) {
			if recordFeatureLevel(ctx, a) {
				return keepFormat(a)
			}
		}
		return nil
	}))

	return nil
}

// keepFormat notes the recorded level in the data directory, where an older agent sees it before it
// opens anything. It fails if this agent is the older one, as when it joins a newer deployment.
func keepFormat(a *agent) error {
	level := feature.Level(a.store.View().FeatureLevel())
	format := feature.DataFormat(feature.Latest) + int(level-feature.Latest)

	if err := a.dir.KeepFormat(format); err != nil {
		a.log.Warn("the data format cannot be noted, so an older agent would not refuse this data", "err", err)
	}
	return datadir.RefuseFormat(a.cfg.DataDir, format)
}

// recordFeatureLevel makes one attempt, and reports whether the level is recorded now.
func recordFeatureLevel(ctx context.Context, a *agent) bool {
	isRecorded := func() bool { return a.store.View().FeatureLevel() >= int(feature.Latest) }
	isDue := func() bool { return len(a.agents().Below(feature.Latest, feature.Registered|feature.Running)) == 0 }
	if isRecorded() || !isDue() {
		return isRecorded()
	}

	// The level cannot be taken back, so the list of agents must be the leader's.
	err := a.store.CatchUp(ctx)
	if err == nil && !isRecorded() && isDue() {
		_, err = a.store.Propose(ctx, "", state.RecordFeatureLevel{Level: int(feature.Latest)})
	}
	if err != nil {
		a.log.Debug("the feature level is not recorded yet", "err", err)
	}

	return isRecorded()
}

// features returns the gate that the agent's parts ask before they use a feature level.
func (a *agent) features() feature.Gate {
	return func(level feature.Level) []wire.NodeName { return a.agents().Below(level, feature.Registered) }
}

// agents returns what gossip and the store know about the levels of all agents.
func (a *agent) agents() feature.Agents {
	view := a.store.View()

	return feature.Agents{
		Self: a.node, Members: memberLevels(a.gossip.Members()),
		Nodes: view.Nodes(), Recorded: feature.Level(view.FeatureLevel()),
	}
}

func memberLevels(members []cluster.Member) []feature.Member {
	levels := make([]feature.Member, len(members))
	for i, m := range members {
		levels[i] = feature.Member{Name: m.Name, Level: feature.Level(m.Meta.Fields), Alive: m.Alive}
	}

	return levels
}
