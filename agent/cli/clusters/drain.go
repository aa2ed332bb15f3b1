package clusters

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/routing/placement"
)

// drainPause is the polling interval during a drain. No event reports a change of voters.
const drainPause = 500 * time.Millisecond

func nodeDrain(a *command.App) *cobra.Command {
	var undo bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Stop assigning work to a node and move its work elsewhere",
		Long: `Stop assigning work to a node, and move its placed sources to the other clusters of
their tags, a few cameras at a time. Runs finish first. Members of clusters across
nodes move to a spare node, or else only give up the master role.

The command waits until the groups that have consumers have finished the frames that
were left behind, and the node has no vote in Raft and owns nothing that another
agent could manage. It also waits for the video and the frames that the node has yet
to send from its disk. It then lists what stays, with the command that moves it.
If a source or a group still needs the node, the exit code is 4.

Buckets and linked files stay. For a maintenance, leave them there: they are unavailable
while the node is off. To retire the node, move them with bucket move and bucket link.

framedb node list shows the node as draining while anything needs it, such as a bucket,
and then as drained. Switched off, a draining node shows as dead, and a drained one as
off. That degrades the deployment only if it has a vote, a database or a member of a
cluster across nodes. A reboot before the drain is complete counts as a loss of frames.

On Kubernetes, a cordon drains a node too, and uncordon ends only that drain. A cordoned
agent keeps its vote if fewer than three voters would remain.

If --wait expires, the drain continues and the exit code is 5.`,
		Example:           "  framedb node drain node-3 && framedb node drain node-3 --undo",
		ValidArgsFunction: a.CompleteFrom(1, command.NodeNames, nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			node, err := s.Client.DrainNode(ctx, wire.NodeName(args[0]), !undo)
			if err != nil {
				return err
			}
			if undo && node.Cordoned {
				return s.Print(node, func() { fmt.Fprintf(s.Out, "%s takes work again once Kubernetes has uncordoned it\n", node.Name) })
			}
			if undo {
				return s.Print(node, func() { fmt.Fprintf(s.Out, "%s takes work again\n", node.Name) })
			}
			drained, err := awaitDrained(ctx, s, node, wait)
			if err != nil {
				return err
			}
			return printDrained(ctx, s, drained)
		}),
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "end the drain, so that the node takes work again")
	cmd.Flags().DurationVar(&wait, "wait", command.DefaultWait, "how long to wait until it is drained")
	return cmd
}

// awaitDrained waits until the node is drained. If wait expires, it returns an ErrTimeout that
// names the remaining work.
func awaitDrained(ctx context.Context, s *command.Session, node wire.Node, wait time.Duration) (drainOutput, error) {
	deadline := time.After(wait)
	tick := time.NewTicker(drainPause)
	defer tick.Stop()

	wasMoving := false
	for {
		status, err := s.Client.Status(ctx)
		if err != nil {
			return drainOutput{}, err
		}
		sources, err := s.Client.DrainStatus(ctx, node.Name)
		if err != nil {
			return drainOutput{}, err
		}

		drained := drainOutput{Node: node, Voter: memberNamed(&status, node.Name).Voter, Staying: sources.Staying, status: status}
		drained.checked = checkedClusters(&status, node.Name)

		unfinished := stillDraining(node.Name, placement.RemainingWork(&status, node.Name), sources.Pending)
		// After a move, poll once more: a writer's last frame may be on its way to the former cluster.
		if unfinished == nil && !wasMoving {
			return drained, nil
		}
		wasMoving = len(sources.Pending) > 0

		select {
		case <-tick.C:
		case <-deadline:
			return drained, unfinished
		case <-ctx.Done():
			return drainOutput{}, ctx.Err()
		}
	}
}

// stillDraining returns the error of a drain that has not ended, or nil if it has.
func stillDraining(name wire.NodeName, work string, pending []wire.DrainItem) error {
	switch {
	case len(pending) > 0:
		what := drainSubject(pending[0]) + ": " + pending[0].Reason
		if len(pending) > 1 {
			what += fmt.Sprintf(" (and %d more)", len(pending)-1)
		}
		return wire.Errorf(wire.CodeTimeout, "%s is still draining, and waits for %s; see framedb status", name, what)
	case work != "":
		return wire.Errorf(wire.CodeTimeout, "%s is still draining: it has %s; see framedb node list", name, work)
	}
	return nil
}

func drainSubject(item wire.DrainItem) string {
	return cmp.Or(string(item.Source), command.IfSet(item.Cluster, "cluster "+string(item.Cluster)), string(item.Instance), "the node")
}

// memberNamed returns the named member, or the zero value if gossip does not know the
// node.
func memberNamed(st *wire.Status, name wire.NodeName) wire.Member {
	for _, m := range st.Members {
		if m.Name == name {
			return m
		}
	}
	return wire.Member{}
}

// drainOutput is the output of node drain.
type drainOutput struct {
	wire.Node
	// Voter is true if the node keeps its vote because no other agent can take it.
	Voter bool `json:"voter"`
	// Stays lists the instances whose frames remain on the node.
	Stays []wire.Resolved `json:"stays"`
	// Staying lists the sources that still use the node.
	Staying []wire.DrainItem `json:"staying,omitempty"`
	// LosesData lists the clusters that lose their data when Kubernetes evicts the node's pods.
	LosesData []wire.ClusterName `json:"loses_data,omitempty"`

	status  wire.Status
	checked map[wire.ClusterName]bool // see checkedClusters
}

