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
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/video"
)

// session is one call of Send or Write.
type session struct {
	client      *client.Client
	reporter    Reporter
	openObjects func(context.Context, wire.FrameDBID) (*objects.Store, error)
}

func (s *session) note(format string, args ...any) {
	s.reporter.Note(fmt.Sprintf(format, args...))
}

// Send sends the frames of the inputs that o names. They make a run if one of them is a readable
// video, or if o has WaitFor or Resume. Otherwise they are sent without waiting for any group.
//
// A damaged input does not stop the others, but makes Send return an error at the end. The summary
// is nil if sending has not begun. Otherwise it is valid, also beside an error.
//
// Errors: [UsageError], those of [client.Client.Run] and [client.Run.Finish], and the first
// failure of an input or a frame.
func Send(ctx context.Context, c *client.Client, o Options, r Reporter) (*Summary, error) {
	s := &session{client: c, reporter: r, openObjects: o.OpenObjects}
	began := o.Start
	if began.IsZero() {
		began = time.Now()
	}

	inputs, err := s.listInputs(ctx, o.Paths, &o)
	if err != nil {
		return nil, err
	}
	if o.VideoFlag != "" && !slices.ContainsFunc(inputs, ingestInput.isVideo) {
		return nil, usagef("--%s applies to video files, and none is given", o.VideoFlag)
	}

	feed := &feeder{opts: o, times: videoTimes{End: began}, id: string(client.NewRequestID())}
	if o.Resume != "" {
		inputs, err = s.resume(ctx, feed, inputs)
		if err != nil {
			return nil, err
		}
	}

	isRun, err := feed.needsRun(ctx, inputs)
	if err != nil {
		return nil, err
	}
	if isRun {
		return s.ingestRun(ctx, feed, inputs)
	}
	return s.ingestStream(ctx, feed, inputs)
}

// resume prepares a feeder for --resume, and returns the inputs that are not finished.
func (s *session) resume(ctx context.Context, feed *feeder, inputs []ingestInput) ([]ingestInput, error) {
	p, err := s.openProgress(ctx, feed.opts.Resume, feed.opts.Identity, inputs, feed.times.End)
	if err != nil {
		return nil, err
	}
	run, rest := &feed.opts.RunOptions, inputs[p.from.Input:]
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

func (s *session) ingestRun(ctx context.Context, feed *feeder, paths []ingestInput) (*Summary, error) {
	if feed.opts.Count != nil || feed.opts.TTL > 0 || feed.opts.Level.Promise == ingest.Received || feed.opts.Level.Promise == ingest.Durable {
		return nil, usagef("a run keeps each frame in memory until its groups have it: leave out --count and --ttl, and give --ack master or replicated:N")
	}
	if slices.ContainsFunc(paths, ingestInput.isVideo) {
		run, err := VideoOptions(ctx, s.client, feed.opts.RunOptions)
		if err != nil {
			return nil, err
		}
		d := &feed.opts.Decoding
		if d.FPS, d.Sizes, d.Pixels = run.FPS, run.Sizes, run.Pixels; d.Pixels == wire.PixelsBGR24 {
			d.Alloc = new(video.Pool).Alloc
		}
	}
	ctx, cancel := context.WithCancel(ctx) // ends ffmpeg
	defer cancel()
	sum, err := s.writeRun(ctx, feed.opts.RunOptions, func(w *runWriter) error {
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
		return sum, wire.InField("--resume", err)
	}
	return sum, err
}

func (s *session) ingestStream(ctx context.Context, feed *feeder, paths []ingestInput) (_ *Summary, err error) {
	feed.progress = nil // no input can be read
	level := feed.opts.Level
	m := s.newIngestMeter(level)
	feed.meter, feed.stream = m, s.client.IngestStream(ctx, feed.opts.Source, client.IngestOptions{Level: level}, m.result)
	fed := make(chan error, 1)
	go func() { fed <- feed.all(ctx, paths) }() // a read of stdin cannot be cancelled, so this may run until the process exits
	select {
	case err = <-fed:
	case <-ctx.Done():
		err = ctx.Err()
	}
	ended := feed.stream.Close()
	sum, first := m.finish()
	return &sum, cmp.Or(ended, err, first)
}
