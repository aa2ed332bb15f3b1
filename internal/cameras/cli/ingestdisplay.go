package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/agent/cli/sources"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/filerun"
	"github.com/framedb/framedb/internal/lib/retry"
)

// ingestReporter prints to stderr what package filerun reports.
type ingestReporter struct {
	ctx    context.Context // ends the status line
	s      *command.Session
	source wire.SourceID
}

var _ filerun.Reporter = ingestReporter{}

func (r ingestReporter) Note(text string) { r.s.Note("%s", command.Printable(text)) }

func (r ingestReporter) Display(totals func() filerun.Summary) filerun.Display {
	ctx, stop := context.WithCancel(r.ctx)
	d := &ingestDisplay{s: r.s, source: r.source, stop: stop}
	if r.s.Terminal(r.s.Cmd.ErrOrStderr()) {
		d.drawn.Go(func() { d.draw(ctx, totals) })
	}
	return d
}

// ingestDisplay prints lines, and draws a status line below them on a terminal.
type ingestDisplay struct {
	s      *command.Session
	source wire.SourceID
	stop   context.CancelFunc
	drawn  sync.WaitGroup

	writing sync.Mutex
}

func (d *ingestDisplay) Line(text string) { d.write(command.Printable(text) + "\n") }

// Close stops drawing, and erases the status line.
func (d *ingestDisplay) Close() {
	d.stop()
	d.drawn.Wait()
	d.write("")
}

// write writes to stderr. On a terminal it overwrites the status line.
func (d *ingestDisplay) write(text string) {
	d.writing.Lock()
	defer d.writing.Unlock()

	w := d.s.Cmd.ErrOrStderr()
	if d.s.Terminal(w) {
		text = "\r\x1b[K" + text
	}
	fmt.Fprint(w, text)
}

// draw shows the files of a run, or else rate, lag and spool, until ctx ends.
func (d *ingestDisplay) draw(ctx context.Context, totals func() filerun.Summary) {
	last, at := 0, time.Now()
	for retry.Sleep(ctx, sources.RatePause/2) {
		sum := totals()
		rate := float64(sum.Frames-last) / time.Since(at).Seconds()
		last, at = sum.Frames, time.Now()

		if sum.Files.Total() > 0 {
			d.write(filesLine(sum.Files, rate))
			continue
		}

		line := fmt.Sprintf("%s: %d frames, %.1f a second, %d failed", d.source, sum.Frames, rate, sum.Failed)
		if st, err := d.s.Client.IngestStatus(ctx, d.source); err == nil {
			line += spoolLine(st)
		}
		d.write(line)
	}
}

// filesLine returns the progress bar of a run. It fits 80 columns with a million files.
func filesLine(files filerun.FileCounts, rate float64) string {
	bar := command.BarOf(int64(files.Done+files.Failed), int64(files.Total()), command.BarWidth/2)
	return fmt.Sprintf("[%s] files: %d done, %d failed, %d left; %.1f frames/s", bar, files.Done, files.Failed, files.Left, rate)
}

// spoolLine summarizes the frames that wait on disk.
func spoolLine(st wire.IngestStatus) string {
	var frames uint64
	var lag int64
	for _, l := range st.Lanes {
		frames += l.SpoolFrames
		lag = max(lag, l.LagMS)
	}
	return fmt.Sprintf(", %d on disk, lag %s", frames, sources.LagOf(lag))
}

// printIngested prints the summary of a call of package filerun, also beside an error, and returns the
// command's error.
func printIngested(s *command.Session, source wire.SourceID, sum *filerun.Summary, err error) error {
	if _, isUsage := errors.AsType[*filerun.UsageError](err); isUsage {
		return command.Usage(s.Cmd, err)
	}
	if sum == nil {
		return err
	}

	printed := s.Print(sum, func() { ingestedTable(s, source, sum) })
	return cmp.Or(err, printed)
}

// ingestedFiles is like ingested, for --format data.
func ingestedFiles(s *command.Session, source wire.SourceID, sum *filerun.Summary, err error) error {
	files := sum.Files
	if files.Total() == 0 { // nothing could be listed, so there was no run
		files.Failed = sum.Failed
	}

	printed := s.Print(sum, func() {
		t := command.NewTable(s.Out, "SOURCE", "FILES", "SENT", "DONE", "FAILED", "LEFT")
		t.Row(source, files.Total(), sum.Frames, files.Done, files.Failed, files.Left)
		t.Flush()
	})
	return cmp.Or(err, printed)
}

func ingestedTable(s *command.Session, source wire.SourceID, sum *filerun.Summary) {
	t := command.NewTable(s.Out, "SOURCE", "FRAMES", "DUPLICATES", "ON DISK", "FAILED")
	t.Row(source, sum.Frames, sum.Duplicates, sum.Spooled, sum.Failed)
	t.Flush()
}
