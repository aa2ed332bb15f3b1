package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

func recordingGet(a *command.App) *cobra.Command {
	var o periodFlags
	var upright bool
	cmd := &cobra.Command{
		Use:   "get SOURCE FILE --from TIME",
		Short: "Write a period of a recording to an MP4 file, or to stdout (-)",
		Long: `Write a period of a recording to an MP4 file, or to stdout (-). Gaps are skipped and printed.
A FILE that ends in .jpg gets one picture, the first from --from on.

Recorded video is copied without encoding, from the keyframe before --from. Recorded
frames are encoded as H.264. The agent's ffmpeg does the work. After an error, no file is left.

A clip cannot span a change of the codec, or with --upright a change of --rotate. The command
then names the time of the change, and exits with 4. If nothing is recorded in the period, it
exits with 3.`,
		Example:           "  framedb recording get gate --from 10:00 --to 10:05 clip.mp4\n  framedb recording get gate --from -1m - | ffplay -",
		ValidArgsFunction: a.CompleteSources(command.CompleteFiles),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			file := args[1]
			if file == "-" && s.Terminal(s.Out) {
				return command.Usagef(s.Cmd, "a video is not written to a terminal: give a FILE")
			}
			switch strings.ToLower(filepath.Ext(file)) {
			case ".jpg", ".jpeg":
				return getStill(ctx, s, args[0], file, o, upright)
			case ".png", ".bmp", ".gif", ".webp", ".tif", ".tiff":
				return command.Usagef(s.Cmd, "a picture is written as JPEG: give a FILE that ends in .jpg")
			}
			return getClip(ctx, s, args[0], file, o, upright)
		}),
	}
	o.add(cmd)
	addUprightFlag(cmd, &upright)
	return cmd
}

func addUprightFlag(cmd *cobra.Command, upright *bool) {
	cmd.Flags().BoolVar(upright, "upright", false, "turn a camera's video by the --rotate that it was recorded with")
}

func getClip(ctx context.Context, s *command.Session, source, file string, o periodFlags, upright bool) error {
	p, found, err := o.findWhole(ctx, s, source, false)
	if err != nil {
		return err
	}
	clip, err := s.Client.OpenRecording(found.Source).MP4(ctx, p, client.RecordingOptions{NoWait: true, Upright: upright})
	if err != nil {
		return err
	}
	defer clip.Close()

	covers := cmp.Or(clip.Covers.Period, wire.Period{From: found.Ranges[0].From, To: found.Ranges[len(found.Ranges)-1].To})
	if early := (wire.Period{From: covers.From, To: p.From}); p.From.Sub(covers.From) >= 100*time.Millisecond {
		s.Note("the video begins at the keyframe of %s, %s before --from", command.LocalTime(covers.From), lengthOf(early))
	}
	if file == "-" {
		_, err := io.Copy(s.Out, clip)
		return err
	}
	if err := s.CopyToFile(ctx, file, clip); err != nil {
		return err
	}
	return s.PrintLine(found, "wrote %s, from %s to %s", command.Printable(file), command.LocalTime(covers.From), command.LocalTime(covers.To))
}

// stillWithin is how long after --from a picture is looked for, unless --to says otherwise.
const stillWithin = time.Minute

// getStill writes the first picture of a period.
func getStill(ctx context.Context, s *command.Session, source, file string, o periodFlags, upright bool) error {
	p, err := o.parse(s, true)
	if err != nil {
		return err
	}
	from := s.Client.OpenRecording(wire.SourceID(source))
	if o.wait { // an empty period shows below
		if err := from.Await(ctx, wire.Period{From: p.From, To: p.From.Add(time.Second)}); err != nil && !errors.Is(err, wire.ErrNotFound) {
			return err
		}
	}
	p.To = cmp.Or(p.To, p.From.Add(stillWithin))
	frames, err := from.Frames(ctx, p, client.RecordingOptions{NoWait: true, Pixels: wire.PixelsJPEG, Upright: upright})
	if err != nil {
		return err
	}
	defer frames.Close()

	next, stop := iter.Pull2(frames.All())
	defer stop()
	f, err, found := next()
	if err != nil || !found {
		return cmp.Or(err, errors.New("the agent has sent no picture"))
	}

	// An instance that did not answer may have an earlier picture.
	if gaps := frames.Covers.Gaps; len(gaps) > 0 && gaps[0].From.Before(f.Time) {
		if err := frames.Covers.CheckWhole(p); err != nil {
			return err
		}
	}

	if err := s.CopyToFile(ctx, file, bytes.NewReader(f.Sizes[0].Data)); err != nil {
		return err
	}
	return s.PrintLine(map[string]any{"source_id": source, "time": f.Time}, "wrote %s, the picture of %s", command.Printable(file), f.Time.Local().Format(time.RFC3339Nano))
}
