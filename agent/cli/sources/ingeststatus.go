package sources

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

func ingestStatusCommand(a *command.App) *cobra.Command {
	watch := false
	cmd := &cobra.Command{
		Use:   "status [SOURCE]",
		Short: "Show the rate, lag and spool of each source that the agent ingests",
		Long: `Show the rate, lag and spool of each source and target that this agent ingests, and
the cameras, queues and directories that it reads. LAG is the age of the oldest frame on disk.`,
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			return IngestStatus(ctx, s, wire.SourceID(command.Argument(args, 0, "")), watch)
		}),
	}
	cmd.Flags().BoolVar(&watch, "watch", false, "refresh every second")
	return cmd
}

// RatePause is the interval over which rates are measured.
const RatePause = time.Second

// ingestRates is a status together with the rates since the previous status.
type ingestRates struct {
	wire.IngestStatus
	// FramesPerSecond and BytesPerSecond have one element for each of Lanes.
	FramesPerSecond []float64 `json:"frames_per_second"`
	BytesPerSecond  []float64 `json:"bytes_per_second"`
}

// IngestStatus prints the rates of one source, or of all if source is empty.
func IngestStatus(ctx context.Context, s *command.Session, source wire.SourceID, watch bool) error {
	before, err := s.Client.IngestStatus(ctx, source)
	if err != nil {
		return err
	}
	for at := time.Now(); ; {
		if !retry.Sleep(ctx, RatePause) {
			return ctx.Err()
		}
		after, err := s.Client.IngestStatus(ctx, source)
		if err != nil {
			return err
		}
		now := ratesOf(before, after, time.Since(at).Seconds())
		before, at = after, time.Now()
		if watch && !s.JSON() && s.Terminal(s.Out) {
			fmt.Fprint(s.Out, "\x1b[H\x1b[2J")
		}
		if err := s.Print(now, func() { ingestStatusTables(s, &now) }); err != nil || !watch {
			return err
		}
	}
}

// ratesOf computes the rates between two statuses. A restarted partition counts from zero.
func ratesOf(before, after wire.IngestStatus, seconds float64) ingestRates {
	type lane struct {
		source wire.SourceID
		target string
	}
	old := map[lane]wire.IngestLane{}
	for _, l := range before.Lanes {
		old[lane{l.Source, l.Target}] = l
	}
	now := ingestRates{IngestStatus: after, FramesPerSecond: []float64{}, BytesPerSecond: []float64{}}
	for _, l := range after.Lanes {
		previous := old[lane{l.Source, l.Target}]
		if previous.Frames > l.Frames {
			previous = wire.IngestLane{}
		}
		now.FramesPerSecond = append(now.FramesPerSecond, float64(l.Frames-previous.Frames)/seconds)
		now.BytesPerSecond = append(now.BytesPerSecond, float64(l.Bytes-previous.Bytes)/seconds)
	}
	return now
}

func ingestStatusTables(s *command.Session, now *ingestRates) {
	fmt.Fprintf(s.Out, "node %s: %s in memory, %d frames (%s) on disk, lag %s\n",
		now.Node, command.FormatBytes(now.MemoryBytes), now.SpoolFrames, command.FormatBytes(now.SpoolBytes), LagOf(now.LagMS))
	if len(now.Lanes) > 0 {
		laneTable(s, now)
	}
	if others := cameraTable(s, now.Inputs); len(others) > 0 {
		inputTable(s, others)
	}
	if len(now.Refused) > 0 {
		t := command.NewTable(s.Out, "SOURCE", "REFUSED SENDER", "FRAMES", "REASON")
		for _, r := range now.Refused {
			t.Row(r.Source, r.Sender, r.Frames, r.Reason)
		}
		t.Flush()
	}
}

func laneTable(s *command.Session, now *ingestRates) {
	t := command.NewTable(s.Out, "SOURCE", "TARGET", "FRAMES/S", "BYTES/S", "IN MEMORY", "ON DISK", "LAG", "TROUBLE")
	for i, l := range now.Lanes {
		t.Row(l.Source, l.Target, fmt.Sprintf("%.1f", now.FramesPerSecond[i]), command.FormatBytes(int64(now.BytesPerSecond[i])),
			l.MemoryFrames, l.SpoolFrames, LagOf(l.LagMS), l.Trouble)
	}
	t.Flush()
}

// inputTable shows each input with its current problem, or else its last rejection.
func inputTable(s *command.Session, inputs []wire.IngestInput) {
	t := command.NewTable(s.Out, "SOURCE", "FROM", "REFUSED", "SKIPPED", "TROUBLE")
	for _, in := range inputs {
		trouble := in.Trouble
		if trouble == "" && in.Refusal != "" {
			trouble = "last refusal: " + in.Refusal
		}
		t.Row(in.Source, fromCell(&wire.IngestionSpec{Queue: in.Queue, Directory: in.Directory}), in.Refused, skippedFiles(in.SkippedFiles()), trouble)
	}
	t.Flush()
	for _, in := range inputs {
		for _, reason := range in.SkippedFiles() {
			fmt.Fprintf(s.Out, "%s: %s skipped, such as %s: %s\n", in.Source, command.Plural(reason.Files, "file"), reason.First, reason.Reason)
		}
	}
}

func skippedFiles(all []wire.IngestSkipped) (n int) {
	for _, s := range all {
		n += s.Files
	}
	return n
}

func LagOf(ms int64) time.Duration {
	return (time.Duration(ms) * time.Millisecond).Round(100 * time.Millisecond)
}

// cameraTable shows the inputs that are cameras, and returns the others.
func cameraTable(s *command.Session, inputs []wire.IngestInput) (others []wire.IngestInput) {
	t := command.NewTable(s.Out, "SOURCE", "CAMERA", "NODE", "STATE", "SIZE", "FRAMES/S", "DROPPED", "RESTARTS", "DECODE ERRORS", "TROUBLE")
	for _, in := range inputs {
		if c := in.Camera; c != nil {
			trouble := cmp.Or(in.Trouble, command.IfSet(c.RecordTrouble, "its record URL gives no video: "+c.RecordTrouble))
			t.Row(in.Source, c.URL, c.Node, c.State, c.Size, fmt.Sprintf("%.1f", c.FPS), c.Dropped, c.Restarts, c.DecodeErrors, trouble)
		} else {
			others = append(others, in)
		}
	}
	if len(others) < len(inputs) {
		t.Flush()
	}
	return others
}
