package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
)

// simpleCommand describes a command that lists, shows or removes something and needs no flags
// of its own.
type simpleCommand struct {
	group, use, aliases  string
	short, long, example string
	complete             completion
	run                  action
	// question is asked before run, with %s standing for the arguments. It adds --yes.
	question string
	// hasWait adds --wait, which removeAll reads.
	hasWait bool
	// canKeepData adds --keep-data.
	canKeepData bool
	// force adds --force, with this help.
	force string
}

const removalHelp = `If one removal fails, the others continue. If --wait expires, the removal continues
and the exit code is 5.`

func (a *app) simpleCommands() []simpleCommand {
	type api = *client.Client
	return []simpleCommand{
		{group: "backup", use: "targets", short: "List the agent's backup targets", run: listAll(api.BackupTargets, (*session).targetTable)},

		{group: "bucket", use: "list", aliases: "ls", short: "List the buckets with their sizes, locations and copies, and their links",
			long: "COPIES is what FrameDB knows of. It cannot count those of a store or a database.", run: listBuckets},
		{group: "bucket", use: "remove NAME...", aliases: "rm delete", short: "Remove buckets with their objects",
			long:     "The name of a set stands for all its members.\n" + removalHelp,
			complete: a.completeFrom(-1, bucketNames, nil), question: "Remove %s with all data?", hasWait: true, canKeepData: true, run: withUnstoredForInstances(removeBuckets)},

		{group: "camera", use: "list", aliases: "ls", short: "List the cameras with their nodes, states, rates and recordings", run: listAll(api.Cameras, (*session).cameraList)},
		{group: "camera", use: "remove SOURCE", aliases: "rm delete", short: "Stop a camera and unmap its source",
			long:     "What it has recorded stays until it expires. A source that a queue or a directory\nfeeds too stays mapped.",
			complete: a.completeFrom(1, cameraNames, nil), question: "Remove the camera of %s, with its URL and login?", run: withUnstoredOfSource(byName(api.RemoveCamera, (*session).printCameraRemoved))},

		{group: "cluster", use: "list", aliases: "ls", short: "List all clusters", run: listAll(api.Clusters, (*session).clusterTable)},
		{group: "cluster", use: "info NAME", aliases: "show", short: "Show a cluster, its members and Sentinel's current view",
			complete: a.completeClusters(1), run: clusterInfo},
		{group: "cluster", use: "remove NAME...", aliases: "rm delete", short: "Remove clusters with their data",
			long:     "Their sources move to the node tag's other clusters, by the rules of a drain.\n" + removalHelp,
			complete: a.completeClusters(-1), question: "Remove %s with all data?", hasWait: true, run: removeAll(removeCluster)},

		{group: "group", use: "events", short: "List failed frames, consumers that died, and groups that ended", long: groupEventsHelp, run: groupEvents},
		{group: "group", use: "show NAME", aliases: "info", short: "Show the sources and settings of a named consumer group",
			complete: a.completeFrom(1, groupNames, nil), run: byName(api.Group, oneRow((*session).groupRecords))},
		{group: "group", use: "remove NAME", aliases: "rm delete", short: "Remove a consumer group and release its frames",
			long:     "The group need not be permanent. Stop its consumers first.",
			complete: a.completeFrom(1, groupNames, nil), question: "Remove group %s with the frames that wait for it?", run: byName(api.RemoveGroup, (*session).printGroupRemoved)},

		{group: "ingestion", use: "list", aliases: "ls", short: "List the sources that have ingestion settings", run: listAll(api.Ingestions, (*session).ingestionTable)},
		{group: "ingestion", use: "show SOURCE", short: "Show the ingestion settings of a source",
			complete: a.completeFrom(1, ingestionNames, nil), run: byName(api.Ingestion, oneRow((*session).ingestionTable))},
		{group: "ingestion", use: "delete SOURCE", aliases: "rm remove", short: "Reset the ingestion settings of a source to the defaults",
			complete: a.completeFrom(1, ingestionNames, nil), run: withUnstoredOfSource(byName(api.DeleteIngestion, (*session).printReset))},

		{group: "job", use: "list [BUCKET|DIRECTORY]", aliases: "ls", short: "List the jobs with their counts",
			long: "A job that is not running costs a listing of its inputs and results.", complete: a.completeFrom(1, bucketNames, nil), run: listJobs},
		{group: "job", use: "status BUCKET|DIRECTORY NAME", aliases: "show info", short: "Show a job's counts, its objects in progress and its failures", complete: a.completeJob, run: showJob},
		{group: "job", use: "prune BUCKET|DIRECTORY NAME", short: "Delete the results and failures of inputs that are gone",
			long: "It also deletes what an older version or content has left for an input that fails now.\n" +
				"A job never deletes them by itself.", complete: a.completeJob, question: "Delete the results of the deleted inputs (%s)?",
			force: "also delete the results of linked files that are gone, which a missing mount can cause too", run: pruneJob},

		{group: "node", use: "list", aliases: "ls", short: "List the nodes that run an agent", run: listAll(listNodes, (*session).nodeTable)},
		{group: "node", use: "remove NODE", aliases: "rm", short: "Remove a node that is permanently gone",
			long:     "The node is removed from Raft and the stored state. Its agent must have stopped;\nif it starts again, it registers again. Clusters with backup whose data is on the node\nare recreated empty on other nodes. Its clusters of cluster create --each-node are\nremoved, and their sources move as with cluster remove.",
			complete: a.completeFrom(1, nodeNames, nil), question: "Forget node %s, and give up the data of its clusters?", run: byName(api.RemoveNode, (*session).printForgotten)},

		{group: "raft", use: "status", short: "Show the leader, the voters and this agent's log index", run: showRaft},
		{group: "raft", use: "transfer [NODE]", short: "Transfer leadership to the given voter, or to the most up-to-date one",
			complete: a.completeFrom(1, nodeNames, nil), run: byName(api.TransferLeadership, (*session).printLeader)},

		{use: "resolve ID", short: "Print the URL of an instance", long: "The name of a cluster stands for its master.",
			example:  "  framedb resolve cameras-redis-node-0\n  framedb resolve cameras-redis-node-0 -o json",
			complete: a.completeFrom(1, instanceNames, nil), run: byName(api.Resolve, oneRow((*session).instanceTable))},

		{group: "source", use: "show SOURCE", aliases: "info", short: "Show the clusters that a source writes to, with their addresses",
			complete: a.completeSources(nil), run: byName(api.Source, (*session).printRoutes)},

		{group: "storage", use: "list", aliases: "ls", short: "List all persistent instances", run: listAll(api.PersistentInstances, (*session).storageTable)},
		{group: "storage", use: "info ID", short: "Show a persistent instance", complete: a.completeStorage(1), run: byName(api.PersistentInstance, (*session).printStorage)},
		{group: "storage", use: "remove ID...", aliases: "rm delete", short: "Remove persistent instances with their data",
			long:     "Data on an external server is kept, unless the instance is a bucket.\n" + removalHelp,
			complete: a.completeStorage(-1), question: "Remove %s with all data?", hasWait: true, run: withUnstoredForInstances(removeAll(removeStorage))},
	}
}

