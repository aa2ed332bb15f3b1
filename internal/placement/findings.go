package placement

import (
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
)

// Findings returns the sources that cannot move, and the tags that are uneven. Only the leader
// has any. It does not block, and may be called while Run runs.
func (m *Mover) Findings() (list []wire.Finding) {
	if leads, _ := m.Leader(); !leads {
		return nil
	}
	if problems := m.problems.Load(); problems != nil {
		list = append(list, *problems...)
	}

	f := m.Planner.fleet(m.Store.View())
	for _, tag := range placedTags(f.view) {
		if moves := f.layout(tag, nil).balance(); len(moves) > 0 {
			list = append(list, unevenFinding(tag, len(moves)))
		}
	}
	return list
}

func unevenFinding(tag wire.NodeTag, moves int) wire.Finding {
	return wire.Finding{
		Grade: wire.GradeWarning, Check: findings.Placement, Notice: true, Sources: moves,
		What:    fmt.Sprintf("node tag %s is uneven: %s could move", tag, findings.Count(moves, "placed source")),
		Remedy:  "Balance it when it suits you. Each camera that moves pauses briefly.",
		Command: "framedb source balance --node-tag " + string(tag),
	}
}

// strandedFinding reports the sources of a cluster that find no room. They still work if their
// node is only draining.
func strandedFinding(l layout, from *cluster, stranded []move, dead bool) wire.Finding {
	first := stranded[0]
	f := wire.Finding{
		Grade: wire.GradeWrong, Check: findings.Placement, Cluster: from.name, Node: from.node.name, Source: first.Source, Sources: len(stranded),
		Remedy:  "Bring the node back, add a node with a cluster, or raise max_cameras. Placed sources move as soon as there is room.",
		Command: "framedb cluster list",
	}

	condition := "dead"
	if !dead {
		condition = "draining"
		f.Grade, f.Notice = wire.GradeWarning, true
	}

	subject := "source " + string(first.Source)
	if len(stranded) > 1 {
		subject += fmt.Sprintf(" and %d more", len(stranded)-1)
	}
	f.What = fmt.Sprintf("%s cannot leave the %s node %s: %s", subject, condition, from.node.name, l.whyNoRoom(first.NodeTag, first.kind))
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
