package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/wire"
)

func (a *app) recordingStart() *cobra.Command {
	var start wire.StartRecording
	var keep time.Duration
	cmd := &cobra.Command{
		Use:   "start SOURCE",
		Short: "Record a source in a persistent instance",
		Long: `Record a source in a persistent instance. Its camera and its other settings stay. For a source
that is recorded already, the command changes only what is named.`,
		Example:           "  framedb recording start gate --to archive --keep 7d",
		ValidArgsFunction: a.completeSources(nil),
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			if s.cmd.Flags().Changed("keep") && keep < time.Millisecond {
				return usagef(s.cmd, "--keep needs a positive duration")
			}
			start.Keep = keep.Milliseconds()

			in, err := s.client.StartRecording(ctx, wire.SourceID(args[0]), start)
			if err != nil {
				return withFlagName(err, map[string]string{"instance": "--to", "keep_ms": "--keep (in ms)"})
			}

			s.noteRecording(ctx, &in)
			return s.print(in, func() { fmt.Fprintln(s.out, in.Source, "is", recordCell(in.Record)) })
		}),
	}

	cmd.Flags().StringVar((*string)(&start.Instance), "to", "", "the persistent instance that stores the recording")
	cmd.Flags().DurationVar(&keep, "keep", 0, "how long to keep the recording (default 24h)")
	must(cmd.RegisterFlagCompletionFunc("to", a.completeStorage(-1)))
	return cmd
}

func (a *app) recordingStop() *cobra.Command {
	return &cobra.Command{
		Use:               "stop SOURCE",
		Short:             "End the recording of a source, and keep what is stored",
		ValidArgsFunction: a.completeFrom(1, ingestionNames, nil),
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			in, err := s.client.StopRecording(ctx, wire.SourceID(args[0]))
			return s.result(in, err, func() {
				fmt.Fprintf(s.out, "%s is not recorded any more; what is stored stays until it expires\n", in.Source)
			})
		}),
	}
}
