package cli

import (
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
)

// addClusters adds the commands of this subject to root.
func addClusters(a *app, root *cobra.Command) {
	root.AddCommand(clusterCommand(a), nodeCommand(a), raftCommand(a), eventsCommand(a))

	type api = *client.Client
	a.addSimpleCommands(root, []simpleCommand{
		{group: "cluster", use: "list", aliases: "ls", short: "List all clusters", run: listAll(api.Clusters, clusterTable)},
		{group: "cluster", use: "info NAME", aliases: "show", short: "Show a cluster, its members and Sentinel's current view",
			complete: a.completeClusters(1), run: clusterInfo},
		{group: "cluster", use: "remove NAME...", aliases: "rm delete", short: "Remove clusters with their data",
			long:     "Their sources move to the node tag's other clusters, by the rules of a drain.\n" + removalHelp,
			complete: a.completeClusters(-1), question: "Remove %s with all data?", hasWait: true, run: removeAll(removeCluster)},

		{group: "node", use: "list", aliases: "ls", short: "List the nodes that run an agent", run: listAll(listNodes, nodeTable)},
		{group: "node", use: "remove NODE", aliases: "rm", short: "Remove a node that is permanently gone",
			long:     "The node is removed from Raft and the stored state. Its agent must have stopped;\nif it starts again, it registers again. Clusters with backup whose data is on the node\nare recreated empty on other nodes. Its clusters of cluster create --each-node are\nremoved, and their sources move as with cluster remove.",
			complete: a.completeFrom(1, nodeNames, nil), question: "Forget node %s, and give up the data of its clusters?", run: byName(api.RemoveNode, printForgotten)},

		{group: "raft", use: "status", short: "Show the leader, the voters and this agent's log index", run: showRaft},
		{group: "raft", use: "transfer [NODE]", short: "Transfer leadership to the given voter, or to the most up-to-date one",
			complete: a.completeFrom(1, nodeNames, nil), run: byName(api.TransferLeadership, printLeader)},

		{use: "resolve ID", short: "Print the URL of an instance", long: "The name of a cluster stands for its master.",
			example:  "  framedb resolve cameras-redis-node-0\n  framedb resolve cameras-redis-node-0 -o json",
			complete: a.completeFrom(1, instanceNames, nil), run: byName(api.Resolve, oneRow(instanceTable))},
	})
}
