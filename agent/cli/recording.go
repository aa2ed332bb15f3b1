package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/video/recording"
)

func recordingCommand(a *app) *cobra.Command {
	cmd := group("recording", "Record a source's video or a stage's results, and find them again",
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

func (fl *periodFlags) parse(s *session, needsFrom bool) (wire.Period, error) {
	if needsFrom && fl.from == "" {
		return wire.Period{}, usagef(s.cmd, "give --from, such as 10:00 or -5m")
	}
	p, err := recording.ParsePeriod(fl.from, fl.to, time.Now())
	if err != nil {
		return p, usagef(s.cmd, "--%v", err)
	}
	return p, nil
}

func (fl *periodFlags) checkWait(s *session) error {
	if fl.wait && fl.to == "" {
		return usagef(s.cmd, "--wait needs the end: give --to, such as now")
	}
	return nil
}

// find returns the period and its recording, and warns of instances that did not answer.
func (fl *periodFlags) find(ctx context.Context, s *session, source string, segments bool) (wire.Period, wire.Recording, error) {
	p, err := fl.parse(s, false)
	if err == nil && fl.wait {
		if err := fl.checkWait(s); err != nil {
			return p, wire.Recording{}, err
		}
		err = s.client.OpenRecording(wire.SourceID(source)).Await(ctx, p)
	}
	if err != nil {
		return p, wire.Recording{}, err
	}
	found, err := s.client.Recording(ctx, wire.SourceID(source), p, segments)
	noteUnreachable(s, found.Unreachable)
	notePending(s, found.Pending)
	return p, found, err
}

func notePending(s *session, p wire.Period) {
	if !p.To.IsZero() {
		s.note("incomplete: the part from %s to %s is not stored yet, which takes about 10 s", localTime(p.From), localTime(p.To))
	}
}

func noteUnreachable(s *session, instances []wire.FrameDBID) {
	if len(instances) > 0 {
		s.note("warning: %s did not answer, and may hold more of this recording", join(instances))
	}
}

// findWhole is like find for a command that reads the recording. It prints the gaps, and where
// the recording begins or ends within the period.
func (fl *periodFlags) findWhole(ctx context.Context, s *session, source string, segments bool) (wire.Period, wire.Recording, error) {
	if p, err := fl.parse(s, true); err != nil {
		return p, wire.Recording{}, err
	}
	p, found, err := fl.find(ctx, s, source, segments)
	if err == nil {
		err = recording.CheckPictures(&found)
	}
	for _, gap := range found.Gaps {
		switch {
		case gap.From.Before(found.Ranges[0].From):
			s.note("the period's recording begins at %s", localTime(gap.To))
		case gap.To.After(found.Ranges[len(found.Ranges)-1].To):
			s.note("the period's recording ends at %s", localTime(gap.From))
		default:
			s.note("skipping a gap of %s, from %s to %s", lengthOf(gap), localTime(gap.From), localTime(gap.To))
		}
	}
	return p, found, err
}

func localTime(t time.Time) string { return t.Local().Format(time.RFC3339) }

func lengthOf(p wire.Period) string {
	if d := p.To.Sub(p.From); d < time.Minute {
		return d.Round(100 * time.Millisecond).String()
	}
	return age(p.To.Sub(p.From))
}

func recordingList(a *app) *cobra.Command {
	var o periodFlags
	cmd := &cobra.Command{
		Use:               "list SOURCE",
		Short:             "Show the recorded ranges of a source, their gaps and their bytes",
		Example:           "  framedb recording list gate\n  framedb recording list gate --from -1h",
		ValidArgsFunction: a.completeSources(nil),
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			_, found, err := o.find(ctx, s, args[0], false)
			return s.result(found, err, func() { recordingTable(s, &found) })
		}),
	}
	o.add(cmd)
	return cmd
}

func recordingTable(s *session, r *wire.Recording) {
	t := newTable(s.out, "FROM", "TO", "LENGTH", "KIND", "INSTANCE", "SEGMENTS", "BYTES")
	for ranges, gaps := r.Ranges, r.Gaps; len(ranges)+len(gaps) > 0; {
		if len(ranges) == 0 || len(gaps) > 0 && !gaps[0].From.After(ranges[0].From) {
			t.row(localTime(gaps[0].From), localTime(gaps[0].To), lengthOf(gaps[0]), "gap", "", "", "")
			gaps = gaps[1:]
			continue
		}
		first := ranges[0]
		t.row(localTime(first.From), localTime(first.To), lengthOf(first.Period), first.Kind, first.Instance, first.Segments, formatBytes(first.Bytes))
		ranges = ranges[1:]
	}
	t.flush()
}
