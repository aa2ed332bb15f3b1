package filerun

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
)

// session is one call of Send or Write.
type session struct {
	client      *client.Client
	reporter    Reporter
	openObjects func(context.Context, wire.FrameDBID) (*objects.Store, error)

	choice   choice
	isData   bool
	progress *progressFile // nil without --resume
	ledger   *ledger       // nil unless files make a run
}

func (s *session) note(format string, args ...any) {
	s.reporter.Note(fmt.Sprintf(format, args...))
}

// Send sends the frames of the inputs that o names. They make a run if one of them is a readable
// video, or if o has WaitFor, Window, Resume or FormatData. Otherwise they wait for no group.
//
// A damaged input does not stop the others, but makes Send return an error at the end. The summary
// is nil if sending has not begun. Otherwise it is valid, also beside an error.
//
// Errors: [UsageError], those of [client.Client.Run] and [client.Run.Finish], and the first
// failure of an input or a frame.
func Send(ctx context.Context, c *client.Client, o Options, r Reporter) (*Summary, error) {
	s := &session{client: c, reporter: r, openObjects: o.OpenObjects, choice: newChoice(&o), isData: o.Format == FormatData}
	began := o.Start
	if began.IsZero() {
		began = time.Now()
	}

	if o.Resume != "" {
		p, err := openProgress(&o, began)
		if err != nil {
			return nil, err
		}
		defer p.journal.unlock()
		s.progress = p
	}

	inputs, err := s.listInputs(ctx, o.Paths, &o)
	if err != nil {
		return nil, err
	}
	if o.VideoFlag != "" && o.Shard.Of == 0 && !slices.ContainsFunc(inputs, ingestInput.isVideo) {
		return nil, usagef("--%s applies to video files, and none is given", o.VideoFlag)
	}

	listed := len(inputs)
	feed := &feeder{opts: o, times: videoTimes{End: began}, id: string(client.NewRequestID())}
	if o.Resume != "" {
		inputs, err = s.resume(ctx, feed, inputs)
		if err != nil {
			return nil, err
		}
	}

	isRun, err := feed.needsRun(ctx, inputs)
	defer feed.opened.close() // in case the feeder never reaches it
	if err != nil {
		return nil, err
	}
	if isRun {
		done := listed - len(inputs)
		s.ledger = newLedger(s.progress, FileCounts{Done: done, Earlier: done, Left: len(inputs)})
		sum, err := s.ingestRun(ctx, feed, inputs)
		return sum, cmp.Or(err, s.ledger.close())
	}
	return s.ingestStream(ctx, feed, inputs)
}

// resume prepares a feeder for --resume, and returns the inputs that are not finished.
func (s *session) resume(ctx context.Context, feed *feeder, inputs []ingestInput) ([]ingestInput, error) {
	p := s.progress
	rest, err := p.remaining(ctx, inputs)
	if err != nil {
		return nil, resumeError(err)
	}

	feed.progress, feed.times = p, p.latestTimes()
	if !p.isResumed {
		return rest, nil
	}

	feed.opts.WaitFor = p.job.Groups
	if len(rest) == 0 {
		s.note("%s: all files are finished; the consumers only get the end", p.journal.path)
		return rest, nil
	}

	finished := fmt.Sprintf("%d of %s finished", len(inputs)-len(rest), plural(len(inputs), "file"))
	if r := p.find(rest[0].name); r != nil && r.frames > 0 && r.matchesListing(rest[0]) {
		finished += fmt.Sprintf(", and %s of %s", plural(int(r.frames), "frame"), rest[0].path)
	}
	s.note("%s: %s", p.journal.path, finished)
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
			d.DirectRead = d.DirectRead && video.CheckDirectRead(ctx, d.FFmpeg) == nil
		}
	}
	ctx, cancel := context.WithCancel(ctx) // ends ffmpeg
	defer cancel()
	sum, err := s.writeRun(ctx, feed.opts.RunOptions, func(w *runWriter) error {
		feed.writer, feed.meter, feed.ledger = w, w.ingestMeter, s.ledger
		if err := s.ledger.start(w.run.Awaited()); err != nil {
			return err
		}
		if p := feed.progress; p != nil && p.job.Failure != "" {
			w.begin("-")
			w.bad(fmt.Errorf("an earlier call has failed on %q", p.job.Failure))
		}
		return feed.all(ctx, paths)
	})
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
