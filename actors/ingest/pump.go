package ingest

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"sync"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
)

// FromStream ingests a stream of frames (see client/ingest) and passes every frame's
// result to the callback onResult, in order. Frames that arrive during a write form the next
// batch. Reading pauses while memory is full.
//
// Errors: ErrMalformed for an invalid or truncated stream, whose earlier frames are
// ingested; errors of Ingest that apply to a whole call; errors from the callback, ctx and
// r. A blocked read does not observe ctx, so close r when ctx ends. If r has a method
// Interrupt(), that method is called when the stream fails, and must make a blocked read
// return soon.
func (s *Service) FromStream(ctx context.Context, source wire.SourceID, r io.Reader, level ingest.Level, onResult func(ingest.Result) error) error {
	buffered := readers.Get().(*bufio.Reader)
	buffered.Reset(r)
	defer func() {
		buffered.Reset(nil)
		readers.Put(buffered)
	}()
	return s.pump(ctx, s.framesOf(ctx, source, buffered), interruptOnError(r, s.ingestTo(ctx, source, level, onResult)))
}

// frameOverhead is about the memory that a frame needs besides its data. Smaller frames
// of a stream are charged this much.
const frameOverhead = 1 << 10

// framesOf returns a function that reads the next frame of a stream.
func (s *Service) framesOf(ctx context.Context, source wire.SourceID, r *bufio.Reader) func() (streamItem, error) {
	d := ingest.NewDecoder(r)
	return func() (streamItem, error) {
		n, err := d.Next()
		if err != nil {
			return streamItem{}, err
		}
		if key, err := d.Check(); err != nil {
			return streamItem{frame: ingest.Frame{Key: key}, invalid: err}, nil
		}
		grant, err := s.await(ctx, int64(max(n, frameOverhead)))
		if err != nil {
			return streamItem{}, err
		}
		p := streamItem{grant: grant}
		p.frame, p.invalid = d.Frame(s.bufferFor(grant, source, d.OnlySize(), n))
		if ingest.Broken(p.invalid) {
			grant.Release()
			return streamItem{}, p.invalid
		}
		return p, nil
	}
}

// readers pools the read buffers of streams.
var readers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, 64<<10) }}

// FromImages is FromStream for concatenated pictures (see internal/lib/images). It
// generates the frames' keys. A broken or unsupported picture yields a result with an
// error, and the stream continues.
func (s *Service) FromImages(ctx context.Context, source wire.SourceID, r io.Reader, level ingest.Level, onResult func(ingest.Result) error) error {
	next, end := s.picturesOf(ctx, r)
	defer end()
	return s.pump(ctx, next, interruptOnError(r, s.ingestTo(ctx, source, level, onResult)))
}

// picturesOf returns a function that reads the next picture of a stream, and one
// that releases the scanner's memory.
func (s *Service) picturesOf(ctx context.Context, r io.Reader) (next func() (streamItem, error), end func()) {
	memory := &scanMemory{ctx: ctx, service: s, grant: Grant{from: s.memory}}
	scanner := images.NewScannerIn(r, wire.MaxFrame, memory)
	return func() (streamItem, error) {
		img, err := scanner.Next()
		if images.Skipped(err) {
			return streamItem{invalid: err}, nil
		}
		if err != nil {
			return streamItem{}, err
		}
		return streamItem{frame: ingest.Frame{Sizes: []ingest.Size{{Name: img.Size(), Data: img.Data}}}, grant: memory.take(img.Data)}, nil
	}, scanner.Close
}

// streamItem is one frame of a stream, or its error.
type streamItem struct {
	frame   ingest.Frame
	invalid error
	grant   *Grant
	at      time.Time // when it was read
}

// maxAhead bounds the frames that are read while others are written.
const maxAhead = 64

// pump calls next on a new goroutine and passes the pieces to handle in batches. handle must
// release their memory.
func (s *Service) pump(ctx context.Context, next func() (streamItem, error), handle func([]streamItem) error) error {
	ctx, cancel := context.WithCancel(ctx)
	pieces := make(chan streamItem, maxAhead)
	var end error
	go func() {
		defer close(pieces)
		for {
			p, err := next()
			if err != nil {
				if err != io.EOF {
					end = err
				}
				return
			}
			p.at = time.Now()
			select {
			case pieces <- p:
			case <-ctx.Done():
				p.grant.Release()
				end = ctx.Err()
				return
			}
		}
	}()
	var err error
	for p := range pieces {
		if err = handle(gather(p, pieces)); err != nil {
			break
		}
	}
	cancel()
	for p := range pieces { // also waits for the reader, which closes the channel
		p.grant.Release()
	}
	if err == nil {
		err = end
	}
	return err
}

// interruptOnError wraps handle so that its failure interrupts r. Otherwise pump would wait
// for a sender that itself waits for a result.
func interruptOnError(r io.Reader, handle func([]streamItem) error) func([]streamItem) error {
	return func(batch []streamItem) error {
		err := handle(batch)
		if r, ok := r.(interface{ Interrupt() }); ok && err != nil {
			r.Interrupt()
		}
		return err
	}
}

// framesIn returns the valid frames of a batch, and one grant for all its pieces.
func framesIn(batch []streamItem) (fs []ingest.Frame, grant *Grant) {
	for _, p := range batch {
		if grant = grant.Add(p.grant); p.invalid == nil {
			fs = append(fs, p.frame)
		}
	}
	return fs, grant
}

// ingestTo returns a function that ingests a batch and reports each frame's result.
func (s *Service) ingestTo(ctx context.Context, source wire.SourceID, level ingest.Level, onResult func(ingest.Result) error) func([]streamItem) error {
	var blocked *wire.Error // without a spool, no frame may overtake one that is to be sent again
	return func(batch []streamItem) error {
		if blocked != nil {
			for i := range batch {
				batch[i].invalid = cmp.Or(batch[i].invalid, error(blocked))
			}
		}
		fs, grant := framesIn(batch)
		var arrivals []time.Time
		for _, p := range batch {
			if p.invalid == nil {
				arrivals = append(arrivals, p.at)
			}
		}
		results, err := s.Ingest(ctx, source, fs, Options{Level: level, Grant: grant, arrivals: &arrivals})
		if err != nil && results == nil {
			return err
		}
		for _, p := range batch {
			r := ingest.Result{Error: wire.AsError(p.invalid)}
			if p.invalid == nil {
				r, results = results[0], results[1:]
				if level.NoSpool && blocked == nil && r.Error != nil && !isPermanent(r.Error) {
					blocked = wire.Errorf(wire.CodeUnavailable, "an earlier frame of the stream has failed: %s", r.Error.Message)
				}
			} else if p.frame.Key != (wire.FrameKey{}) {
				r.Frame = p.frame.Key.String()
			}
			if p.invalid != nil {
				s.metrics.failed.WithLabelValues(string(r.Error.Code)).Inc()
			}
			if err := onResult(r); err != nil {
				return err
			}
		}
		return err
	}
}

// gather builds a batch from the pieces that are ready, without waiting.
func gather(first streamItem, pieces <-chan streamItem) []streamItem {
	batch := []streamItem{first}
	bytes := first.frame.Bytes()
	for len(batch) < maxAhead && bytes < maxWriteBytes {
		select {
		case p, ok := <-pieces:
			if !ok {
				return batch
			}
			batch = append(batch, p)
			bytes += p.frame.Bytes()
		default:
			return batch
		}
	}
	return batch
}
