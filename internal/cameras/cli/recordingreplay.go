package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/filerun"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/cameras/video"
)

func recordingReplay(a *command.App) *cobra.Command {
	var period periodFlags
	var run runFlags
	var dst wire.SourceID
	var upright bool
	cmd := &cobra.Command{
		Use:   "replay SOURCE --source NAME --from TIME",
		Short: "Write a period of a recording to another source, at the pace of its groups",
		Long: `Write the frames of a period to another source, with their original times. This is a run, like
that of a video file: the awaited groups get every frame, and then its end. Gaps are skipped and printed.

Recorded frames keep their meta, and their bytes unless other sizes or pixels are needed.

Use it to pass a recording through several stages. For one function, a job on the recording
needs less, and resumes by itself: see recording(SOURCE).job in Python.`,
		Example:           "  framedb recording replay gate --from 10:00 --to 10:05 --source again --wait-for detector",
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			if dst == "" || string(dst) == args[0] {
				return command.Usagef(s.Cmd, "give --source with another source than %s, which gets the frames", args[0])
			}
			if err := run.check(s.Cmd); err != nil {
				return err
			}
			opts, err := filerun.VideoOptions(ctx, s.Client, run.options(dst))
			if err != nil {
				return err
			}
			if !s.Cmd.Flags().Changed("pixels") {
				opts.Pixels = "" // recorded frames stay as they are
			}
			p, rec, err := period.findWhole(ctx, s, args[0], true)
			if err != nil {
				return err
			}
			reader, err := openRecording(ctx, s, &rec, upright)
			if err != nil {
				return err
			}
			replay := func(send func(ingest.Frame) error) error {
				return reader.Replay(ctx, rec.Segments, p, opts, send)
			}
			sum, err := filerun.Write(ctx, s.Client, run.options(dst), ingestReporter{ctx, s, dst}, args[0], replay)
			return printIngested(s, dst, sum, err)
		}),
	}
	period.add(cmd)
	run.add(cmd)
	addUprightFlag(cmd, &upright)
	cmd.Flags().StringVar((*string)(&dst), "source", "", "the source that gets the frames; it needs consumer groups")
	command.Must(cmd.RegisterFlagCompletionFunc("source", a.CompleteFrom(-1, command.SourceNames, nil)))
	return cmd
}

// openRecording fails before a run begins if an instance or ffmpeg is missing.
func openRecording(ctx context.Context, s *command.Session, rec *wire.Recording, upright bool) (*recording.Reader, error) {
	stores := map[wire.FrameDBID]*objects.Store{}
	for _, r := range rec.Ranges {
		if _, err := video.Find(""); err != nil && r.Kind == wire.RecordedVideo {
			return nil, err
		}
		if stores[r.Instance] == nil {
			at, err := s.OpenObjects(ctx, r.Instance)
			if err != nil {
				return nil, err
			}
			stores[r.Instance] = at.Store
		}
	}
	return &recording.Reader{Store: func(id wire.FrameDBID) *objects.Store { return stores[id] }, Upright: upright}, nil
}
