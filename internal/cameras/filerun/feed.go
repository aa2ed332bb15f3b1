package filerun

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/images"
	"github.com/framedb/framedb/internal/memory/framewrite"
)

// feeder sends the frames in files. Each frame has an ID, so a retry creates no duplicate.
type feeder struct {
	opts  Options
	id    string
	n     int          // frames without an ID of their own
	meter *ingestMeter // counts frames and reports failures
	ended error        // error of stream or writer; nothing can be sent after it

	stream   *client.IngestStream // nil in a run
	writer   *runWriter           // nil outside a run
	progress *progressFile        // nil without --resume
	ledger   *ledger              // nil outside a run
	index    int64                // counts the frames of the current file, unless it is a video
	times    videoTimes
	opened   *openedVideo // by needsRun, until it is sent
	name     string       // of the current file
	path     string       // of the current file, until a warning has named it
}

func (f *feeder) all(ctx context.Context, inputs []ingestInput) error {
	for _, in := range inputs {
		f.meter.begin(in.path)
		f.ledger.begin(in)
		f.path, f.name, f.index = in.path, in.name, 0
		err := f.file(ctx, in)
		if f.ended != nil || ctx.Err() != nil {
			return cmp.Or(f.ended, ctx.Err())
		}
		if err != nil {
			f.meter.bad(err)
		}
		f.ledger.end(f.meter.currentHasFailed())

		if f.progress != nil && concernsAll(err) {
			f.meter.reportLine("the run ends here; the same command continues it")
			return nil
		}
	}
	return nil
}

// concernsAll reports whether the later inputs would fail with the same error.
func concernsAll(err error) bool {
	return errors.Is(err, wire.ErrUnavailable) || errors.Is(err, images.ErrNoFFmpeg)
}

func (f *feeder) file(ctx context.Context, input ingestInput) error {
	if input.leftOut != nil {
		return input.leftOut
	} else if f.opts.Format == FormatData {
		return f.data(ctx, input)
	}

	if f.progress != nil {
		sum, err := f.progress.sumOf(ctx, input)
		if err != nil {
			return err
		}
		f.ledger.identify(sum)
	}
	if input.isVideo() {
		return f.video(ctx, input)
	}

	in, size, err := f.open(ctx, input)
	if err != nil {
		return err
	}
	defer in.Close()
	if f.opts.Size != "" {
		data, err := io.ReadAll(io.LimitReader(in, wire.MaxFrame+1))
		if err != nil {
			return err
		}
		picture, err := framewrite.PictureOf(data, input.path, f.opts.Size)
		if err != nil {
			return err
		}
		return f.sendPicture(picture)
	}
	r := bufio.NewReaderSize(in, 64<<10)
	format := f.opts.Format
	if format == FormatAuto {
		format = detectFormat(r)
	}
	switch {
	case format == FormatFrames:
		return f.frames(r)
	case size >= 0 && size <= wire.MaxFrame:
		return f.pictures(r)
	}
	return f.images(r)
}

// open opens an input that is read once, in order. Its size is -1 if it is not known.
func (f *feeder) open(ctx context.Context, input ingestInput) (io.ReadCloser, int64, error) {
	if input.path == "-" {
		return io.NopCloser(f.opts.Stdin), -1, nil
	}
	file, size, err := input.open(ctx)
	if errors.Is(err, errNotRegular) {
		pipe, err := os.Open(input.path)
		return pipe, -1, err
	} else if err != nil {
		return nil, 0, err
	} else if local, ok := file.(*os.File); ok {
		return local, size, nil
	}
	return io.NopCloser(io.NewSectionReader(file, 0, size)), size, nil
}

// detectFormat detects whether r holds encoded frames or pictures.
func detectFormat(r *bufio.Reader) Format {
	if start, _ := r.Peek(16); ingest.IsStream(start) {
		return FormatFrames
	}
	return FormatImages
}

// pictures sends the pictures of a file that fits into memory.
func (f *feeder) pictures(r io.Reader) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	all, bad := images.Pictures(data)
	for _, cause := range bad {
		f.meter.bad(cause)
	}
	for _, img := range all {
		if err := f.picture(img); err != nil {
			return err
		}
	}
	return nil
}

// images sends the pictures of a stream as they arrive.
func (f *feeder) images(r io.Reader) error {
	scanner := images.NewScanner(r, wire.MaxFrame)
	for sent := false; ; {
		img, err := scanner.Next()
		switch {
		case err == io.EOF && !sent:
			return wire.Errorf(wire.CodeMalformed, "the input contains no frame: check whether the sending program failed")
		case err == io.EOF:
			return nil
		case images.Skipped(err):
			f.meter.bad(err)
		case err != nil:
			return err
		default:
			err = f.picture(img)
		}
		if sent = true; f.ended != nil {
			return err
		}
	}
}

func (f *feeder) picture(img images.Image) error {
	if f.path != "" && img.Format != images.JPEG {
		if format := video.Animation(bytes.NewReader(img.Data)); format != "" {
			f.meter.reportLine(fmt.Sprintf("warning: %s: this animated %s is stored as one frame. With --wait-for, a GIF or PNG file is read as a video", f.path, format))
			f.path = ""
		}
	}
	return f.sendPicture(ingest.Size{Name: img.Size(), Data: img.Data})
}

// sendPicture sends the next picture of the current file. Only in a run does it get a meta, which
// a source without groups would refuse.
func (f *feeder) sendPicture(picture ingest.Size) error {
	frame := ingest.Frame{Sizes: []ingest.Size{picture}}
	if f.name != "-" && f.writer != nil {
		frame.Meta = fileMeta{File: f.name, Index: f.index, Frame: &f.index}.String()
	}
	return f.send(frame)
}

func (f *feeder) frames(r io.Reader) error {
	d := ingest.NewDecoder(r)
	for i := 1; ; i++ {
		n, err := d.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		frame, err := d.Frame(make([]byte, n))
		if ingest.Broken(err) {
			return err
		}
		if err != nil {
			f.meter.bad(fmt.Errorf("frame %d: %w", i, err))
			continue
		}
		if err := f.send(frame); err != nil {
			return err
		}
	}
}

func (f *feeder) send(frame ingest.Frame) error {
	if f.index++; !f.ledger.take(f.index - 1) {
		return nil
	}
	if frame.Count == nil {
		frame.Count = f.opts.Count
	}
	if frame.TTL == 0 {
		frame.TTL = f.opts.TTL.Truncate(time.Millisecond)
	}
	if f.writer != nil {
		f.ended = f.writer.send(frame)
		return f.ended
	}
	if frame.Key == (wire.FrameKey{}) && frame.ID == "" {
		f.n++
		frame.ID = wire.RequestID(fmt.Sprintf("%s/%d", f.id, f.n))
	}
	f.meter.sent()
	f.ended = f.stream.Send(frame)
	return f.ended
}
