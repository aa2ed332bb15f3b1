package jobs

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/internal/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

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
