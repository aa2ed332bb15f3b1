package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

func nodeCommand(a *app) *cobra.Command {
	return group("node", "List, label, drain and remove nodes", nodeLabel(a), nodeDrain(a))
}

// nodeRow is the output of node list for one node. It combines the node's registration
// with its agent's state in gossip and Raft.
type nodeRow struct {
	wire.Node
	Alive  bool `json:"alive"`
	Voter  bool `json:"voter"`
	Leader bool `json:"leader"`
	Owned  int  `json:"owned"`

	drained bool
}

// listNodes has the signature of a client method, for listAll.
func listNodes(c *client.Client, ctx context.Context) ([]nodeRow, error) {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}

	rows := nodeRows(nodes, status.Members)
	drained := drainedNodes(ctx, c, &status)
	for i := range rows {
		rows[i].drained = drained[rows[i].Name]
	}
	return rows, nil
}

// nodeRows joins registered nodes and gossip members by name. A new agent appears only in
// members at first, and an agent that has left appears only in nodes.
func nodeRows(nodes []wire.Node, members []wire.Member) []nodeRow {
	byName := map[wire.NodeName]nodeRow{}
	for _, n := range nodes {
		byName[n.Name] = nodeRow{Node: n}
	}
	for _, m := range members {
		row, registered := byName[m.Name]
		if !registered && !m.Alive && !m.Voter {
			continue // removed, but gossip remembers it for a while
		}
		if !registered {
			row.Node = wire.Node{Name: m.Name, Address: m.Address, Tags: notNil(m.Tags), Draining: m.Draining, Version: m.Version}
		}
		row.Alive, row.Voter, row.Leader, row.Owned = m.Alive, m.Voter, m.Leader, m.Owned
		byName[m.Name] = row
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b nodeRow) int { return cmp.Compare(a.Name, b.Name) })
}

func nodeTable(s *session, rows []nodeRow) {
	t := newTable(s.out, "NODE", "ADDRESS", "TAGS", "LABEL", "STATE", "RAFT", "OWNED", "VERSION")
	for _, r := range rows {
		state := drainState(r.Alive, r.Draining, r.drained) + nodeMarks(r.Ephemeral, r.Cordoned, r.Deleted)
		t.row(r.Name, r.Address, join(r.Tags), r.Label, state, raftRole(r.Leader, r.Voter), r.Owned, r.Version)
	}
	t.flush()
}

// nodeMarks returns what follows a node's state, as in "alive,ephemeral".
func nodeMarks(ephemeral, cordoned, deleted bool) (marks string) {
	if ephemeral {
		marks += ",ephemeral"
	}

	switch {
	case deleted:
		marks += ",deleted"
	case cordoned:
		marks += ",cordoned"
	}
	return marks
}

func nodeState(alive, draining bool) string {
	switch {
	case !alive:
		return "dead"
	case draining:
		return "draining"
	}
	return "alive"
}

// drainState is like nodeState, but tells a complete drain from one that goes on.
func drainState(alive, draining, drained bool) string {
	switch {
	case drained && alive:
		return "drained"
	case drained:
		return "off"
	}
	return nodeState(alive, draining)
}

func raftRole(leader, voter bool) string {
	switch {
	case leader:
		return "leader"
	case voter:
		return "voter"
	}
	return "reader"
}

func nodeLabel(a *app) *cobra.Command {
	var remove bool
	cmd := &cobra.Command{
		Use:               "label NODE TAG | label NODE --remove",
		Short:             "Set a node's label, which is an additional node tag",
		Args:              cobra.RangeArgs(1, 2),
		ValidArgsFunction: a.completeFrom(1, nodeNames, nil),
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			if remove == (len(args) == 2) {
				return usagef(s.cmd, "give a tag or --remove")
			}
			label := wire.NodeTag("")
			if !remove {
				label = wire.NodeTag(args[1])
				if err := label.Validate(); err != nil {
					return err
				}
			}
			node, err := s.client.LabelNode(ctx, wire.NodeName(args[0]), label)
			return s.result(node, err, func() {
				fmt.Fprintf(s.out, "%s carries %s\n", node.Name, cmp.Or(join(tagsOf(&node)), "no tag"))
			})
		}),
	}
	cmd.Flags().BoolVar(&remove, "remove", false, "remove the label")
	return cmd
}

// tagsOf returns the configured tags and the label.
func tagsOf(n *wire.Node) []wire.NodeTag {
	if n.Label == "" || slices.Contains(n.Tags, n.Label) {
		return n.Tags
	}
	return append(slices.Clone(n.Tags), n.Label)
}

func printForgotten(s *session, n *wire.Node) { fmt.Fprintf(s.out, "%s is forgotten\n", n.Name) }
