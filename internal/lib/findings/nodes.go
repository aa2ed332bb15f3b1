package findings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/naming"
)

// These take the place of a ready phase and of a good health in answers, while a node that is down
// keeps the owner from reporting. They are never stored.
const (
	PhaseUnknown  wire.Phase  = "unknown"
	HealthUnknown wire.Health = "unknown"
)

// NodeOfData returns the node whose disk has an instance's files or its database, so that no other node can serve it.
// It returns "" if there is none.
func NodeOfData(p *wire.PersistentInstance, driver string) wire.NodeName {
	switch {
	case p.Layout().Kind == wire.FilesOnNode:
		return p.Bodies.Node
	case p.External != nil || p.Layout().HasCopies || hasPods(p, driver):
		return ""
	}
	return p.Status.Owner
}

// hasPods reports whether an instance's database is a TiDB cluster on Kubernetes.
func hasPods(p *wire.PersistentInstance, driver string) bool {
	return driver == "kubernetes" && p.External == nil && !p.InAgentPod() && !p.Layout().HasCopies
}

// needsTag reports whether an instance depends on a node with its tag: for an owner, or for its pods.
func needsTag(p *wire.PersistentInstance, driver string) bool {
	return p.Status.Owner == "" || NodeOfData(p, driver) == "" || hasPods(p, driver)
}

// IsDead reports whether a node is known not to answer.
func IsDead(s *wire.Status, node wire.NodeName) bool {
	return slices.ContainsFunc(s.Members, func(m wire.Member) bool { return m.Name == node && !m.Alive })
}

// NoAnswer returns the reason that lists show for the instances of nodes that are down. It needs at least one.
func NoAnswer(nodes ...wire.NodeName) string {
	last := len(nodes) - 1
	if last == 0 {
		return fmt.Sprintf("node %s does not answer", nodes[0])
	}

	others := make([]string, last)
	for i := range others {
		others[i] = string(nodes[i])
	}
	return fmt.Sprintf("nodes %s and %s do not answer", strings.Join(others, ", "), nodes[last])
}

// waitsForDeadNode reports whether an instance is unavailable until a dead node returns.
func waitsForDeadNode(s *wire.Status, p *wire.PersistentInstance) bool {
	return p.Status.Phase != wire.PhaseRemoving && IsDead(s, NodeOfData(p, s.Driver))
}

// deadAgents returns a finding for each dead node, which also names the instances on its disk.
func deadAgents(s *wire.Status) (list []wire.Finding) {
	onDisk := map[wire.NodeName][]*wire.PersistentInstance{}
	for i := range s.Storage {
		if p := &s.Storage[i]; waitsForDeadNode(s, p) {
			node := NodeOfData(p, s.Driver)
			onDisk[node] = append(onDisk[node], p)
		}
	}

	for _, m := range s.Members {
		if m.Alive {
			continue
		}

		f := wire.Finding{Grade: wire.GradeWarning, Check: Members, Node: m.Name, What: m.Gone(),
			Remedy: "Start it. Only if the node is gone for good, remove it.", Command: "framedb node remove " + string(m.Name)}
		if instances := onDisk[m.Name]; len(instances) > 0 {
			f.Grade = wire.GradeWrong
			f.Remedy, f.Command = remedyForData(instances)
		}

		// An agent that has missed an upgrade may run, and still look dead.
		if m.Version != "" && m.Version != s.Version {
			f.Remedy = fmt.Sprintf("It last ran version %s: upgrade it if that is older than %s. %s", m.Version, s.Version, f.Remedy)
		}
		list = append(list, f)
	}
	return list
}

// remedyForData does not advise to remove the node, which is refused while it has the data of an instance.
func remedyForData(instances []*wire.PersistentInstance) (remedy, command string) {
	remedy = fmt.Sprintf("Start it. It has the data of %s. If the node is gone for good, ", someIDs(instances))

	for _, p := range instances {
		if p.Layout().Kind == wire.FilesOnNode && p.Status.Engine != wire.EngineTiDB {
			remedy += "put its disk or a copy of a bucket's folder into another node, and adopt the bucket there."
			return remedy, fmt.Sprintf("framedb bucket adopt %s --node NEW", p.ID)
		}
	}
	return remedy + "remove each of these instances and then the node, and restore backups into new instances.", naming.List(instances[0])
}

// someIDs lists the first few instances, and counts the others.
func someIDs(instances []*wire.PersistentInstance) string {
	const shown = 5

	var ids []string
	for _, p := range instances[:min(len(instances), shown)] {
		ids = append(ids, string(p.ID))
	}

	text := strings.Join(ids, ", ")
	if more := len(instances) - shown; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
