package cli

import "github.com/spf13/cobra"

// addJobs adds the commands of this subject to root.
func addJobs(a *app, root *cobra.Command) {
	root.AddCommand(jobCommand(a))

	a.addSimpleCommands(root, []simpleCommand{
		{group: "job", use: "list [BUCKET|DIRECTORY]", aliases: "ls", short: "List the jobs with their counts",
			long: "A job that is not running costs a listing of its inputs and results.", complete: a.completeFrom(1, bucketNames, nil), run: listJobs},
		{group: "job", use: "status BUCKET|DIRECTORY NAME", aliases: "show info", short: "Show a job's counts, its objects in progress and its failures", complete: completeJob(a), run: showJob},
		{group: "job", use: "prune BUCKET|DIRECTORY NAME", short: "Delete the results and failures of inputs that are gone",
			long: "It also deletes what an older version or content has left for an input that fails now.\n" +
				"A job never deletes them by itself.", complete: completeJob(a), question: "Delete the results of the deleted inputs (%s)?",
			force: "also delete the results of linked files that are gone, which a missing mount can cause too", run: pruneJob},
	})
}
