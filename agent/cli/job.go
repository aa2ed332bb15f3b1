package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/text/glob"
)

func jobCommand(a *app) *cobra.Command {
	return group("job", "Process the files of a directory or a bucket's folder, and keep a result for each",
		readingS3(jobRun(a)), jobWorkers(a), readingS3(jobResults(a)), jobRetry(a), jobRedo(a), jobRemove(a), jobMove(a), jobLendKeys())
}

// completeJob completes the arguments BUCKET NAME.
func completeJob(a *app) completion {
	return func(_ *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		jobNames := func(ctx context.Context, c *client.Client, _ string) ([]string, error) {
			all, err := c.Jobs(ctx, wire.FrameDBID(args[0]))
			return namesOf(all.Jobs, func(j wire.Job) wire.JobName { return j.Name }), err
		}

		if len(args) == 0 && namesDirectory(prefix) {
			return nil, cobra.ShellCompDirectiveDefault
		}

		lists := []nameLister{bucketNames, jobNames}
		if len(args) >= len(lists) || namesDirectory(argument(args, 0, "")) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return a.candidates(lists[len(args)], prefix), cobra.ShellCompDirectiveNoFileComp
	}
}

func listJobs(ctx context.Context, s *session, args []string) error {
	target, err := s.target(ctx, argument(args, 0, ""))
	if err != nil {
		return err
	}

	s.noteOutages(ctx, target.Bucket)
	all, err := s.client.Jobs(ctx, target.Bucket)
	if err := s.result(notNil(all.Jobs), err, func() { jobTable(s, all.Jobs...) }); err != nil {
		return err
	}

	if len(all.Unreachable) > 0 {
		s.note("the jobs of %s are missing, because those buckets do not answer", join(all.Unreachable))
	}
	return nil
}

func jobTable(s *session, all ...wire.Job) {
	t := newTable(s.out, "BUCKET", "JOB", "FOLDER", "VERSION", "DONE", "LEFT", "FAILED", "WORKERS", "STATE")
	for i := range all {
		j := &all[i]
		folder := joinSet(" ", glob.Pattern(j.Files).In(cmp.Or(j.Directory, j.Folder)), string(j.Kind), join(j.Include), ifSet(len(j.Exclude), "without "+join(j.Exclude)))
		t.row(j.Bucket, j.Name, folder, j.Version, j.Done, j.Left, j.Failed, j.Workers, joinSet("; ", jobState(j), jobParts(j.Parts)))
	}
	t.flush()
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
		text += fmt.Sprintf(", %s left", age(time.Duration(p.LeftMS)*time.Millisecond))
	}
	return text
}

