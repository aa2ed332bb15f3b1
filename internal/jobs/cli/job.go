package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/glob"
)

func jobCommand(a *command.App) *cobra.Command {
	return command.Group("job", "Process the files of a directory or a bucket's folder, and keep a result for each",
		readingS3(jobRun(a)), jobWorkers(a), readingS3(jobResults(a)), jobRetry(a), jobRedo(a), jobRemove(a), jobMove(a), jobLendKeys())
}

// completeJob completes the arguments BUCKET NAME.
func completeJob(a *command.App) command.Completion {
	return func(_ *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		jobNames := func(ctx context.Context, c *client.Client, _ string) ([]string, error) {
			all, err := c.Jobs(ctx, wire.FrameDBID(args[0]))
			return command.NamesOf(all.Jobs, func(j wire.Job) wire.JobName { return j.Name }), err
		}

		if len(args) == 0 && command.NamesDirectory(prefix) {
			return nil, cobra.ShellCompDirectiveDefault
		}

		lists := []command.NameLister{command.BucketNames, jobNames}
		if len(args) >= len(lists) || command.NamesDirectory(command.Argument(args, 0, "")) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return a.Candidates(lists[len(args)], prefix), cobra.ShellCompDirectiveNoFileComp
	}
}

func listJobs(ctx context.Context, s *command.Session, args []string) error {
	target, err := s.Target(ctx, command.Argument(args, 0, ""))
	if err != nil {
		return err
	}

	s.NoteOutages(ctx, target.Bucket)
	all, err := s.Client.Jobs(ctx, target.Bucket)
	if err := s.Result(command.NotNil(all.Jobs), err, func() { jobTable(s, all.Jobs...) }); err != nil {
		return err
	}

	if len(all.Unreachable) > 0 {
		return wire.Errorf(wire.CodeUnavailable, "the jobs of %s are missing, because those buckets do not answer", command.Join(all.Unreachable))
	}
	return nil
}

func jobTable(s *command.Session, all ...wire.Job) {
	t := command.NewTable(s.Out, "BUCKET", "JOB", "FOLDER", "VERSION", "DONE", "LEFT", "FAILED", "WORKERS", "STATE")
	for i := range all {
		j := &all[i]
		folder := command.JoinSet(" ", glob.Pattern(j.Files).In(cmp.Or(j.Directory, j.Folder)), string(j.Kind), command.Join(j.Include), command.IfSet(len(j.Exclude), "without "+command.Join(j.Exclude)))
		t.Row(j.Bucket, j.Name, folder, j.Version, j.Done, j.Left, j.Failed, j.Workers, command.JoinSet("; ", jobState(j), jobParts(j.Parts)))
	}
	t.Flush()
}

// jobParts returns such as "120 of about 500 rows, 2 failed, 3m left", or "" for a job on whole files.
func jobParts(p wire.JobParts) string {
	if p.Unit == "" {
		return ""
	}

	about := ""
	if p.Estimated {
		about = "about "
	}

	text := fmt.Sprintf("%d of %s%d %s", p.Done, about, p.Done+p.Left+p.Failed, p.Unit)
	if p.Failed > 0 {
		text += fmt.Sprintf(", %d failed", p.Failed)
	}
	if p.LeftMS > 0 {
		text += fmt.Sprintf(", %s left", command.Age(time.Duration(p.LeftMS)*time.Millisecond))
	}
	return text
}

func jobState(j *wire.Job) string {
	switch {
	case j.Paused != "":
		return "paused: " + j.Paused
	case len(j.Unreachable) > 0:
		return "not counted, because unreachable: " + command.Join(j.Unreachable)
	case j.Counting:
		return "counting"
	case j.Workers > 0:
		return "running"
	case j.Stopped != "":
		return "stopped: " + j.Stopped
	case j.Left > 0:
		return "no workers"
	case j.EarlierLeft+j.EarlierFailed > 0:
		return fmt.Sprintf("earlier steps lack %d", j.EarlierLeft+j.EarlierFailed)
	case j.Failed > 0:
		return "finished with failures"
	}
	return "finished"
}

