package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// registerPause separates attempts to register. An election takes a second or two.
	registerPause = 250 * time.Millisecond
	// versionsPause is the interval for checking whether an upgrade has finished, in case
	// gossip reports no change.
	versionsPause = 10 * time.Second
)

// Feature levels, in order. An agent drops unknown fields from the store's rows, so a new
// field is proposed only when every registered agent supports it. Each agent gossips its
// level as cluster.Meta.Fields.
const (
	featureMemory       = 1 // wire.Node.Memory and wire.ClusterSpec.MaxMemoryDefault
	featureSubfolders   = 2 // wire.IngestDirectory.Subfolders
	featureAddress      = 3 // wire.ClusterStatus.StableAddress
	featureFailoverUser = 4 // no field: the agent starts failovers as a Sentinel user of its own
	featureGroups       = 5 // the commands and tables of recorded groups
	featureVideo        = 6 // cameras, recordings and the other fields of data format 3
	featureStages       = 7 // stages and the other fields of data format 4

	featureFleet = state.FleetLevel // data format 5; from here on, the store records the level
	featureLevel = featureFleet
)

// dataFormat returns the newest data format that an agent of a feature level knows.
// docs/upgrading.md names versions by it.
func dataFormat(level int) int {
	switch {
	case level > featureLevel:
		return 0 // only that later version knows
	case level >= featureFleet:
		return 5
	case level >= featureStages:
		return 4
	case level >= featureVideo:
		return 3
	case level >= featureGroups:
		return 2
	}
	return 1
}

// register records this node in the store once there is a leader. Until then the API
// responds, but /readyz fails.
func (a *agent) register(ctx context.Context) error {
	for _, note := range config.ExtraOf(&a.cfg).Notes {
		a.log.Warn(note)
	}
	if err := a.awaitJoin(ctx); err != nil {
		return err
	}
	// This comes first, so that a new deployment has its level when its agents are ready.
	if err := a.followFeatureLevel(ctx); err != nil {
		return err
	}
	memory := int64(0)
	if a.allSupportMemory() {
		memory = a.nodeMemory()
	}
	if err := a.propose(ctx, memory); err != nil || memory > 0 {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := a.background("registration", func() error {
		a.registerMemory(ctx)
		return nil
	})
	a.lifecycle.started("registration", func(stop context.Context) error {
		cancel()
		return wait(stop, done)
	})
	return nil
}

// propose registers the node. A memory of 0 omits that field.
func (a *agent) propose(ctx context.Context, memory int64) error {
	self := state.RegisterNode{Node: wire.Node{
		Name: a.node, Address: a.reachable(a.cfg.Listen), Socket: a.cfg.Socket, SocketDir: a.cfg.SocketDir,
		DataID: a.store.DataID(), Version: version, Driver: a.driver.Name(), Memory: memory,
	}}
	for {
		if err := a.store.WaitReady(ctx); err != nil {
			return err
		}
		self.Node.Tags = a.nodeTags()
		if a.store.View().HasFleet() {
			self.Node.MaxCameras = a.cfg.MaxCameras
		}
		_, err := a.store.Propose(ctx, "", self)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !errors.Is(err, wire.ErrNoLeader) && !errors.Is(err, wire.ErrOutcomeUnknown):
			return err
		}
		a.log.Info("lost the leader while registering this node; retrying", "err", err)
		if !retry.Sleep(ctx, registerPause) {
			return ctx.Err()
		}
	}
}

// nodeTags returns the configured tags. A tag that earlier versions parsed as a number
// keeps its former spelling while clusters use it.
func (a *agent) nodeTags() (tags []wire.NodeTag) {
	view := a.store.View()
	for _, tag := range a.cfg.NodeTags {
		before, changed := config.FormerTag(&a.cfg, tag)
		if !changed || len(view.ClustersOnTag(before)) == 0 {
			tags = append(tags, tag)
			continue
		}
		a.log.Warn("keeping a node tag as earlier versions parsed it, because clusters use it; update the configuration", "typed", tag, "write", fmt.Sprintf("node_tag: [%q]", before))
		if tags = append(tags, before); len(view.ClustersOnTag(tag)) > 0 {
			tags = append(tags, tag)
		}
	}
	return tags
}

// registerMemory registers again, with the node's memory, once all agents know
// that field.
func (a *agent) registerMemory(ctx context.Context) {
	for {
		changed := a.gossip.Changed()
		if a.allSupportMemory() {
			if err := a.propose(ctx, a.nodeMemory()); err == nil || ctx.Err() != nil {
				return
			} else {
				a.log.Warn("the node's memory is not registered yet", "err", err)
			}
		}
		select {
		case <-changed:
		case <-time.After(versionsPause):
		case <-ctx.Done():
			return
		}
	}
}

func (a *agent) allSupportMemory() bool {
	return allSupport(featureMemory, a.node, a.gossip.Members(), a.store.View().Nodes())
}

func (a *agent) allSupportAddress() bool {
	return len(a.agentsBelowLevel(featureAddress)) == 0
}

func (a *agent) allHaveFailoverUser() bool {
	return len(a.agentsBelowLevel(featureFailoverUser)) == 0
}

// allSupport reports whether all registered agents support a feature level. An agent that
// gossip has not seen may have any version, so it counts as lacking support. However, a
// node that has registered its memory size is known to support featureMemory.
func allSupport(level int, self wire.NodeName, members []cluster.Member, nodes []*wire.Node) bool {
	return len(unsupportingAgents(level, self, members, nodes)) == 0
}

// unsupportingAgents returns the registered agents that keep allSupport from being true.
func unsupportingAgents(level int, self wire.NodeName, members []cluster.Member, nodes []*wire.Node) (names []wire.NodeName) {
	supports := map[wire.NodeName]bool{self: true}
	for _, m := range members {
		supports[m.Name] = supports[m.Name] || m.Meta.Fields >= level
	}
	for _, n := range nodes {
		if !supports[n.Name] && (n.Memory == 0 || level > featureMemory) {
			names = append(names, n.Name)
		}
	}
	return names
}

// nodeMemory returns the bytes available to this node's instances, or 0 if unknown. Child
// processes share the agent's cgroup; pods do not.
func (a *agent) nodeMemory() int64 {
	memory := process.MachineMemory()
	if a.driver.Name() != config.KubernetesDriver {
		memory = min(memory, memoryLimits().process)
	}
	return memory
}
