package video

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
)

// pipeline is one ffmpeg with the readers of its outputs. It reads one frame ahead, so ffmpeg works
// at the caller's pace. Its methods must not be called concurrently.
type pipeline struct {
	opts    Options
	process *process
	readers sync.WaitGroup
	stopped func() error // the error of the context

	// hurries discards all pictures while it is set, so that ffmpeg need not wait for their copies.
	hurries atomic.Bool

	sized chan struct{} // closed when size is final
	size  string        // of the video; empty if ffmpeg ended before it was known

	mu      sync.Mutex
	changed sync.Cond
	pipes   []pipe // guarded by mu: the timestamps, then each size
	skips   []bool // guarded by mu: the answers of Options.Skip, in step with the parts
	closed  bool   // guarded by mu
	failure error  // guarded by mu: why a pipe was given up
}

// pipe holds what was read from one output. Element n of each pipe belongs to the same frame.
type pipe struct {
	parts []part
	ended bool
}

// part is a timestamp or a picture.
type part struct {
	ticks    int64
	arrival  time.Time
	unpadded string
	picture  Picture
	hurried  bool // the picture was discarded; see pipeline.hurries
}

// decode starts p, whose arguments name the input. more adds outputs.
func decode(ctx context.Context, p *process, how plan, more ...string) (*pipeline, error) {
	opts := how.Options
	if err := cmp.Or(wire.CheckDecoding(opts.FPS, opts.Pixels, opts.Sizes), wire.CheckLayout(opts.Rotate, opts.Fit), images.CheckAccelerator(opts.HWAccel)); err != nil {
		return nil, err
	}
	p.args = slices.Concat(how.decoderArgs(), p.args, how.outputs(), more)
	return startPipeline(ctx, p, opts, opts.sizes())
}

// startPipeline starts p, which writes timestamps and the pictures of each size.
func startPipeline(ctx context.Context, p *process, opts Options, sizes []string) (*pipeline, error) {
	p.program, p.args = opts.FFmpeg, append(quietArgs(), p.args...)
	d := &pipeline{opts: opts, process: p, stopped: ctx.Err, sized: make(chan struct{}), pipes: make([]pipe, 1+len(sizes))}
	d.changed.L = &d.mu
	if opts.readsDirectly() {
		p.env = append(p.env, hugePages)
	}
	if p.session != nil {
		p.session.opened = d.sized
	}
	var parentEnds []io.ReadCloser
	defer func() { closeAll(p.extra) }()
	for i := range d.pipes {
		r, w, err := opts.newOutput(i > 0)
		if err != nil {
			closeAll(parentEnds)
			return nil, err
		}
		parentEnds, p.extra = append(parentEnds, r), append(p.extra, w)
	}
	if p.packets != nil {
		p.args = append(p.args, packetOutput(firstPipe+len(p.extra))...)
		p.extra = append(p.extra, p.packets)
	}
	if err := p.start(ctx); err != nil {
		closeAll(parentEnds)
		return nil, err
	}
	d.readers.Go(func() { d.readTimestamps(parentEnds[0]) })
	for i, size := range sizes {
		d.readers.Go(func() { d.readPictures(parentEnds[1+i], 1+i, size) })
	}
	return d, nil
}

// newOutput returns the ends of an output for pictures, or else for timestamps.
func (o *Options) newOutput(pictures bool) (io.ReadCloser, *os.File, error) {
	if pictures && o.readsDirectly() {
		return newHeadPipe()
	}
	return newPipe(pictures && o.Pixels == wire.PixelsBGR24, pictures)
}

func closeAll[F io.Closer](files []F) {
	for _, f := range files {
		f.Close()
	}
}

func (d *pipeline) readTimestamps(f io.ReadCloser) {
	defer f.Close()
	r := bufio.NewReader(f)
	size, err := d.readHeader(r)
	if err == nil && len(d.pipes) > 1 && len(d.opts.Sizes) == 0 && wire.CheckDecoding(0, "", []string{size}) != nil {
		size, err = "", fmt.Errorf("pictures of %s are too large: give smaller sizes", size)
	}
	d.size = size
	close(d.sized)

	var unpadded string
	if err == nil && d.opts.Fit == wire.FitPad && len(d.opts.Sizes) > 0 {
		unpadded, err = readShownSize(r, size)
	}

	for err == nil && d.awaitRoom() {
		var ticks int64
		if ticks, err = readTicks(r); err == nil {
			d.add(0, part{ticks: ticks, arrival: arrivalNow(), unpadded: unpadded})
		}
	}
	d.end(0, err)
}

// readHeader returns the size of the video. It checks the version at each start, because ffmpeg
// may have been upgraded since the self-test.
func (d *pipeline) readHeader(r *bufio.Reader) (string, error) {
	if d.opts.readsDirectly() {
		if err := checkDirectVersion(r); err != nil {
			return "", err
		}
	}
	return readDimensions(r)
}

// pictureReader returns the function that reads the next picture from the result of newOutput.
func (d *pipeline) pictureReader(f io.Reader) func(string, allocator) (Picture, error) {
	if d.opts.readsDirectly() {
		r := &directReader{heads: f.(*os.File), pid: d.process.pid}
		return r.readPicture
	}

	r := bufio.NewReaderSize(f, smallRead)
	return func(size string, alloc allocator) (Picture, error) { return d.opts.readPicture(r, size, alloc) }
}

