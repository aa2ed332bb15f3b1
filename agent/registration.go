package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// registerPause is between tries to register; elections take a second or two.
	registerPause = 250 * time.Millisecond
	// versionsPause is how often an agent looks whether an upgrade has come to its
	// end, where gossip does not tell.
	versionsPause = 10 * time.Second
)

// What an agent does not know it drops from the rows of the store. So an addition
// to them is proposed only once every registered agent keeps it, which each tells
// by gossip as cluster.Meta.Fields. These are the additions, in their order.
const (
	fieldsMemory       = 1 // wire.Node.Memory and wire.ClusterSpec.MaxMemoryDefault
	fieldsSubfolders   = 2 // wire.IngestDirectory.Subfolders
	fieldsAddress      = 3 // wire.ClusterStatus.StableAddress
	fieldsFailoverUser = 4 // no field: the agent starts failovers as a Sentinel user of its own
	fieldsKept         = fieldsFailoverUser
)

// register tells the others what this node is, once there is a leader. Until
// then the API answers and /readyz does not.
func (a *agent) register(ctx context.Context) error {
	for _, note := range a.cfg.notes {
		a.log.Warn(note)
	}
	if err := a.awaitJoin(ctx); err != nil {
		return err
	}
	memory := int64(0)
	if a.allKnowMemory() {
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
	a.life.started("registration", func(stop context.Context) error {
		cancel()
		return wait(stop, done)
	})
	return nil
}

// propose registers the node with so much memory, 0 for none.
func (a *agent) propose(ctx context.Context, memory int64) error {
	self := state.RegisterNode{Node: wire.Node{
		Name: a.node, Address: a.reachable(), Socket: a.cfg.Socket, SocketDir: a.cfg.SocketDir,
		DataID: a.store.DataID(), Version: version, Driver: a.driver.Name(), Memory: memory,
	}}
	for {
		if err := a.store.WaitReady(ctx); err != nil {
			return err
		}
		self.Node.Tags = a.nodeTags()
		_, err := a.store.Propose(ctx, "", self)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !errors.Is(err, wire.ErrNoLeader) && !errors.Is(err, wire.ErrOutcomeUnknown):
			return err
		}
		a.log.Info("the leader is lost before this node is registered; trying again", "err", err)
		select {
		case <-time.After(registerPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// nodeTags are those of the configuration. One that earlier versions read as a
// number keeps that name where clusters go by it.
func (a *agent) nodeTags() (tags []wire.NodeTag) {
	view := a.store.View()
	for _, tag := range a.cfg.NodeTags {
		before, changed := a.cfg.former.tags[tag]
		if !changed || len(view.ClustersOnTag(before)) == 0 {
			tags = append(tags, tag)
			continue
		}
		a.log.Warn("clusters go by what earlier versions made of a node tag, which stays; write it as it is used", "typed", tag, "write", fmt.Sprintf("node_tag: [%q]", before))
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
		if a.allKnowMemory() {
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

func (a *agent) allKnowMemory() bool {
	return allKeep(fieldsMemory, a.node, a.gossip.Members(), a.store.View().Nodes())
}

func (a *agent) allKeepAddress() bool {
	return allKeep(fieldsAddress, a.node, a.gossip.Members(), a.store.View().Nodes())
}

func (a *agent) allHaveFailoverUser() bool {
	return allKeep(fieldsFailoverUser, a.node, a.gossip.Members(), a.store.View().Nodes())
}

// allKeep reports whether this agent and all that are registered keep so many
// additions. A node that has registered its memory kept that then; one that
// gossip has not seen may be of any version.
func allKeep(fields int, self wire.NodeName, members []cluster.Member, nodes []*wire.Node) bool {
	keeps := map[wire.NodeName]bool{self: true}
	for _, m := range members {
		keeps[m.Name] = keeps[m.Name] || m.Meta.Fields >= fields
	}
	return !slices.ContainsFunc(nodes, func(n *wire.Node) bool { return !keeps[n.Name] && (n.Memory == 0 || fields > fieldsMemory) })
}

// nodeMemory is what the FrameDBs of this node can use, in bytes; 0 if unknown.
// Processes of the agent's are in its cgroup, pods are not.
func (a *agent) nodeMemory() int64 {
	memory := process.MachineMemory()
	if a.driver.Name() != kubernetesDriver {
		memory = min(memory, memoryLimits().process)
	}
	return memory
}
