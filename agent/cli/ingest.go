package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// ingestFlags are the flags of ingest.
type ingestFlags struct {
	source string
	ack    string
	format ingestFormat
	size   string
	count  int64
	ttl    time.Duration
	watch  bool
}

// ingestFormat is the value of --format.
type ingestFormat string

const (
	ingestAuto   ingestFormat = "auto"
	ingestImages ingestFormat = "images"
	ingestFrames ingestFormat = "frames"
)

func (f *ingestFormat) String() string { return string(*f) }
func (f *ingestFormat) Type() string   { return "format" }

func (f *ingestFormat) Set(s string) error {
	*f = ingestFormat(s)
	if !slices.Contains([]ingestFormat{ingestAuto, ingestImages, ingestFrames}, *f) {
		return fmt.Errorf("give auto, images or frames")
	}
	return nil
}

func (a *app) ingestCommand() *cobra.Command {
	o := ingestFlags{format: ingestAuto}
	cmd := &cobra.Command{
		Use:   "ingest [FILE|DIRECTORY|-]...",
		Short: "Send frames to the agent, or show its backlog",
		Long: `Send frames of a source to the agent. The agent writes them to the source's target,
and spools them on disk while the target is down or slow.

A file, or - for stdin, may hold several concatenated pictures (JPEG, PNG, WebP, GIF,
PNM, BMP), as video tools write them. With --size, each file is stored unchanged as one
frame. The files of a directory are sent in natural order (2 before 10). A damaged
picture is skipped, and its file is reported with the reason.

Without --source, show the rate, lag and spool of each source that the agent ingests.
On a terminal, or with --watch, the display refreshes every second.`,
		Example: "  ffmpeg -i rtsp://camera/1 -f image2pipe -c:v mjpeg - | framedb ingest --source camera-001 -\n" +
			"  framedb ingest --source camera-001 --ack durable shots/",
		ValidArgsFunction: completeFiles,
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			switch {
			case o.source != "" && len(args) == 0:
				return usagef(s.cmd, "give files, a directory or - for stdin")
			case o.source != "":
				return s.ingest(ctx, wire.SourceID(o.source), args, o)
			case len(args) > 0:
				return usagef(s.cmd, "give --source, the source that these frames belong to")
			}
			return s.ingestStatus(ctx, "", o.watch || s.terminal(s.out) && !s.json())
		}),
	}
	f := cmd.Flags()
	f.StringVar(&o.source, "source", "", "the source that the frames belong to")
	f.StringVar(&o.ack, "ack", "", "what an acknowledgement means: received, master, replicated:N or durable (default: the source's setting)")
	f.Var(&o.format, "format", "input format: images, frames (with headers, as for /v1/ingest) or auto")
	f.StringVar(&o.size, "size", "", "each file is one frame of this size, WxH")
	f.Int64Var(&o.count, "count", 0, "reference count of each frame (default: the source's setting)")
	f.DurationVar(&o.ttl, "ttl", 0, "time until a frame expires, regardless of its reference count (default: the source's setting)")
	f.BoolVar(&o.watch, "watch", false, "without --source: refresh every second")
	must(cmd.RegisterFlagCompletionFunc("source", a.completeSources(nil)))
	cmd.AddCommand(a.ingestStatusCommand())
	return cmd
}

func (s *session) ingest(ctx context.Context, source wire.SourceID, inputs []string, o ingestFlags) error {
	level, err := ingest.ParseLevel(o.ack)
	if err != nil {
		return usage(s.cmd, wire.InField("--ack", err))
	}
	if o.size != "" && !wire.IsSize(o.size) {
		return usagef(s.cmd, "--size: %q is not a size: give <width>x<height>", o.size)
	}
	if s.cmd.Flags().Changed("count") && (o.count < 0 || o.count > ingest.MaxCount) || o.ttl < 0 || o.ttl > ingest.MaxTTL {
		return usagef(s.cmd, "--count must be 0 to %d and --ttl at most %v", int64(ingest.MaxCount), ingest.MaxTTL)
	}
	paths, err := s.listInputs(inputs)
	if err != nil {
		return err
	}
	m := s.newIngestMeter(ctx, source, level)
	feed := &feeder{flags: o, counted: s.cmd.Flags().Changed("count"), id: string(client.NewRequestID()), stdin: s.cmd.InOrStdin(), meter: m,
		stream: s.client.IngestStream(ctx, source, client.IngestOptions{Level: level}, m.result)}
	fed := make(chan error, 1)
	go func() { fed <- feed.all(paths) }() // a read of stdin cannot be cancelled, so this may run until the process exits
	select {
	case err = <-fed:
	case <-ctx.Done():
		err = ctx.Err()
	}
	ended := feed.stream.Close()
	sum, first := m.finish()
	return cmp.Or(ended, err, first, s.print(&sum, func() { s.ingestedTable(source, &sum) }))
}
