package placement

import (
	"fmt"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

// Findings returns the sources that cannot move, the tags that are uneven, and the nodes that take
// no sources. Only the leader has any. It does not block, and may be called while Run runs.
func (m *Mover) Findings() (list []wire.Finding) {
	if leads, _ := m.Leader(); !leads {
		return nil
	}
	if problems := m.problems.Load(); problems != nil {
		list = append(list, *problems...)
	}

	f := m.Planner.fleet(m.Store.View())
	if latest := m.verdict.Load(); latest != nil {
		f.verdict = *latest
	}

	for _, tag := range placedTags(f.view) {
		// A balance would send the sources back that have just fled. Their own finding advises it.
		hasFled := slices.ContainsFunc(list, func(other wire.Finding) bool { return other.Command == balanceCommand(tag) })
		if moves := f.layout(tag, nil).balance(); len(moves) > 0 && !hasFled {
			list = append(list, unevenFinding(tag, len(moves)))
		}
		list = append(list, f.unusedNodeFindings(tag)...)
	}
	return list
}

// unusedNodeFindings reports the live nodes that get no sources, on a tag whose nodes have clusters of their own.
func (f *fleet) unusedNodeFindings(tag wire.NodeTag) (list []wire.Finding) {
	hasCluster := map[wire.NodeName]bool{}
	prefix := ""
	var sibling wire.ClusterSpec
	for _, c := range f.view.ClustersOnTag(tag) {
		hasCluster[nodeOf(c)] = true
		if name, found := strings.CutSuffix(string(c.Name), "-"+string(c.Node)); found && c.Node != "" {
			prefix, sibling = name, c.ClusterSpec
		}
	}
	if prefix == "" {
		return nil
	}

	for _, n := range f.view.Nodes() {
		notice := wire.Finding{Grade: wire.GradeWarning, Check: findings.Placement, Notice: true, Node: n.Name}
		switch {
		case !f.alive[n.Name] || !n.Carries(tag):
			continue
		case n.Draining:
			notice.What = fmt.Sprintf("node %s gets no sources of %s, because it is drained", n.Name, tag)
			notice.Remedy = "If its maintenance is over, end the drain."
			notice.Command = fmt.Sprintf("framedb node drain %s --undo", n.Name)
		case !hasCluster[n.Name]:
			notice.What = fmt.Sprintf("node %s gets no sources of %s, because it has no cluster", n.Name, tag)
			notice.Remedy = "Create one, with the settings of the other nodes' clusters."
			notice.Command = findings.EachNodeCommand(prefix, sibling)
		default:
			continue
		}
		list = append(list, notice)
	}
	return list
}

func unevenFinding(tag wire.NodeTag, moves int) wire.Finding {
	return wire.Finding{
		Grade: wire.GradeWarning, Check: findings.Placement, Notice: true, Sources: moves,
		What:    fmt.Sprintf("node tag %s is uneven: %s could move", tag, findings.Count(moves, "placed source")),
		Remedy:  "Balance it when it suits you. Each camera that moves pauses briefly.",
		Command: balanceCommand(tag),
	}
}

func balanceCommand(tag wire.NodeTag) string {
	return "framedb source balance --node-tag " + string(tag)
}

// strandedFinding reports the sources of a cluster that find no room. They still work if their
// node is only draining.
func strandedFinding(l layout, from *cluster, stranded []move, why condition) wire.Finding {
	first := stranded[0]
	f := wire.Finding{
		Grade: wire.GradeWrong, Check: findings.Placement, Cluster: from.name, Node: from.node.name, Source: first.Source, Sources: len(stranded),
		Remedy:  "Bring the node back, add a node with a cluster, or raise max_cameras. Placed sources move as soon as there is room.",
		Command: "framedb cluster list",
	}

	if why == draining {
		f.Grade, f.Notice = wire.GradeWarning, true
	}

	subject := "source " + string(first.Source)
	if len(stranded) > 1 {
		subject += fmt.Sprintf(" and %d more", len(stranded)-1)
	}
	f.What = fmt.Sprintf("%s cannot leave the %s node %s: %s", subject, why, from.node.name, l.whyNoRoom(first.NodeTag, first.kind))
	return f
}

func refusedFinding(d departure, err error) wire.Finding {
	return wire.Finding{
		Grade: wire.GradeWarning, Check: findings.Placement, Cluster: d.Cluster, Node: d.node, Source: d.Source,
		What:    fmt.Sprintf("source %s cannot move from %s to %s: %v", d.Source, d.Cluster, d.to.name, err),
		Remedy:  "Remove the cause, or choose another cluster. The leader retries by itself.",
		Command: fmt.Sprintf("framedb source reassign %s CLUSTER --node-tag %s", d.Source, d.NodeTag),
	}
}
