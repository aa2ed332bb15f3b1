package clusters

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

func nodeCommand(a *command.App) *cobra.Command {
	return command.Group("node", "List, label, drain and remove nodes", nodeLabel(a), nodeDrain(a))
}

// nodeRow is the output of node list for one node. It combines the node's registration
// with its agent's state in gossip and Raft.
type nodeRow struct {
	wire.Node
	Alive    bool   `json:"alive"`
	Voter    bool   `json:"voter"`
	Leader   bool   `json:"leader"`
	Owned    int    `json:"owned"`
	DiskFree *int64 `json:"disk_free,omitempty"`

	drained bool
}

func (r *nodeRow) freeDisk() string {
	if r.DiskFree == nil {
		return ""
	}
	return command.FormatBytes(*r.DiskFree)
}

func (r *nodeRow) state() string {
	return DrainState(r.Alive, r.Draining, r.drained) + NodeMarks(r.Ephemeral, r.Cordoned, r.Deleted)
}

// listNodes has the signature of a client method, for ListAll.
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
	drained := DrainedNodes(ctx, c, &status)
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
			row.Node = wire.Node{Name: m.Name, Address: m.Address, Tags: command.NotNil(m.Tags), Draining: m.Draining, Version: m.Version}
		}
		row.Alive, row.Voter, row.Leader, row.Owned = m.Alive, m.Voter, m.Leader, m.Owned
		row.DiskFree = m.DiskFree
		byName[m.Name] = row
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b nodeRow) int { return cmp.Compare(a.Name, b.Name) })
}

func nodeTable(s *command.Session, rows []nodeRow) {
	t := command.NewTable(s.Out, "NODE", "ADDRESS", "TAGS", "LABEL", "STATE", "RAFT", "OWNED", "VERSION", "FREE DISK")
	for _, r := range rows {
		t.Row(r.Name, r.Address, command.Join(r.Tags), r.Label, r.state(), RaftRole(r.Leader, r.Voter), r.Owned, r.Version, r.freeDisk())
	}
	t.Flush()
}

// NodeMarks returns what follows a node's state, as in "alive,ephemeral".
func NodeMarks(ephemeral, cordoned, deleted bool) (marks string) {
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

func NodeState(alive, draining bool) string {
	switch {
	case !alive:
		return "dead"
	case draining:
		return "draining"
	}
	return "alive"
}

// DrainState is like nodeState, but tells a complete drain from one that goes on.
func DrainState(alive, draining, drained bool) string {
	switch {
	case drained && alive:
		return "drained"
	case drained:
		return "off"
	}
	return NodeState(alive, draining)
}

func RaftRole(leader, voter bool) string {
	switch {
	case leader:
		return "leader"
	case voter:
		return "voter"
	}
	return "reader"
}

func nodeLabel(a *command.App) *cobra.Command {
	var remove bool
	cmd := &cobra.Command{
		Use:               "label NODE TAG | label NODE --remove",
		Short:             "Set a node's label, which is an additional node tag",
		Args:              cobra.RangeArgs(1, 2),
		ValidArgsFunction: a.CompleteFrom(1, command.NodeNames, nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			if remove == (len(args) == 2) {
				return command.Usagef(s.Cmd, "give a tag or --remove")
			}
			label := wire.NodeTag("")
			if !remove {
				label = wire.NodeTag(args[1])
				if err := label.Validate(); err != nil {
					return err
				}
			}
			node, err := s.Client.LabelNode(ctx, wire.NodeName(args[0]), label)
			return s.Result(node, err, func() {
				fmt.Fprintf(s.Out, "%s carries %s\n", node.Name, cmp.Or(command.Join(command.TagsOf(&node)), "no tag"))
			})
		}),
	}
	cmd.Flags().BoolVar(&remove, "remove", false, "remove the label")
	return cmd
}

func printForgotten(s *command.Session, n *wire.Node) {
	fmt.Fprintf(s.Out, "%s is forgotten\n", n.Name)
}

func raftCommand(a *command.App) *cobra.Command {
	return command.Group("raft", "Inspect Raft, transfer leadership, recover a lost majority")
}

func showRaft(ctx context.Context, s *command.Session, _ []string) error {
	status, err := s.Client.Raft(ctx)
	return s.Result(status, err, func() { printRaft(s, &status) })
}

func printRaft(s *command.Session, st *wire.RaftStatus) {
	leader := "leader " + string(st.Leader)
	switch {
	case st.Leader == "":
		leader = NoLeader
	case st.Leader != st.Node:
		leader += fmt.Sprintf(", last contact %v ago", command.Millis(st.LastContact))
	}
	fmt.Fprintf(s.Out, "%s, term %d; answered by %s, index %d\n\n", leader, st.Term, st.Node, st.Index)
	t := command.NewTable(s.Out, "NODE", "RAFT ADDRESS", "RAFT", "STATE")
	for _, r := range st.Servers {
		t.Row(r.Name, r.Address, RaftRole(r.Leader, r.Voter), NodeState(r.Alive, false))
	}
	t.Flush()
}

func printLeader(s *command.Session, st *wire.RaftStatus) {
	fmt.Fprintf(s.Out, "%s leads, term %d\n", st.Leader, st.Term)
}

const NoLeader = "NO LEADER: nothing can be changed just now"
