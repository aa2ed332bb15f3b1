// Package cli has the commands that run jobs and read their results.
package cli

import (
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
)

// AddCommands adds the commands of this subject to root.
func AddCommands(a *command.App, root *cobra.Command) {
	root.AddCommand(jobCommand(a))
	a.StatusSections = append(a.StatusSections, statusSection)
	a.LendKeys = lendSessionKeys

	a.AddSimpleCommands(root, []command.SimpleCommand{
		{Group: "job", Use: "list [BUCKET|DIRECTORY]", Aliases: "ls", Short: "List the jobs with their counts",
			Long: "A job that is not running costs a listing of its inputs and results.", Complete: a.CompleteFrom(1, command.BucketNames, nil), Run: listJobs},
		{Group: "job", Use: "status BUCKET|DIRECTORY NAME", Aliases: "show info", Short: "Show a job's counts, its objects in progress and its failures", Complete: completeJob(a), Run: showJob},
		{Group: "job", Use: "prune BUCKET|DIRECTORY NAME", Short: "Delete the results and failures of inputs that are gone",
			Long: "It also deletes what an older version or content has left for an input that fails now.\n" +
				"A job never deletes them by itself.", Complete: completeJob(a), Question: "Delete the results of the deleted inputs (%s)?",
			Force: "also delete the results of linked files that are gone, which a missing mount can cause too", Run: pruneJob},
	})
}