func jobState(j *wire.Job) string {
	switch {
	case j.Paused != "":
		return "paused: " + j.Paused
	case len(j.Unreachable) > 0:
		return "not counted, because unreachable: " + join(j.Unreachable)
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

func showJob(ctx context.Context, s *session, args []string) error {
	job, _, err := jobOf(ctx, s, args)
	if err != nil {
		return err
	}

	j, err := job.Status(ctx)
	return s.result(j, err, func() {
		jobTable(s, j)
		if read := j.ReadLocally + j.ReadRemotely; read > 0 {
			fmt.Fprintf(s.out, "\nread on their own node: %d of %d (%d %%)\n", j.ReadLocally, read, 100*j.ReadLocally/read)
		}
		if lack := earlierLack(s, args[0], j.JobProgress); lack != "" {
			fmt.Fprintf(s.out, "\n%s\n", lack)
		}
		printJobLeftOut(s, &j)
		printJobWork(s, &j)
		printJobFailures(s, &j)
	})
}

func printJobLeftOut(s *session, j *wire.Job) {
	if j.LeftOut != "" {
		fmt.Fprintf(s.out, "\nleft out: %s\n", printable(j.LeftOut))
	}
	for line := range strings.Lines(j.Unmatched) {
		s.note("%s", printable(strings.TrimSuffix(line, "\n")))
	}
}

// keyInJob names the bucket too if the job has several.
func keyInJob(j *wire.Job, bucket wire.FrameDBID, key string) string {
	if bucket == j.Bucket {
		return key
	}
	return string(bucket) + "/" + key
}

func printJobWork(s *session, j *wire.Job) {
	if len(j.InWork) == 0 {
		return
	}

	fmt.Fprintln(s.out)
	t := newTable(s.out, "IN WORK", "NODE", "FOR")
	for _, w := range j.InWork {
		t.row(keyInJob(j, w.Bucket, w.Key), w.Node, age(time.Duration(w.RunningMS)*time.Millisecond))
	}
	t.flush()
}

func printJobFailures(s *session, j *wire.Job) {
	if len(j.Failures) == 0 {
		return
	}

	fmt.Fprintln(s.out)
	t := newTable(s.out, "FAILED", "NODE", "CAUSE")
	hasTracebacks := false
	for _, f := range j.Failures {
		t.row(keyInJob(j, f.Bucket, f.Key), f.Node, f.Message)
		hasTracebacks = hasTracebacks || f.Traceback != ""
	}
	t.flush()

	if more := j.Failed - int64(len(j.Failures)); more > 0 {
		fmt.Fprintf(s.out, "and %d more\n", more)
	}
	if hasTracebacks {
		s.note("-o json shows the tracebacks")
	}
}

func jobRetry(a *app) *cobra.Command {
	var version string
	cmd := &cobra.Command{
		Use:   "retry BUCKET|DIRECTORY NAME",
		Short: "Retry the failed objects of a job",
		Long: "Retry the failed objects of a job, also those that have killed their workers.\n\n" +
			"Running workers try them now, and otherwise the next run does.",
		ValidArgsFunction: completeJob(a),
		RunE: a.runOnTarget(func(ctx context.Context, s *session, args []string) error {
			job, _, err := jobOf(ctx, s, args)
			if err != nil {
				return err
			}

			changed, err := job.Retry(ctx, version)
			return s.result(changed, err, func() {
				if version != "" {
					fmt.Fprintf(s.out, "job %s has the version %s\n", args[1], version)
				}
				fmt.Fprintf(s.out, "%s will be tried again, by running workers or by the next run\n", plural(int(changed.Failures), "failed object"))
			})
		}),
	}
	cmd.Flags().StringVar(&version, "version", "", "roll back to this earlier version of the job; workers of other versions stop")
	return cmd
}

func pruneJob(ctx context.Context, s *session, args []string) error {
	job, _, err := jobOf(ctx, s, args)
	if err != nil {
		return err
	}

	prune := job.Prune
	if force, _ := s.cmd.Flags().GetBool("force"); force {
		prune = job.ForcePrune
	}

	changed, err := prune(ctx)
	return s.result(changed, err, func() {
		fmt.Fprintf(s.out, "deleted %s\n", resultsAndFailures(changed))
		if changed.Kept > 0 {
			fmt.Fprintf(s.out, "kept %s of linked files that are gone: if no mount is missing, delete them with --force\n", countOf(changed.Kept, "result"))
		}
	})
}

func jobRemove(a *app) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:               "remove BUCKET|DIRECTORY NAME",
		Aliases:           []string{"rm", "delete"},
		Short:             "Remove a job with its results and failures",
		Long:              "Remove a job with its results and failures.\n\nThe inputs stay. Stop its workers first. For a file or a pattern, the results of other files stay." + confirmHelp,
		ValidArgsFunction: completeJob(a),
		RunE: a.runOnTarget(func(ctx context.Context, s *session, args []string) error {
			job, target, err := jobOf(ctx, s, args)
			if err != nil {
				return err
			}

			if !yes {
				if err := s.confirm(ctx, printable(fmt.Sprintf("Remove job %s of %s with all its results?", args[1], args[0]))); err != nil {
					return err
				}
			}

			changed, err := job.Remove(ctx)
			return s.result(changed, err, func() {
				from := ifSet(len(target.Files), " from "+printable(args[0]))
				fmt.Fprintf(s.out, "job %s is removed%s, with %s\n", args[1], from, resultsAndFailures(changed))
			})
		}),
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func resultsAndFailures(changed wire.ChangedJob) string {
	return plural(int(changed.Results), "result") + " and " + plural(int(changed.Failures), "failure")
}
