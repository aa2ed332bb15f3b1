package state

import "github.com/framedb/framedb/client/wire"

// CloudLevel is the feature level of the agents that know data format 9.
const CloudLevel = 12

// HasCloud reports whether the rules of data format 9 are in force: those for ephemeral, cordoned
// and deleted nodes.
func (v *View) HasCloud() bool { return v.FeatureLevel() >= CloudLevel }

// MarkNodeDeleted sets a node's Deleted, until its agent registers again. It needs data format 9.
//
// Result: wire.Node. Errors: ErrNotFound.
type MarkNodeDeleted struct {
	Name wire.NodeName `json:"name"`
}

// Type implements Command.
func (MarkNodeDeleted) Type() CommandType { return "node.mark_deleted" }

func (c MarkNodeDeleted) apply(t *tx) (any, error) {
	old, err := t.node(c.Name)
	if err != nil || old.Deleted {
		return old, err
	}

	row := *old
	row.Deleted, row.ModifyIndex = true, t.index
	t.put(wire.TableNodes, &row)
	return &row, nil
}

// isDrainedByUser reports whether a node would be draining without its cordon.
func isDrainedByUser(n *wire.Node) bool { return n.DrainRequested || (n.Draining && !n.Cordoned) }

// setDrain combines a user's drain with the node's cordon. Without a cordon, the row is the one
// that agents before data format 9 store.
func setDrain(n *wire.Node, byUser bool) {
	n.Draining = byUser || n.Cordoned
	n.DrainRequested = byUser && n.Cordoned
}
