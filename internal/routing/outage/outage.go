// Package outage corrects stored states for the nodes that are down. An owner stores what it observes, which
// needs the owner and a leader. Without them the last good news would stay, so the API shows it as unknown.
package outage

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/raftstore/state"
)

// Outage is what one agent knows of the nodes that are down. Its methods return a corrected copy
// of a row, or the row itself if it is current.
type Outage struct {
	view      *state.View
	driver    string
	dead      map[wire.NodeName]bool
	hasLeader bool
}

// Of returns the outage among the members of a deployment, which may be none.
func Of(v *state.View, members []wire.Member, driver string) Outage {
	o := Outage{view: v, driver: driver, dead: map[wire.NodeName]bool{}}
	for _, m := range members {
		if !m.Alive {
			o.dead[m.Name] = true
		}
		o.hasLeader = o.hasLeader || (m.Leader && m.Alive)
	}
	return o
}

// Member corrects the health of a cluster's member.
func (o Outage) Member(i *wire.Instance) *wire.Instance {
	if len(o.dead) == 0 || (i.Health != wire.HealthHealthy && i.Health != wire.HealthSyncing) {
		return i
	}

	var owner wire.NodeName
	if c, found := o.view.Cluster(i.Cluster); found {
		owner = c.Status.Owner
	}
	silent := o.unreported(owner, i.Node)
	if len(silent) == 0 {
		return i
	}
	if o.dead[i.Node] {
		silent = []wire.NodeName{i.Node}
	}

	corrected := *i
	corrected.Health, corrected.Reason = findings.HealthUnknown, findings.NoAnswer(silent...)
	return &corrected
}

// Cluster corrects the phase of a cluster, and counts only the members that are known to be ready.
func (o Outage) Cluster(c *wire.Cluster) *wire.Cluster {
	if len(o.dead) == 0 {
		return c
	}

	members := o.view.InstancesOf(c.Name)
	silent := o.unreported(c.Status.Owner, nodesOf(members)...)
	if len(silent) == 0 {
		return c
	}

	corrected := *c
	corrected.Status.ReadyMembers = 0
	for _, i := range members {
		if o.Member(i).Health == wire.HealthHealthy {
			corrected.Status.ReadyMembers++
		}
	}
	if c.Status.Phase == wire.PhaseReady {
		corrected.Status.Phase, corrected.Status.Reason = findings.PhaseUnknown, findings.NoAnswer(silent...)
	}
	return &corrected
}

// Storage corrects the phase of a persistent instance, and its copies.
func (o Outage) Storage(p *wire.PersistentInstance) *wire.PersistentInstance {
	if len(o.dead) == 0 {
		return p
	}

	corrected := *p
	corrected.Members = slices.Clone(p.Members)
	for i := range corrected.Members {
		if m := &corrected.Members[i]; m.Complete && o.dead[m.Node] {
			m.Complete, m.Synced, m.Reason = false, false, findings.NoAnswer(m.Node)
			corrected.Status.CompleteCopies--
		}
	}

	silent := o.unreported(p.Status.Owner, o.nodesWithData(p)...)
	if len(silent) == 0 {
		return &corrected
	}

	corrected.Status.Ready = wire.StorageReplicas{}
	if p.Status.Phase == wire.PhaseReady {
		corrected.Status.Phase, corrected.Status.Reason = findings.PhaseUnknown, findings.NoAnswer(silent...)
	}
	return &corrected
}

// Clusters corrects a list in place, and returns it.
func (o Outage) Clusters(list []*wire.Cluster) []*wire.Cluster {
	for i, c := range list {
		list[i] = o.Cluster(c)
	}
	return list
}

// AllStorage corrects a list in place, and returns it.
func (o Outage) AllStorage(list []*wire.PersistentInstance) []*wire.PersistentInstance {
	for i, p := range list {
		list[i] = o.Storage(p)
	}
	return list
}

// Explain names the dead nodes that have the data of an instance or a cluster. It returns "" if there are none.
func (o Outage) Explain(id wire.FrameDBID) string {
	nodes := nodesOf(o.view.InstancesOf(wire.ClusterName(id)))
	if i, found := o.view.Instance(id); found {
		nodes = nodesOf(o.view.InstancesOf(i.Cluster))
	} else if p, found := o.view.Persistent(id); found {
		nodes = o.nodesWithData(p)
	}

	if dead := o.deadAmong(nodes); len(dead) > 0 {
		return findings.NoAnswer(dead...)
	}
	return ""
}

// unreported returns the dead nodes for which a stored state is in doubt. It returns none if the state is
// still being reported: a live owner sees the servers of a dead agent itself.
func (o Outage) unreported(owner wire.NodeName, nodes ...wire.NodeName) []wire.NodeName {
	if o.hasLeader && !o.dead[owner] {
		return nil
	}
	return o.deadAmong(append(nodes, owner))
}

// deadAmong returns the dead nodes of a list, sorted and without repetitions.
func (o Outage) deadAmong(nodes []wire.NodeName) []wire.NodeName {
	dead := slices.DeleteFunc(slices.Clone(nodes), func(n wire.NodeName) bool { return !o.dead[n] })
	slices.Sort(dead)
	return slices.Compact(dead)
}

func (o Outage) nodesWithData(p *wire.PersistentInstance) []wire.NodeName {
	nodes := []wire.NodeName{findings.NodeOfData(p, o.driver)}
	for _, m := range p.Members {
		nodes = append(nodes, m.Node)
	}
	return nodes
}

func nodesOf(members []*wire.Instance) (nodes []wire.NodeName) {
	for _, i := range members {
		nodes = append(nodes, i.Node)
	}
	return nodes
}
