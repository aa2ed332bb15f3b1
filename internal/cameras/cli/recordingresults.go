package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
)

// resultTime is RFC 3339 with milliseconds.
const resultTime = "2006-01-02T15:04:05.000Z07:00"

func recordingResults(a *command.App) *cobra.Command {
	var period periodFlags
	var label string
	cmd := &cobra.Command{
		Use:   "results SOURCE",
		Short: "Print what a job or a stage has found in a camera's frames",
		Long: `Print the results of a job on a recording, or of a recorded stage. Each line has the time, the labels
and any file of one frame. SOURCE is NAME.CAMERA, such as detector.gate. With -o json, each line is
a whole result.

Gaps go to stderr. They are the periods that no job has processed, and in which the stage finished
no frame or results were lost.`,
		Example:           "  framedb recording results detector.gate --from yesterday --label person",
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			p, err := period.parse(s, false)
			if err := cmp.Or(err, period.checkWait(s)); err != nil {
				return err
			}

			results, err := s.Client.OpenRecording(wire.SourceID(args[0])).Results(ctx, p, client.ResultsOptions{Label: label, NoWait: !period.wait})
			if err != nil {
				return err
			}
			defer results.Close()
			return printResults(s, results)
		}),
	}

	period.add(cmd)
	cmd.Flags().Lookup("wait").Usage = "wait until --to is recorded, for at most 20 s after it"
	cmd.Flags().StringVar(&label, "label", "", "only the results whose meta, or one of whose boxes, has this label")
	return cmd
}

func printResults(s *command.Session, results *client.RecordedResults) error {
	count := 0
	for r, err := range results.All() {
		if err == nil {
			version := command.IfSet(r.Version, command.Printable("(job, version "+r.Version+")"))
			err = s.PrintLine(r, "%s", command.JoinSet("  ", r.Time.Local().Format(resultTime), labelsCell(&r), fileCell(&r), version))
		}
		if err != nil {
			return err
		}
		count++
	}

	covers := results.Covers
	for _, gap := range covers.Gaps {
		if gap.From.IsZero() {
			s.Note("gap: nothing is known until %s", command.LocalTime(gap.To))
		} else {
			s.Note("gap: nothing is known for %s, from %s to %s", lengthOf(gap), command.LocalTime(gap.From), command.LocalTime(gap.To))
		}
	}
	if covers.MoreGaps > 0 {
		s.Note("and %s: give a shorter period to see them", command.Plural(covers.MoreGaps, "more gap"))
	}
	notePending(s, covers.Pending)

	if covers.To.After(covers.From) {
		s.Note("%s from %s to %s", command.Plural(count, "result"), command.LocalTime(covers.From), command.LocalTime(covers.To))
	}
	return nil
}

// labelsCell lists the labels of a result, such as "car, person (2)".
func labelsCell(r *wire.RecordedResult) string {
	counts := map[string]int{}
	for _, label := range recording.Labels(r.Meta) {
		counts[label]++
	}
	if len(counts) == 0 {
		return "-"
	}

	labels := slices.Sorted(maps.Keys(counts))
	for i, label := range labels {
		if counts[label] > 1 {
			labels[i] = fmt.Sprintf("%s (%d)", label, counts[label])
		}
	}
	return command.Printable(strings.Join(labels, ", "))
}

// fileCell returns the name of the file that a result's frame comes from, or "".
func fileCell(r *wire.RecordedResult) string {
	var meta map[string]json.RawMessage
	var file string
	if json.Unmarshal(r.Meta, &meta) != nil || json.Unmarshal(meta["file"], &file) != nil {
		return ""
	}
	return command.Printable(file)
}

// startStageRecording is recording start --stage.
func startStageRecording(ctx context.Context, s *command.Session, in wire.RecordedStage) error {
	if in.Instance == "" {
		return command.Usagef(s.Cmd, "give --to with a bucket: see framedb bucket list")
	}

	row, err := s.Client.StartStageRecording(ctx, in)
	if err != nil {
		return command.WithFlagName(err, map[string]string{"stage": "--stage", "instance": "--to", "keep_ms": "--keep (in ms)"})
	}

	// The stage may start later, but its name may also be mistyped.
	if g, _ := s.Client.Group(ctx, in.Stage); !g.Forward {
		s.Note("warning: no stage is named %s yet. The recording begins when a group of that name forwards", in.Stage)
	}
	return s.Print(row, func() {
		fmt.Fprintf(s.Out, "the results of %s are recorded in %s for %s\n", row.Stage, row.Instance, command.KeepText(row.Keep))
	})
}

// stopStageRecording is recording stop --stage.
func stopStageRecording(ctx context.Context, s *command.Session, stage wire.GroupName) error {
	row, err := s.Client.StopStageRecording(ctx, stage)
	return s.Result(row, err, func() {
		fmt.Fprintf(s.Out, "the results of %s are not recorded any more; what is stored stays until it expires\n", stage)
	})
}
