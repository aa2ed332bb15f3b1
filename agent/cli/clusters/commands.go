// Package clusters has the commands for Redis clusters, nodes, Raft and events.
package clusters

import (
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
)

// AddCommands adds the commands of this subject to root.
func AddCommands(a *command.App, root *cobra.Command) {
	root.AddCommand(clusterCommand(a), instanceCommand(), nodeCommand(a), raftCommand(a), eventsCommand(a))

	type api = *client.Client
	a.AddSimpleCommands(root, []command.SimpleCommand{
		{Group: "cluster", Use: "list", Aliases: "ls", Short: "List all clusters", Run: command.ListAll(api.Clusters, ClusterTable)},
		{Group: "cluster", Use: "info NAME", Aliases: "show", Short: "Show a cluster, its members and Sentinel's current view",
			Complete: a.CompleteClusters(1), Run: clusterInfo},
		{Group: "cluster", Use: "remove NAME...", Aliases: "rm delete", Short: "Remove clusters with their data",
			Long:     "Their sources move to the node tag's other clusters, by the rules of a drain.\n" + command.RemovalHelp,
			Complete: a.CompleteClusters(-1), Question: "Remove %s with all data?", HasWait: true, Run: command.RemoveAll(removeCluster)},

		{Group: "node", Use: "list", Aliases: "ls", Short: "List the nodes that run an agent", Run: command.ListAll(listNodes, nodeTable)},
		{Group: "node", Use: "info NODE", Aliases: "show", Short: "Show a node, what its agent owns, and the instances on it",
			Complete: a.CompleteFrom(1, command.NodeNames, nil), Run: command.ByName(describeNode, printNode)},
		{Group: "node", Use: "remove NODE", Aliases: "rm", Short: "Remove a node that is permanently gone",
			Long:     "The node is removed from Raft and the stored state. Its agent must have stopped;\nif it starts again, it registers again. Clusters whose data is only on the node\nare recreated empty on other nodes. Its clusters of cluster create --each-node are\nremoved, and their sources move as with cluster remove.",
			Complete: a.CompleteFrom(1, command.NodeNames, nil), Question: "Forget node %s, and give up the data of its clusters?", Run: command.ByName(api.RemoveNode, printForgotten)},

		{Group: "raft", Use: "status", Short: "Show the leader, the voters and this agent's log index", Run: showRaft},
		{Group: "raft", Use: "transfer [NODE]", Short: "Transfer leadership to the given voter, or to the most up-to-date one",
			Complete: a.CompleteFrom(1, command.NodeNames, nil), Run: command.ByName(api.TransferLeadership, printLeader)},

		{Group: "instance", Use: "list", Aliases: "ls", Short: "List all FrameDB IDs with their kinds, nodes and URLs",
			Run: command.ListAll(listInstances, printInstances)},
		{Use: "resolve ID", Short: "Print the URL of an instance", Long: "The name of a cluster stands for its master.",
			Example:  "  framedb resolve cameras-redis-node-0\n  framedb resolve cameras-redis-node-0 -o json",
			Complete: a.CompleteFrom(1, command.InstanceNames, nil), Run: command.ByName(api.Resolve, command.OneRow(instanceTable))},
	})
}
