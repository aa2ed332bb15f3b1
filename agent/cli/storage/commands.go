// Package storage has the commands for buckets, persistent instances, objects and backups.
package storage

import (
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
)

// AddCommands adds the commands of this subject to root.
func AddCommands(a *command.App, root *cobra.Command) {
	root.AddCommand(bucketCommand(a), storageCommand(a), objectCommand(a), backupCommand(a))

	type api = *client.Client
	a.AddSimpleCommands(root, []command.SimpleCommand{
		{Group: "backup", Use: "targets", Short: "List the agent's backup targets", Run: command.ListAll(api.BackupTargets, targetTable)},

		{Group: "bucket", Use: "list", Aliases: "ls", Short: "List the buckets with their sizes, locations and copies, and their links",
			Long: "COPIES is what FrameDB knows of. It cannot count those of a store or a database.", Run: listBuckets},
		{Group: "bucket", Use: "info NAME", Aliases: "show", Short: "Show a bucket with its size, database, backup and links",
			Long:     "The name of a set stands for all its members, so -o json prints a list.",
			Complete: a.CompleteFrom(1, command.BucketNames, nil), Run: command.ByName(api.BucketsNamed, bucketDetails)},
		{Group: "bucket", Use: "remove NAME...", Aliases: "rm delete", Short: "Remove buckets with their objects",
			Long: "The name of a set stands for all its members. A bucket's files in an S3 store and its\n" +
				"tables in an external database are deleted too.\n" + command.RemovalHelp,
			Complete: a.CompleteFrom(-1, command.BucketNames, nil), Question: "Remove %s with all data?", HasWait: true, CanKeepData: true, Run: withUnstoredForInstances(removeBuckets)},

		{Group: "storage", Use: "list", Aliases: "ls", Short: "List all persistent instances", Run: listStorage},
		{Group: "storage", Use: "info ID", Short: "Show a persistent instance", Complete: a.CompleteStorage(1), Run: showStorage},
		{Group: "storage", Use: "remove ID...", Aliases: "rm delete", Short: "Remove persistent instances with their data",
			Long: "Data on an external server is kept, unless the instance is a bucket.\n" +
				"Of three copies, one on a node that is down stays there, for you to delete.\n" + command.RemovalHelp,
			Complete: a.CompleteStorage(-1), Question: "Remove %s with all data?", HasWait: true, Run: withUnstoredForInstances(command.RemoveAll(removeStorage))},
	})
}
