package filerun

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/metadata"
)

// VideoOptions returns how videos are decoded for a run. The default sizes are those that ingestion
// stores for the source.
func VideoOptions(ctx context.Context, c *client.Client, o RunOptions) (video.Options, error) {
	opts := video.Options{FPS: o.FPS, Sizes: o.Sizes, Pixels: o.Pixels}
	if len(opts.Sizes) > 0 {
		return opts, nil
	}
	in, err := c.Ingestion(ctx, o.Source)
	if opts.Sizes = in.Sizes; len(opts.Sizes) == 0 && (err == nil || errors.Is(err, wire.ErrNotFound)) {
		var routes wire.SourceRoutes
		routes, err = c.Source(ctx, o.Source)
		for _, r := range routes.Routes {
			opts.Sizes = append(opts.Sizes, metadata.Parse(r.Metadata).Sizes...)
		}
	}
	if err != nil && !errors.Is(err, wire.ErrNotFound) && !errors.Is(err, wire.ErrForbidden) { // the run's start reports those
		return opts, err
	}
	slices.Sort(opts.Sizes)
	opts.Sizes = slices.Compact(opts.Sizes)
	return opts, wire.CheckDecoding(0, "", opts.Sizes)
}

// runWriter writes the frames of a run, and counts them.
type runWriter struct {
	*ingestMeter // for begin and bad
	run          *client.Run
	format       string // of pictures; empty if it can be detected

	mu      sync.Mutex
	pending []video.Frame // guarded by mu: for each frame without a result, what holds its memory
}

// send blocks while the groups are behind. An error ends the run.
func (w *runWriter) send(f ingest.Frame) error { return w.sendHeld(f, video.Frame{}) }

// sendHeld is like send, and releases memory when the frame is stored.
func (w *runWriter) sendHeld(f ingest.Frame, memory video.Frame) error {
	if w.ledger != nil {
		if index, exists := w.ledger.laggard(w.run.Lead()); exists {
			if err := w.run.AwaitFinished(index); err != nil {
				return err
			}
		}
	}

	w.mu.Lock()
	w.pending = append(w.pending, memory)
	w.mu.Unlock()
	w.sent()
	return w.run.Put(f)
}

// stored takes the result of the oldest frame that has none.
func (w *runWriter) stored(r ingest.Result) {
	w.mu.Lock()
	w.pending[0].Release()
	w.pending = w.pending[1:]
	w.mu.Unlock()
	w.result(r)
}

// finished takes the frames that the groups have finished, and names the files that have failed.
func (w *runWriter) finished(frames []client.FinishedFrame) error {
	failures, err := w.ledger.finish(frames)
	for _, line := range failures {
		w.reportLine(line)
	}
	return err
}

// picture sends a decoded frame.
func (w *runWriter) picture(f video.Frame, at time.Time, meta string) error {
	frame := ingest.Frame{Time: at, Format: w.format, Meta: meta}
	for _, p := range f.Pictures {
		frame.Sizes = append(frame.Sizes, ingest.Size{Name: p.Size, Data: p.Data})
	}
	return w.sendHeld(frame, f)
}

// Write is like [Send], for frames that do not come from files. It makes one run of the frames that
// feed passes to send, and reports failures under name. send blocks while the groups are behind.
// If the run ends early, Write returns without waiting for feed.
func Write(ctx context.Context, c *client.Client, o RunOptions, r Reporter, name string, feed func(send func(ingest.Frame) error) error) (*Summary, error) {
	s := &session{client: c, reporter: r}
	return s.writeRun(ctx, o, func(w *runWriter) error {
		w.begin(name)
		return feed(w.send)
	})
}

// writeRun makes one run of the frames that feed writes, and reports its progress.
// feed must call begin before its first frame. It is left behind if ctx ends, because a read of
// stdin cannot be canceled.
func (s *session) writeRun(ctx context.Context, o RunOptions, feed func(*runWriter) error) (*Summary, error) {
	w := &runWriter{ingestMeter: s.newIngestMeter(o.Level)}
	if o.Pixels == wire.PixelsBGR24 {
		w.format = string(o.Pixels)
	}

	opts := client.RunOptions{
		WaitFor: o.WaitFor, Level: o.Level, Window: o.Window, Unordered: s.isData, Each: w.stored,
		Waiting: func(missing []wire.GroupName) { w.reportLine(waitingFor(o.Source, missing)) },
		Stalled: func(err error) { w.reportLine(fmt.Sprintf("the run pauses, because frames cannot be stored: %v", err)) },
	}
	if s.ledger != nil {
		opts.Finished = w.finished
		opts.AwaitReaders = func(stages []wire.GroupName) {
			for _, stage := range stages {
				w.reportLine(fmt.Sprintf("waiting for a reader or a recording behind the stage %s; --wait-for %[1]s starts without one", stage))
			}
		}
	}
	if s.progress != nil {
		opts.Job = s.progress.job.ID
	}

	var err error
	w.run, err = s.startRun(ctx, o.Source, opts)
	if err != nil {
		w.finish()
		return nil, err
	}
	w.reportLine("every frame goes to " + namedGroups(w.run.Awaited()))
	fed := make(chan error, 1)
	go func() { fed <- feed(w) }()
	select {
	case err = <-fed:
	case <-w.run.Done():
		err = context.Canceled // Abort returns the real cause
	}
	if err == nil {
		err = w.run.Finish(w.damage())
	} else {
		err = w.run.Abort(err)
	}
	sum, _ := w.finish()
	return &sum, err
}

// killedRunEnds is a little more than the time after which a run without a writer ends.
const killedRunEnds = 15 * time.Second

// startRun starts a run. If it follows one that it cannot replace, because an earlier release took
// part in that, it waits for that one's end.
func (s *session) startRun(ctx context.Context, source wire.SourceID, opts client.RunOptions) (*client.Run, error) {
	follows := s.progress != nil && s.progress.isResumed
	for first, until := true, time.Now().Add(killedRunEnds); ; first = false {
		isLast := time.Now().After(until)
		run, err := s.client.Run(ctx, source, opts)
		if !follows || !errors.Is(err, wire.ErrConflict) || wire.AsError(err).Field != "run" || isLast {
			return run, err
		}
		if first {
			s.note("waiting for the end of the interrupted run")
		}
		if !retry.Sleep(ctx, time.Second/4) {
			return nil, ctx.Err()
		}
	}
}

func waitingFor(source wire.SourceID, missing []wire.GroupName) string {
	if len(missing) == 0 {
		return fmt.Sprintf("waiting for a consumer of %s in a named group, such as: framedb consume %[1]s --group NAME --until-end", source)
	}
	return "waiting for a consumer of " + namedGroups(missing) + ", on " + string(source) + " or behind a stage that forwards it; framedb group list shows what each group reads"
}

func namedGroups(groups []wire.GroupName) string {
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = string(g)
	}
	if len(names) == 1 {
		return "group " + names[0]
	}
	return "groups " + strings.Join(names, ", ")
}
