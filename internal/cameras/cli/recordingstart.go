package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/agent/cli/sources"
	"github.com/framedb/framedb/client/wire"
)

func recordingStart(a *command.App) *cobra.Command {
	var start wire.StartRecording
	var stage wire.GroupName
	var keep time.Duration
	cmd := &cobra.Command{
		Use:   "start [SOURCE]",
		Short: "Record a source, or the results of a stage, in a bucket",
		Long: `Record a source in a bucket. Its camera and its other settings stay. For a source
that is recorded already, the command changes only what is named. With a set of buckets, each
node records into its own.

With --stage instead of SOURCE, record what that stage forwards, without the pixels. That covers all
its sources, also later ones.

A camera's H.264, H.265, MPEG-4 or MPEG-2 is copied without decoding, whatever its --fps and
--sizes. Of any other source, the group recording-SOURCE stores each frame's largest size, so
the source needs --groups. Each segment is an ordinary object whose key has its start in UTC,
such as recordings/gate/2026-12-25/10/00-07.120.ts.`,
		Example:           "  framedb recording start gate --to archive --keep 7d\n  framedb recording start --stage detector --to archive",
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			if s.Cmd.Flags().Changed("keep") && keep < time.Millisecond {
				return command.Usagef(s.Cmd, "--keep needs a positive duration")
			}
			start.Keep = keep.Milliseconds()

			if err := checkSourceOrStage(s, args, stage); err != nil {
				return err
			}
			if stage != "" {
				return startStageRecording(ctx, s, wire.RecordedStage{Stage: stage, Instance: start.Instance, Keep: start.Keep})
			}

			in, err := s.Client.StartRecording(ctx, wire.SourceID(args[0]), start)
			if err != nil {
				return command.WithFlagName(err, map[string]string{"instance": "--to", "keep_ms": "--keep (in ms)"})
			}

			sources.NoteRecording(ctx, s, &in)
			return s.Print(in, func() { fmt.Fprintln(s.Out, in.Source, "is", sources.RecordCell(in.Record)) })
		}),
	}

	cmd.Flags().StringVar((*string)(&start.Instance), "to", "", "the bucket, set of buckets or other persistent instance that stores the recording")
	cmd.Flags().DurationVar(&keep, "keep", 0, "how long to keep the recording (default 24h, and 30d for a stage)")
	cmd.Flags().StringVar((*string)(&stage), "stage", "", "the stage whose results are recorded")
	command.Must(cmd.RegisterFlagCompletionFunc("to", a.CompleteFrom(-1, command.RecordingTargets, nil)))
	return cmd
}

func recordingStop(a *command.App) *cobra.Command {
	var stage wire.GroupName
	var discard bool
	cmd := &cobra.Command{
		Use:   "stop [SOURCE]",
		Short: "End the recording of a source or a stage, and keep what is stored",
		Long: `End the recording of a source or a stage, and keep what is stored.

Segments that the instance has not taken yet stay on the disks of the nodes. If the instance is lost,
recording start --to NEW stores them in another one. Only --discard-unstored deletes them.`,
		ValidArgsFunction: a.CompleteFrom(1, command.IngestionNames, nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			if err := checkSourceOrStage(s, args, stage); err != nil {
				return err
			}

			of := wire.RecordingOf{Source: wire.SourceID(command.Argument(args, 0, "")), Stage: stage}
			err := stopRecording(ctx, s, of)
			switch {
			case discard && (err == nil || errors.Is(err, wire.ErrNotFound)): // it may have been stopped before
				return discardUnstored(ctx, s, of)
			case err == nil:
				sources.NoteUnstoredOf(ctx, s, of)
			}
			return err
		}),
	}

	cmd.Flags().StringVar((*string)(&stage), "stage", "", "the stage whose results are recorded")
	cmd.Flags().BoolVar(&discard, "discard-unstored", false, "delete the segments that still wait on the disks of the nodes")
	return cmd
}

func stopRecording(ctx context.Context, s *command.Session, of wire.RecordingOf) error {
	if of.Stage != "" {
		return stopStageRecording(ctx, s, of.Stage)
	}

	in, err := s.Client.StopRecording(ctx, of.Source)
	return s.Result(in, err, func() {
		fmt.Fprintf(s.Out, "%s is not recorded any more; what is stored stays until it expires\n", in.Source)
	})
}

func checkSourceOrStage(s *command.Session, args []string, stage wire.GroupName) error {
	if (len(args) == 0) == (stage == "") {
		return command.Usagef(s.Cmd, "give either SOURCE or --stage")
	}
	return nil
}

// discardUnstored is recording stop --discard-unstored, after the stop.
func discardUnstored(ctx context.Context, s *command.Session, of wire.RecordingOf) error {
	discarded, err := s.Client.DiscardUnstored(ctx, of)
	if err != nil {
		return err
	}

	for _, w := range discarded.Waiting {
		s.Note("discarded %s of %s (%s) on node %s", command.Plural(w.Segments, "segment"), w.Source, command.FormatBytes(w.Bytes), w.Node)
	}
	if len(discarded.Unreachable) > 0 {
		return wire.Errorf(wire.CodeUnavailable, "%s did not answer, and may keep more: repeat the command later", command.Join(discarded.Unreachable))
	}
	if len(discarded.Waiting) == 0 {
		s.Note("no node keeps unstored segments of that recording")
	}
	return nil
}
