package agent

import (
	"context"

	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/raftstore/state"
)

// recordFeatureLevel puts this version's rules in force. It waits for no node, because older agents
// never run beside this one: see awaitOldAgents. A node that is down returns with the new version.
func recordFeatureLevel(ctx context.Context, a *agent) error {
	if a.store.View().FeatureLevel() < int(feature.Latest) {
		record := func() state.Command { return state.RecordFeatureLevel{Level: int(feature.Latest)} }
		if err := proposeOnceLed(ctx, a, record); err != nil {
			return err
		}
		if err := awaitAppliedLevel(ctx, a); err != nil {
			return err
		}
	}

	if err := keepFormat(a); err != nil {
		return err
	}
	close(a.hasLevel)
	return nil
}

// awaitLevel delays a part that follows this version's rules until they are in force. It returns false if ctx ends first.
func (a *agent) awaitLevel(ctx context.Context) bool {
	select {
	case <-a.hasLevel:
		return true
	case <-ctx.Done():
		return false
	}
}

// awaitAppliedLevel waits until this agent has applied the level. A follower gets the leader's answer before that.
func awaitAppliedLevel(ctx context.Context, a *agent) error {
	for {
		view := a.store.View()
		if view.FeatureLevel() >= int(feature.Latest) {
			return nil
		}
		if err := a.store.WaitForIndex(ctx, view.Index()+1); err != nil {
			return err
		}
	}
}

// keepFormat notes the recorded level in the data directory, where an older agent sees it before it
// opens anything. It fails if this agent is the older one, as when it joins a newer deployment.
func keepFormat(a *agent) error {
	format := feature.DataFormat(feature.Level(a.store.View().FeatureLevel()))

	if err := a.dir.KeepFormat(format); err != nil {
		a.log.Warn("the data format cannot be noted, so an older agent would not refuse this data", "err", err)
	}
	return datadir.RefuseFormat(a.cfg.DataDir, format)
}
