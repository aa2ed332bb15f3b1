package copies

import (
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Move returns the record with a request to replace the member on one node. Decide does that once the
// member is no writer. A forced move that could not be made otherwise takes effect at once.
//
// Errors: ErrInvalidArgument, ErrConflict, each with its field.
func Move(old Record, facts Facts, move wire.MoveStorage, now time.Time) (Record, error) {
	d := decider{Record: old.clone(), Facts: facts}
	m := d.Member(move.From)
	if m == nil {
		return old, wire.InField("from", wire.Errorf(wire.CodeInvalidArgument, "node %q has no member: give one of %s", move.From, d.nodeList()))
	}

	if m.Node == d.Origin && d.UUID == "" {
		return old, wire.InField("from", wire.Errorf(wire.CodeConflict, "node %q still has the only copy: wait until the others are complete", m.Node))
	}

	target, err := d.targetOf(m, move)
	if err != nil {
		return old, err
	}

	switch {
	case d.othersFor(m, target) >= 2:
		m.MoveTo = target
	case d.hasNothingToLose(m, target) && !move.Force && !slices.Contains(d.Writers, m.Node):
		*m = Member{Node: target, Order: d.nextOrder(Place), Away: true}
	case !move.Force:
		return old, wire.InField("from", wire.Errorf(wire.CodeConflict,
			"a move needs two other complete copies, and there are %d: wait for them, or add --force, which gives up the writes that only %s has",
			d.othersFor(m, target), m.Node))
	default:
		if err := d.force(m, target, now); err != nil {
			return old, err
		}
	}
	return d.Record, nil
}

func (d *decider) targetOf(m *Member, move wire.MoveStorage) (wire.NodeName, error) {
	free := d.freeFor(m)
	switch {
	case d.Cramped[move.To] && !move.Force:
		return "", wire.InField("to", wire.Errorf(wire.CodeConflict, "node %q lacks the room for a new copy: free space there, or choose another node", move.To))
	case move.To == m.Node && !move.Force && d.neededUpgrade(m) != "":
		return "", wire.InField("to", wire.Errorf(wire.CodeConflict, "%s", d.neededUpgrade(m)))
	case move.To == m.Node, slices.Contains(free, move.To):
		return move.To, nil
	case move.To != "":
		return "", wire.InField("to", wire.Errorf(wire.CodeConflict, "node %q cannot take the member: %s, and must not have a member yet", move.To, NodeRules))
	case len(free) > 0:
		return free[0], nil
	case move.Force:
		return m.Node, nil
	}
	return "", wire.InField("to", wire.Errorf(wire.CodeConflict,
		"no other node can take the member: %s. Add such a node, or give --to %s for a new copy on the same node", NodeRules, m.Node))
}

// force gives up a member, and with it the writes that no other member has.
func (d *decider) force(m *Member, target wire.NodeName, now time.Time) error {
	if !d.hasDatabaseBeside(m.Node) && d.UUID != "" {
		return wire.InField("from", wire.Errorf(wire.CodeConflict,
			"no other member has a database, so all data would be lost: bring %s back, or force the move of another member", m.Node))
	}

	d.Writers = slices.DeleteFunc(d.Writers, func(node wire.NodeName) bool { return node == m.Node })
	if d.Active == m.Node {
		d.Active = ""
	}

	d.Floor, d.Solo = 0, true
	d.ForcedEra, d.ForcedAt = max(d.ForcedEra, d.Era, 1, d.Reports[m.Node].Position.Era), now.UTC()
	*m = Member{Node: target, Order: d.nextOrder(Place), Away: true}
	return nil
}

// hasDatabaseBeside reports whether a member on another node may have a trusted database.
func (d *decider) hasDatabaseBeside(node wire.NodeName) bool {
	for i := range d.Members {
		m := &d.Members[i]
		report, _ := d.report(m)
		isKnownEmpty := report.State == Stopped && !d.Trusts(m, report)
		if m.Node != node && m.WasComplete && !isKnownEmpty {
			return true
		}
	}
	return false
}

func (r *Record) nodeList() string {
	var nodes []string
	for _, m := range r.Members {
		nodes = append(nodes, string(m.Node))
	}
	return strings.Join(nodes, ", ")
}
