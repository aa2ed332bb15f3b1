package cli

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
)

func recordingCommand(a *command.App) *cobra.Command {
	cmd := command.Group("recording", "Record a source's video or a stage's results, and find them again",
		recordingStart(a), recordingStop(a), recordingList(a), recordingGet(a), recordingResults(a), recordingReplay(a), recordingDelete(a))
	cmd.Long = `Record a source's video or a stage's results, and find them again. The commands that read or
delete look in all persistent instances.

Times are RFC 3339, a local date and time such as "2026-12-25 10:00", the latest local time
of day such as 10:00, or an age such as -5m. The last ten seconds are not stored yet; --wait waits for them.`
	return cmd
}

// periodFlags are --from, --to and --wait.
type periodFlags struct {
	from, to string
	wait     bool
}

func (fl *periodFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&fl.from, "from", "", "the start: 2026-12-25T10:00:00Z, 10:00 or -5m")
	cmd.Flags().StringVar(&fl.to, "to", "", "the end, in the same forms (default: the end of the recording)")
	cmd.Flags().BoolVar(&fl.wait, "wait", false, "wait until --to is recorded, for at most a minute after it")
}

func (fl *periodFlags) parse(s *command.Session, needsFrom bool) (wire.Period, error) {
	if needsFrom && fl.from == "" {
		return wire.Period{}, command.Usagef(s.Cmd, "give --from, such as 10:00 or -5m")
	}
	p, err := recording.ParsePeriod(fl.from, fl.to, time.Now())
	if err != nil {
		return p, command.Usagef(s.Cmd, "--%v", err)
	}
	return p, nil
}

func (fl *periodFlags) checkWait(s *command.Session) error {
	if fl.wait && fl.to == "" {
		return command.Usagef(s.Cmd, "--wait needs the end: give --to, such as now")
	}
	return nil
}

// find returns the period and its recording, and warns of instances that did not answer.
func (fl *periodFlags) find(ctx context.Context, s *command.Session, source string, segments bool) (wire.Period, wire.Recording, error) {
	p, err := fl.parse(s, false)
	if err == nil && fl.wait {
		if err := fl.checkWait(s); err != nil {
			return p, wire.Recording{}, err
		}
		err = s.Client.OpenRecording(wire.SourceID(source)).Await(ctx, p)
	}
	if err != nil {
		return p, wire.Recording{}, err
	}
	found, err := s.Client.Recording(ctx, wire.SourceID(source), p, segments)
	noteUnreachable(s, found.Unreachable)
	notePending(s, found.Pending)
	return p, found, err
}

func notePending(s *command.Session, p wire.Period) {
	if !p.To.IsZero() {
		s.Note("incomplete: the part from %s to %s is not stored yet, which takes about 10 s", command.LocalTime(p.From), command.LocalTime(p.To))
	}
}

func noteUnreachable(s *command.Session, instances []wire.FrameDBID) {
	if len(instances) > 0 {
		s.Note("warning: %s did not answer, and may hold more of this recording", command.Join(instances))
	}
}

// findWhole is like find for a command that reads the recording. It prints the gaps, and where
// the recording begins or ends within the period.
func (fl *periodFlags) findWhole(ctx context.Context, s *command.Session, source string, segments bool) (wire.Period, wire.Recording, error) {
	if p, err := fl.parse(s, true); err != nil {
		return p, wire.Recording{}, err
	}
	p, found, err := fl.find(ctx, s, source, segments)
	if err == nil {
		covers := wire.Coverage{Gaps: found.Gaps, Unreachable: found.Unreachable}
		err = cmp.Or(recording.CheckPictures(&found), covers.CheckWhole(p))
	}
	for _, gap := range found.Gaps {
		switch {
		case gap.From.Before(found.Ranges[0].From):
			s.Note("the period's recording begins at %s", command.LocalTime(gap.To))
		case gap.To.After(found.Ranges[len(found.Ranges)-1].To):
			s.Note("the period's recording ends at %s", command.LocalTime(gap.From))
		default:
			s.Note("skipping a gap of %s, from %s to %s", lengthOf(gap), command.LocalTime(gap.From), command.LocalTime(gap.To))
		}
	}
	return p, found, err
}

func lengthOf(p wire.Period) string {
	if d := p.To.Sub(p.From); d < time.Minute {
		return d.Round(100 * time.Millisecond).String()
	}
	return command.Age(p.To.Sub(p.From))
}

func recordingList(a *command.App) *cobra.Command {
	var o periodFlags
	cmd := &cobra.Command{
		Use:               "list SOURCE",
		Short:             "Show the recorded ranges of a source, their gaps and their bytes",
		Example:           "  framedb recording list gate\n  framedb recording list gate --from -1h",
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			_, found, err := o.find(ctx, s, args[0], false)
			return s.Result(found, err, func() { recordingTable(s, &found) })
		}),
	}
	o.add(cmd)
	return cmd
}

func recordingTable(s *command.Session, r *wire.Recording) {
	t := command.NewTable(s.Out, "FROM", "TO", "LENGTH", "KIND", "INSTANCE", "SEGMENTS", "BYTES")
	for ranges, gaps := r.Ranges, r.Gaps; len(ranges)+len(gaps) > 0; {
		if len(ranges) == 0 || len(gaps) > 0 && !gaps[0].From.After(ranges[0].From) {
			t.Row(command.LocalTime(gaps[0].From), command.LocalTime(gaps[0].To), lengthOf(gaps[0]), "gap", "", "", "")
			gaps = gaps[1:]
			continue
		}
		first := ranges[0]
		t.Row(command.LocalTime(first.From), command.LocalTime(first.To), lengthOf(first.Period), first.Kind, first.Instance, first.Segments, command.FormatBytes(first.Bytes))
		ranges = ranges[1:]
	}
	t.Flush()
}
