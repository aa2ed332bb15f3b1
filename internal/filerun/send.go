package filerun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/video"
)

func (s *session) Ingest(ctx context.Context, source wire.SourceID, inputs []string, o Options, began time.Time) error {
	paths, err := s.listInputs(ctx, inputs, &o)
	if err != nil {
		return err
	}
	for _, name := range []string{"fps", "sizes", "pixels", "start", "keyframes", "rotate", "fit", "hwaccel", "from", "to"} {
		if s.cmd.Flags().Changed(name) && !slices.ContainsFunc(paths, ingestInput.isVideo) {
			return usagef("--%s applies to video files, and none is given", name)
		}
	}
	feed := &feeder{flags: o, times: videoTimes{End: began}, counted: s.cmd.Flags().Changed("count"), id: string(client.NewRequestID()), stdin: s.cmd.InOrStdin()}
	if o.Resume != "" {
		if paths, err = s.resume(ctx, feed, paths); err != nil {
			return err
		}
	}
	if isRun, err := feed.needsRun(ctx, paths); err != nil {
		return err
	} else if isRun {
		return s.ingestRun(ctx, source, feed, paths)
	}
	return s.ingestStream(ctx, source, feed, paths)
}

// resume prepares a feeder for --resume, and returns the inputs that are not finished.
func (s *session) resume(ctx context.Context, feed *feeder, inputs []ingestInput) ([]ingestInput, error) {
	p, err := s.openProgress(ctx, feed.flags.Resume, inputs, feed.times.End)
	if err != nil {
		return nil, err
	}
	run, rest := &feed.flags.RunOptions, inputs[p.from.Input:]
	if feed.progress, feed.times, run.progress = p, p.from.Times, p.save; !p.isResumed {
		return rest, nil
	}
	run.WaitFor, run.follows = p.record.Groups, true
	if len(rest) == 0 {
		s.note("%s: all files are finished; the consumers only get the end", p.path)
	} else {
		s.note("%s: %d of %s finished, and %s of %s", p.path, p.from.Input, plural(len(inputs), "file"), plural(int(p.from.Index), "frame"), rest[0].path)
	}
	return rest, nil
}

func (s *session) ingestRun(ctx context.Context, source wire.SourceID, feed *feeder, paths []ingestInput) error {
	if feed.counted || feed.flags.TTL > 0 || feed.flags.Level.Promise == ingest.Received || feed.flags.Level.Promise == ingest.Durable {
		return usagef("a run keeps each frame in memory until its groups have it: leave out --count and --ttl, and give --ack master or replicated:N")
	}
	if slices.ContainsFunc(paths, ingestInput.isVideo) {
		run, err := s.VideoOptions(ctx, source, feed.flags.RunOptions)
		if err != nil {
			return err
		}
		d := &feed.flags.Decoding
		if d.FPS, d.Sizes, d.Pixels = run.FPS, run.Sizes, run.Pixels; d.Pixels == wire.PixelsBGR24 {
			d.Alloc = new(video.Pool).Alloc
		}
	}
	ctx, cancel := context.WithCancel(ctx) // ends ffmpeg
	defer cancel()
	err := s.writeRun(ctx, source, feed.flags.RunOptions, func(w *runWriter) error {
		feed.writer, feed.meter = w, w.ingestMeter
		if err := feed.progress.begin(w.run.Awaited()); err != nil {
			return err
		}
		if p := feed.progress; p != nil && p.from.Failure != "" {
			w.begin("-")
			w.bad(fmt.Errorf("an earlier call has failed on %q", p.from.Failure))
		}
		return feed.all(ctx, paths)
	})
	if errors.Is(err, wire.ErrConflict) && wire.AsError(err).Field == "progress" {
		return wire.InField("--resume", err)
	}
	return err
}

func (s *session) ingestStream(ctx context.Context, source wire.SourceID, feed *feeder, paths []ingestInput) (err error) {
	feed.progress = nil // no input can be read
	level := feed.flags.Level
	m := s.newIngestMeter(ctx, source, level)
	feed.meter, feed.stream = m, s.client.IngestStream(ctx, source, client.IngestOptions{Level: level}, m.result)
	fed := make(chan error, 1)
	go func() { fed <- feed.all(ctx, paths) }() // a read of stdin cannot be cancelled, so this may run until the process exits
	select {
	case err = <-fed:
	case <-ctx.Done():
		err = ctx.Err()
	}
	ended := feed.stream.Close()
	sum, first := m.finish()
	return cmp.Or(ended, err, first, s.print(source, &sum))
}
