package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/health"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/maxmemory"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// registerPause separates attempts to register. An election takes a second or two.
	registerPause = 250 * time.Millisecond
	// memoryPause is the interval for checking the node's memory.
	memoryPause = 10 * time.Second
)

// register records this node in the store once there is a leader. Until then the API
// responds, but /readyz fails.
func register(ctx context.Context, a *agent) error {
	for _, note := range config.ExtraOf(&a.cfg).Notes {
		a.log.Warn(note)
	}
	if err := awaitJoin(ctx, a); err != nil {
		return err
	}
	if err := settlePassword(ctx, a); err != nil {
		return err
	}
	if err := recordFeatureLevel(ctx, a); err != nil {
		return err
	}
	if err := a.propose(ctx, a.nodeMemory()); err != nil {
		return err
	}
	a.runLoop("registration", a.followMemory)
	return nil
}

// propose registers the node.
func (a *agent) propose(ctx context.Context, memory int64) error {
	self := state.RegisterNode{Node: wire.Node{
		Name: a.node, Address: a.reachable(a.cfg.Listen), Socket: a.cfg.Socket, SocketDir: a.cfg.SocketDir,
		DataID: a.store.DataID(), Version: version, Driver: a.driver.Name(), Memory: memory, MaxCameras: a.cfg.MaxCameras,
	}}

	err := proposeOnceLed(ctx, a, func() state.Command {
		view := a.store.View()
		registered, _ := view.Node(a.node)
		self.Node.Tags = nodeTags(a)
		a.traits(registered).setIn(&self.Node)
		self.DefaultMaxMemory = followingMaxMemory(view, &self.Node)
		return self
	})
	if err != nil {
		return err
	}

	for cluster, limit := range self.DefaultMaxMemory {
		a.log.Warn("the default max_memory follows the node's memory", "cluster", cluster, "max_memory", limit, "memory", memory)
	}
	return nil
}

// proposeOnceLed waits for a leader, and proposes a command that may be repeated. It builds the
// command anew for each leader.
func proposeOnceLed(ctx context.Context, a *agent, build func() state.Command) error {
	for {
		if err := a.store.WaitReady(ctx); err != nil {
			return err
		}

		_, err := a.store.Propose(ctx, "", build())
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
func nodeTags(a *agent) (tags []wire.NodeTag) {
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

// followMemory registers the node again when its memory differs from the registered one, as after
// a change of its limit.
func (a *agent) followMemory(ctx context.Context) {
	for ctx.Err() == nil {
		self, registered := a.store.View().Node(a.node)
		if memory := a.nodeMemory(); registered && self.Memory != memory {
			if err := a.propose(ctx, memory); err != nil && ctx.Err() == nil {
				a.log.Warn("the node's memory is not registered yet", "err", err)
			}
		}
		retry.Sleep(ctx, memoryPause)
	}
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

// memoryNoise is the fraction of its memory, as a divisor, by which a node may differ between two boots.
const memoryNoise = 64

// followingMaxMemory returns the new default max_memory of the clusters on a node whose memory differs
// from the registered one. Pods do not follow, because they have limits of their own, and would restart.
func followingMaxMemory(v *state.View, self *wire.Node) map[wire.ClusterName]int64 {
	before, registered := v.Node(self.Name)
	if !registered || before.Memory == 0 || self.Memory == 0 || self.Driver == config.KubernetesDriver {
		return nil
	}

	growth := self.Memory - before.Memory
	if max(growth, -growth) < before.Memory/memoryNoise {
		return nil
	}

	limits := map[wire.ClusterName]int64{}
	for _, c := range v.Clusters() {
		members := health.MembersOn(c, self.Name)
		if !c.MaxMemoryDefault || members == 0 {
			continue
		}

		// Redis evicts down to a lower limit at once, and nobody counts those frames. Only a kill is worse.
		if growth < 0 && c.MaxMemoryPolicy != "noeviction" && c.MaxMemory <= self.Memory/2/members {
			continue
		}

		// More memory must not lower a limit, though the tag may have got a smaller node meanwhile.
		limit := maxmemory.Default(&c.ClusterSpec, possibleNodes(v, c, self))
		if (growth > 0) == (limit > c.MaxMemory) {
			limits[c.Name] = limit
		}
	}
	return limits
}

// possibleNodes returns self, and the other nodes of known memory that may run the cluster.
func possibleNodes(v *state.View, c *wire.Cluster, self *wire.Node) []*wire.Node {
	nodes := []*wire.Node{self}
	for _, n := range v.NodesWithTag(c.NodeTag) {
		if c.Node == "" && n.Name != self.Name && n.Memory > 0 {
			nodes = append(nodes, n)
		}
	}
	return nodes
}