func showJob(ctx context.Context, s *command.Session, args []string) error {
	job, _, err := jobOf(ctx, s, args)
	if err != nil {
		return err
	}

	j, err := job.Status(ctx)
	return s.Result(j, err, func() {
		jobTable(s, j)
		if read := j.ReadLocally + j.ReadRemotely; read > 0 {
			fmt.Fprintf(s.Out, "\nread on their own node: %d of %d (%d %%)\n", j.ReadLocally, read, 100*j.ReadLocally/read)
		}
		if lack := earlierLack(s, args[0], j.JobProgress); lack != "" {
			fmt.Fprintf(s.Out, "\n%s\n", lack)
		}
		printJobLeftOut(s, &j)
		printJobWork(s, &j)
		printJobFailures(s, &j)
	})
}

func printJobLeftOut(s *command.Session, j *wire.Job) {
	if j.LeftOut != "" {
		fmt.Fprintf(s.Out, "\nleft out: %s\n", command.Printable(j.LeftOut))
	}
	for line := range strings.Lines(j.Unmatched) {
		s.Note("%s", command.Printable(strings.TrimSuffix(line, "\n")))
	}
}

// keyInJob names the bucket too if the job has several.
func keyInJob(j *wire.Job, bucket wire.FrameDBID, key string) string {
	if bucket == j.Bucket {
		return key
	}
	return string(bucket) + "/" + key
}

func printJobWork(s *command.Session, j *wire.Job) {
	if len(j.InWork) == 0 {
		return
	}

	fmt.Fprintln(s.Out)
	t := command.NewTable(s.Out, "IN WORK", "NODE", "FOR")
	for _, w := range j.InWork {
		t.Row(keyInJob(j, w.Bucket, w.Key), w.Node, command.Age(time.Duration(w.RunningMS)*time.Millisecond))
	}
	t.Flush()
}

func printJobFailures(s *command.Session, j *wire.Job) {
	if len(j.Failures) == 0 {
		return
	}

	fmt.Fprintln(s.Out)
	t := command.NewTable(s.Out, "FAILED", "NODE", "CAUSE")
	hasTracebacks := false
	for _, f := range j.Failures {
		t.Row(keyInJob(j, f.Bucket, f.Key), f.Node, f.Message)
		hasTracebacks = hasTracebacks || f.Traceback != ""
	}
	t.Flush()

	if more := j.Failed - int64(len(j.Failures)); more > 0 {
		fmt.Fprintf(s.Out, "and %d more\n", more)
	}
	if hasTracebacks {
		s.Note("-o json shows the tracebacks")
	}
}

func jobRetry(a *command.App) *cobra.Command {
	var version string
	cmd := &cobra.Command{
		Use:   "retry BUCKET|DIRECTORY NAME",
		Short: "Retry the failed objects of a job",
		Long: "Retry the failed objects of a job, also those that have killed their workers.\n\n" +
			"Running workers try them now, and otherwise the next run does.",
		ValidArgsFunction: completeJob(a),
		RunE: a.RunOnTarget(func(ctx context.Context, s *command.Session, args []string) error {
			job, _, err := jobOf(ctx, s, args)
			if err != nil {
				return err
			}

			changed, err := job.Retry(ctx, version)
			return s.Result(changed, err, func() {
				if version != "" {
					fmt.Fprintf(s.Out, "job %s has the version %s\n", args[1], version)
				}
				fmt.Fprintf(s.Out, "%s will be tried again, by running workers or by the next run\n", command.Plural(int(changed.Failures), "failed object"))
			})
		}),
	}
	cmd.Flags().StringVar(&version, "version", "", "roll back to this earlier version of the job; workers of other versions stop")
	return cmd
}

func pruneJob(ctx context.Context, s *command.Session, args []string) error {
	job, _, err := jobOf(ctx, s, args)
	if err != nil {
		return err
	}

	prune := job.Prune
	if force, _ := s.Cmd.Flags().GetBool("force"); force {
		prune = job.ForcePrune
	}

	changed, err := prune(ctx)
	return s.Result(changed, err, func() {
		fmt.Fprintf(s.Out, "deleted %s\n", resultsAndFailures(changed))
		if changed.Kept > 0 {
			fmt.Fprintf(s.Out, "kept %s of linked files that are gone: if no mount is missing, delete them with --force\n", command.CountOf(changed.Kept, "result"))
		}
	})
}