func printDrained(ctx context.Context, s *command.Session, d drainOutput) error {
	instances, err := s.Client.Instances(ctx, client.InstanceQuery{})
	if err != nil {
		return err
	}
	d.Stays = []wire.Resolved{}
	for _, i := range instances {
		if i.Node == d.Name {
			d.Stays = append(d.Stays, i)
		}
	}
	d.LosesData = placement.EmptiedByEviction(&d.status, instances, d.Name)

	var work, stored, copies []wire.DrainItem
	for _, item := range d.Staying {
		hasCopies := func(p wire.PersistentInstance) bool { return p.ID == item.Instance && p.Layout().HasCopies }
		switch {
		case item.Instance == "":
			work = append(work, item)
		case slices.ContainsFunc(d.status.Storage, hasCopies):
			copies = append(copies, item)
		default:
			stored = append(stored, item)
		}
	}

	err = s.Print(d, func() {
		switch {
		case len(work) > 0:
			fmt.Fprintf(s.Out, "%s has moved what it can, but is still in use\n", d.Name)
		case len(stored)+len(copies) > 0:
			fmt.Fprintf(s.Out, "%s is drained, except for its data\n", d.Name)
		default:
			fmt.Fprintf(s.Out, "%s is drained\n", d.Name)
		}
		if d.Voter {
			fmt.Fprintln(s.Out, "it keeps its vote in Raft: no other agent can take it")
		}
		if len(work) > 0 {
			fmt.Fprintln(s.Out)
			stayingTable(s, work, "REMEDY")
		}
		if len(stored) > 0 {
			fmt.Fprintln(s.Out, "\nfor a maintenance, leave this data there; it is unavailable while the node is off, and jobs wait for it:")
			stayingTable(s, stored, "ONLY TO RETIRE THE NODE")
		}
		if len(copies) > 0 {
			fmt.Fprintln(s.Out, "\nthese instances serve while the node is off, if their other two copies are complete:")
			stayingTable(s, copies, "ONLY TO RETIRE THE NODE")
		}
		if len(d.Stays) > 0 {
			fmt.Fprintln(s.Out, "\n"+d.instancesHeading())
			instanceTable(s, d.Stays)
		}
		if len(d.LosesData) > 0 {
			fmt.Fprintln(s.Out, "\nkubectl drain empties these clusters, which have no backup and no member elsewhere:")
		}
		for _, name := range d.LosesData {
			fmt.Fprintf(s.Out, "  %s (to keep its data: framedb cluster update %[1]s --backup)\n", name)
		}
	})
	if err == nil && len(work) > 0 {
		return wire.Errorf(wire.CodeConflict, "%s is not drained: move what stays, and repeat the command", d.Name)
	}
	return err
}

// instancesHeading calls the node's instances unneeded only if the drain has checked them all. It
// does not check persistent instances, or clusters that have members elsewhere.
func (d *drainOutput) instancesHeading() string {
	unchecked := slices.ContainsFunc(d.Stays, func(i wire.Resolved) bool { return !d.checked[i.Cluster] })
	if unchecked || len(d.Staying) > 0 {
		if len(d.LosesData) > 0 {
			return "these instances still run on the node:"
		}
		return "these instances keep their data on the node:"
	}
	return "no source or group needs these instances; they keep only history and what programs read by key:"
}

// checkedClusters returns the clusters whose sources and groups a node's drain accounts for.
func checkedClusters(st *wire.Status, name wire.NodeName) map[wire.ClusterName]bool {
	checked := map[wire.ClusterName]bool{}
	for _, c := range st.Clusters {
		checked[c.Name] = c.Status.Owner == name && placement.StaysOnNode(&c, placement.IsNodeBound(st.Driver))
	}
	return checked
}

// DrainedNodes returns the nodes whose drain is known to be complete.
func DrainedNodes(ctx context.Context, c *client.Client, st *wire.Status) map[wire.NodeName]bool {
	if st.Leader == "" {
		return nil // each request would wait for one
	}

	// The answer about a node takes seconds if one of its clusters is unreachable.
	complete := make([]bool, len(st.Members))
	var asking sync.WaitGroup
	for i, m := range st.Members {
		if !m.Draining || placement.RemainingWork(st, m.Name) != "" {
			continue
		}
		asking.Go(func() {
			left, err := c.DrainStatus(ctx, m.Name)
			complete[i] = err == nil && len(left.Pending)+len(left.Staying) == 0
		})
	}
	asking.Wait()

	drained := map[wire.NodeName]bool{}
	for i, m := range st.Members {
		drained[m.Name] = complete[i]
	}
	return drained
}

// maxStayingRows keeps the output of a drain on one screen.
const maxStayingRows = 30

func stayingTable(s *command.Session, items []wire.DrainItem, commandHeading string) {
	t := command.NewTable(s.Out, "STAYS", "BECAUSE", commandHeading)
	for _, item := range items[:min(len(items), maxStayingRows)] {
		t.Row(drainSubject(item), item.Reason, item.Command)
	}
	t.Flush()

	if more := len(items) - maxStayingRows; more > 0 {
		fmt.Fprintf(s.Out, "and %d more; -o json lists all\n", more)
	}
}
