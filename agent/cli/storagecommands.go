package cli

import (
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
)

// addStorage adds the commands of this subject to root.
func addStorage(a *app, root *cobra.Command) {
	root.AddCommand(bucketCommand(a), storageCommand(a), objectCommand(a), backupCommand(a))

	type api = *client.Client
	a.addSimpleCommands(root, []simpleCommand{
		{group: "backup", use: "targets", short: "List the agent's backup targets", run: listAll(api.BackupTargets, targetTable)},

		{group: "bucket", use: "list", aliases: "ls", short: "List the buckets with their sizes, locations and copies, and their links",
			long: "COPIES is what FrameDB knows of. It cannot count those of a store or a database.", run: listBuckets},
		{group: "bucket", use: "remove NAME...", aliases: "rm delete", short: "Remove buckets with their objects",
			long:     "The name of a set stands for all its members.\n" + removalHelp,
			complete: a.completeFrom(-1, bucketNames, nil), question: "Remove %s with all data?", hasWait: true, canKeepData: true, run: withUnstoredForInstances(removeBuckets)},

		{group: "storage", use: "list", aliases: "ls", short: "List all persistent instances", run: listAll(api.PersistentInstances, storageTable)},
		{group: "storage", use: "info ID", short: "Show a persistent instance", complete: a.completeStorage(1), run: byName(api.PersistentInstance, printStorage)},
		{group: "storage", use: "remove ID...", aliases: "rm delete", short: "Remove persistent instances with their data",
			long:     "Data on an external server is kept, unless the instance is a bucket.\n" + removalHelp,
			complete: a.completeStorage(-1), question: "Remove %s with all data?", hasWait: true, run: withUnstoredForInstances(removeAll(removeStorage))},
	})
}