func jobRemove(a *command.App) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:               "remove BUCKET|DIRECTORY NAME",
		Aliases:           []string{"rm", "delete"},
		Short:             "Remove a job with its results and failures",
		Long:              "Remove a job with its results and failures.\n\nThe inputs stay. Stop its workers first. For a file or a pattern, the results of other files stay." + command.ConfirmHelp,
		ValidArgsFunction: completeJob(a),
		RunE: a.RunOnTarget(func(ctx context.Context, s *command.Session, args []string) error {
			job, target, err := jobOf(ctx, s, args)
			if err != nil {
				return err
			}

			if !yes {
				if err := s.Confirm(ctx, command.Printable(fmt.Sprintf("Remove job %s of %s with all its results?", args[1], args[0]))); err != nil {
					return err
				}
			}

			changed, err := job.Remove(ctx)
			return s.Result(changed, err, func() {
				from := command.IfSet(len(target.Files), " from "+command.Printable(args[0]))
				fmt.Fprintf(s.Out, "job %s is removed%s, with %s\n", args[1], from, resultsAndFailures(changed))
			})
		}),
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func resultsAndFailures(changed wire.ChangedJob) string {
	return command.Plural(int(changed.Results), "result") + " and " + command.Plural(int(changed.Failures), "failure")
}

// jobOf returns the job of the arguments BUCKET|DIRECTORY NAME.
func jobOf(ctx context.Context, s *command.Session, args []string) (*client.Job, command.JobTarget, error) {
	target, err := s.Target(ctx, args[0])
	if err == nil {
		s.NoteOutages(ctx, target.Bucket)
	}
	return s.Client.JobOn(wire.Directory(target), wire.JobName(args[1])), target, err
}

func jobMove(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:   "move OLD NEW",
		Short: "Keep the results of a directory that has moved",
		Long: `Keep the results of a directory that has moved. Its jobs continue at the new path, and so do those
of the directories below it. NEW must have no results of its own.

The command moves no file. A result counts again if its file has kept its bytes. If the call was
quick and the file is large, the modification time must stay too, as with mv, cp -a and rsync -a.`,
		Example: "  mv photos /mnt/disk/photos\n  framedb job move ./photos /mnt/disk/photos",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.NamedOrPersonal().Run(moveJobs)(cmd, args)
		},
	}
}

func moveJobs(ctx context.Context, s *command.Session, args []string) error {
	from, errFrom := command.ExpandHome(args[0])
	to, errTo := command.ExpandHome(args[1])
	if err := errors.Join(errFrom, errTo); err != nil {
		return err
	}

	moved, err := s.Client.MoveDirectory(ctx, from, to)
	return s.Result(moved, err, func() { fmt.Fprintln(s.Out, command.Printable("the jobs of "+args[0]+" continue in "+args[1])) })
}

func jobRedo(a *command.App) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "redo BUCKET|DIRECTORY NAME [KEY...]",
		Short: "Recompute some results of a job",
		Long: "Recompute some results of a job.\n\n" +
			"It deletes the results of the inputs with these keys, which are those of job results.\n" +
			"Running workers compute them now, and otherwise the next run does.",
		Example:           "  framedb job redo ./docs words cat.txt rates.txt\n  framedb job redo corpus words --all",
		Args:              cobra.MinimumNArgs(2),
		ValidArgsFunction: completeJob(a),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all && len(args) > 2 {
				return command.Usage(cmd, errors.New("give either keys or --all"))
			}
			return a.RunOnTarget(func(ctx context.Context, s *command.Session, args []string) error { return redoJob(ctx, s, args, all) })(cmd, args)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "delete the results of all inputs")
	return cmd
}

func redoJob(ctx context.Context, s *command.Session, args []string, all bool) error {
	job, _, err := jobOf(ctx, s, args[:2])
	if err != nil {
		return err
	}

	var keys []objects.Key
	for _, key := range args[2:] {
		keys = append(keys, objects.Key(key))
	}

	var changed wire.ChangedJob
	if all {
		changed, err = job.RedoAll(ctx)
	} else {
		changed, err = job.Redo(ctx, keys...)
	}

	return s.Result(changed, err, func() {
		fmt.Fprintf(s.Out, "%s will be computed again, by running workers or by the next run\n", command.CountOf(changed.Results, "result"))
		if !all && keys == nil {
			s.Note("give the keys of the inputs, or --all")
		}
	})
}
