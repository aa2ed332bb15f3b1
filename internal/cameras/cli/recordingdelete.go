package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
)

// segmentListTimeout limits one page of the listing of a recording.
const segmentListTimeout = 30 * time.Second

func recordingDelete(a *command.App) *cobra.Command {
	var period periodFlags
	var yes bool
	cmd := &cobra.Command{
		Use:     "delete SOURCE --from TIME --to TIME",
		Aliases: []string{"rm", "remove"},
		Short:   "Delete a period of a recording",
		Long: `Delete each stored segment that has a part of the period, and print the period that they covered.
Segments have about ten seconds, so it is longer than the one that you give. For a period that has
just ended, give --wait. Backups keep their copies. If the source has both images and results
in the period, both are deleted.` + command.ConfirmHelp,
		Example:           "  framedb recording delete gate --from 10:00 --to 10:05",
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			if period.from == "" || period.to == "" {
				return command.Usagef(s.Cmd, "give --from and --to, such as --from 10:00 --to 10:05")
			}

			p, rec, err := period.find(ctx, s, args[0], false)
			if err != nil {
				return err
			}
			return deleteRecording(ctx, s, &rec, p, yes)
		}),
	}

	period.add(cmd)
	cmd.Flags().Lookup("to").Usage = "the end, in the same forms"
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func deleteRecording(ctx context.Context, s *command.Session, rec *wire.Recording, p wire.Period, confirmed bool) error {
	instances, err := instancesOf(ctx, s, rec)
	if err != nil {
		return err
	}
	d, err := recording.PlanDeletion(ctx, instances, rec.Source, p)
	if err != nil {
		return err
	}

	what := fmt.Sprintf("the recording of %s from %s to %s (%s, %s)",
		rec.Source, command.LocalTime(d.From), command.LocalTime(d.To), command.Plural(d.Segments, "segment"), command.FormatBytes(d.Bytes))
	if !confirmed {
		if err := s.Confirm(ctx, "Delete "+what+"?"); err != nil {
			return err
		}
	}

	if err := s.Result(d, d.Run(ctx), func() { fmt.Fprintln(s.Out, "deleted", what) }); err != nil {
		return err
	}
	if len(rec.Unreachable) > 0 {
		return wire.Errorf(wire.CodeUnavailable, "%s may hold more of that period: repeat the command when it answers", command.Join(rec.Unreachable))
	}
	if d.To.Before(p.To) && !recording.Reaches(ctx, instances, rec.Source, p.To) {
		s.Note("warning: nothing is stored after %s yet. If the source was recorded then, repeat the command later, or with --wait", command.LocalTime(d.To))
	} else if len(rec.Gaps) > 0 {
		s.Note("warning: nothing was stored from %s to %s. If a node or an instance was down then, that part may still arrive: repeat the command when it is back",
			command.LocalTime(rec.Gaps[0].From), command.LocalTime(rec.Gaps[0].To))
	}
	return nil
}

// instancesOf opens the instances that hold a recording.
func instancesOf(ctx context.Context, s *command.Session, rec *wire.Recording) (instances []recording.Instance, err error) {
	for _, r := range rec.Ranges {
		if slices.ContainsFunc(instances, func(in recording.Instance) bool { return in.ID == r.Instance }) {
			continue
		}

		at, err := s.OpenObjects(ctx, r.Instance)
		if err != nil {
			return nil, err
		}
		instances = append(instances, recording.Instance{ID: r.Instance, Store: at.Store, Patience: segmentListTimeout})
	}
	return instances, nil
}