// addSimpleCommand adds the command of e to its group.
func (a *app) addSimpleCommand(root *cobra.Command, e simpleCommand) {
	cmd := &cobra.Command{Use: e.use, Aliases: strings.Fields(e.aliases), Short: e.short, Example: e.example, ValidArgsFunction: e.complete}
	if e.long != "" {
		cmd.Long = e.short + ".\n\n" + e.long
	}
	if e.hasWait {
		cmd.Flags().Duration("wait", defaultWait, "how long to wait for each removal")
	}
	if e.canKeepData {
		cmd.Flags().Bool("keep-data", false, "leave its folder, its store and an external database as they are, for bucket adopt; also ends a removal that cannot reach them. A bucket in a store still loses a database that FrameDB manages")
	}
	if e.force != "" {
		cmd.Flags().Bool("force", false, e.force)
	}
	var yes bool
	if e.question != "" {
		cmd.Long += confirmHelp
		cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	}
	run := a.run
	if e.group == "job" {
		run = a.runOnTarget
	}
	cmd.RunE = run(func(ctx context.Context, s *session, args []string) error {
		if e.question != "" && !yes {
			question := e.question
			if keepsData(cmd) {
				question = "Remove %s, and leave its files and an external database behind?"
			}
			if err := s.confirm(ctx, fmt.Sprintf(question, join(args))); err != nil {
				return err
			}
		}
		return e.run(ctx, s, args)
	})
	parent, _, err := root.Find(strings.Fields(e.group))
	must(err)
	parent.AddCommand(cmd)
}

// listAll returns an action that prints the result of a client method.
func listAll[T any](call func(*client.Client, context.Context) ([]T, error), table func(*session, []T)) action {
	return func(ctx context.Context, s *session, _ []string) error {
		all, err := call(s.client, ctx)
		return s.result(notNil(all), err, func() { table(s, all) })
	}
}

// byName returns an action that passes its argument to a client method and prints the result.
func byName[N ~string, T any](call func(*client.Client, context.Context, N) (T, error), text func(*session, *T)) action {
	return func(ctx context.Context, s *session, args []string) error {
		v, err := call(s.client, ctx, N(argument(args, 0, "")))
		return s.result(v, err, func() { text(s, &v) })
	}
}

// oneRow adapts the printer of a table to a single value.
func oneRow[T any](table func(*session, []T)) func(*session, *T) {
	return func(s *session, v *T) { table(s, []T{*v}) }
}