func (d *pipeline) readPictures(f io.ReadCloser, at int, size string) {
	defer f.Close()
	if size == "" {
		<-d.sized
		size = d.size
	}
	read := d.pictureReader(f)
	hurried := false
	alloc := func(size string, n int) Buffer {
		if d.skipsNext(at) || hurried {
			return nil
		}
		return d.opts.alloc(size, n)
	}

	var err error
	for size != "" && err == nil && d.awaitRoom() {
		hurried = d.hurry(f, hurried)

		var p Picture
		if p, err = read(size, alloc); err == nil {
			d.add(at, part{picture: p, hurried: hurried})
		}
	}
	d.end(at, err)
}

// hurry reports whether an output's next picture is discarded. A pipe of heads is wide meanwhile, and
// no picture is safe until it is narrow again.
func (d *pipeline) hurry(output io.Reader, wasHurried bool) bool {
	hurries := d.hurries.Load()
	if hurries == wasHurried || !d.opts.readsDirectly() {
		return hurries
	}

	isResized := resizeHeadPipe(output.(*os.File), hurries)
	return hurries || !isResized
}

// skipsNext reports whether a pipe's next picture is skipped. The first pipe that reaches a frame
// decides for all.
func (d *pipeline) skipsNext(at int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	next := len(d.pipes[at].parts)
	if next == len(d.skips) {
		d.skips = append(d.skips, d.opts.Skip != nil && d.opts.Skip())
	}
	return d.skips[next]
}

// awaitRoom waits while a whole frame is ready, and reports whether the pipeline is open. Until
// then a pipe may run ahead, because ffmpeg can write several pictures of one size in a row.
func (d *pipeline) awaitRoom() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.readyLocked() && !d.closed {
		d.changed.Wait()
	}
	return !d.closed
}

func (d *pipeline) readyLocked() bool {
	return !slices.ContainsFunc(d.pipes, func(p pipe) bool { return len(p.parts) == 0 })
}

func (d *pipeline) add(at int, p part) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pipes[at].parts = append(d.pipes[at].parts, p); d.readyLocked() {
		d.changed.Broadcast()
	}
}

// end records the end of a pipe. If ffmpeg closed it, its exit status says why.
func (d *pipeline) end(at int, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pipes[at].ended = true; err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		d.failure = cmp.Or(d.failure, err)
		d.process.kill()
	}
	d.changed.Broadcast()
}

// next returns the next frame with its mark, or io.EOF after the last one.
//
// Errors: the context's; else one with ffmpeg's last messages.
func (d *pipeline) next() (Frame, error) {
	f, ok := d.take()
	if !ok {
		return f, cmp.Or(d.finish(), io.EOF)
	}
	if err := d.stopped(); err != nil && d.process.session != nil { // ffmpeg lives a little longer
		f.Release()
		return Frame{}, err
	}
	f.mark.ticks = f.Ticks
	d.process.withHealth(func(h *health) { // ffmpeg prints a frame's mark before it writes the frame
		if len(h.marks) > 0 {
			f.mark, h.marks = h.marks[0], h.marks[1:]
		}
	})
	if err := d.checkResolution(&f); err != nil {
		f.Release()
		return Frame{}, err
	}
	return f, nil
}

// take waits for a whole frame. It reports false if none can come.
func (d *pipeline) take() (f Frame, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for !d.readyLocked() {
		if slices.ContainsFunc(d.pipes, func(p pipe) bool { return p.ended && len(p.parts) == 0 }) {
			return f, false
		}
		d.changed.Wait()
	}
	for i := range d.pipes {
		p := d.pipes[i].parts[0]
		if d.pipes[i].parts = slices.Delete(d.pipes[i].parts, 0, 1); i == 0 {
			f.Ticks, f.PTS, f.arrival = p.ticks, ticksToDuration(p.ticks), p.arrival
			f.Unpadded = p.unpadded
		} else {
			f.Pictures = append(f.Pictures, p.picture)
			f.Late = f.Late || p.hurried
		}
	}
	if len(f.Pictures) > 0 {
		f.Skipped = d.skips[0]
		d.skips = slices.Delete(d.skips, 0, 1)
	}
	d.changed.Broadcast()
	if slices.ContainsFunc(f.Pictures, func(p Picture) bool { return p.Buffer == nil }) {
		f.Release()
	}
	return f, true
}

// finish waits for ffmpeg, and returns why its frames are not the whole video.
func (d *pipeline) finish() error {
	exit := d.process.wait()
	d.readers.Wait()
	switch {
	case d.failure != nil || exit != nil:
		return cmp.Or(d.failure, exit)
	case slices.ContainsFunc(d.pipes, func(p pipe) bool { return len(p.parts) > 0 }):
		return fmt.Errorf("%w: its outputs differ in their numbers of frames", errMalformed)
	}
	return nil
}

// close ends ffmpeg and releases the pictures that next has not returned.
func (d *pipeline) close() {
	d.mu.Lock()
	d.closed = true
	d.changed.Broadcast()
	d.mu.Unlock()
	d.process.kill()
	_ = d.process.wait() // it was killed
	d.readers.Wait()
	for i := range d.pipes {
		for _, p := range d.pipes[i].parts {
			if p.picture.Buffer != nil {
				p.picture.Buffer.Release()
			}
		}
		d.pipes[i].parts = nil
	}
}
