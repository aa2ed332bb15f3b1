package recording

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
)

// AppendFrame writes a delivered frame to a segment of frames.
func AppendFrame(w io.Writer, f *wire.ConsumedFrame, data []byte) error {
	_, size, _ := wire.ParseDataKey(f.Key)
	id := f.ID[max(0, len(f.ID)-wire.MaxRequestID):] // it begins with the source, which may be long
	frame := ingest.Frame{ID: wire.RequestID(id), Time: f.Time, Format: f.Format, Meta: string(f.Meta), Sizes: []ingest.Size{{Name: size, Data: data}}}
	return frame.Write(w)
}

// eachFrame calls f for each frame of a segment, until f returns false. The data is f's.
func eachFrame(r io.Reader, f func(ingest.Frame) bool) error {
	d := ingest.NewDecoder(bufio.NewReader(r))
	for {
		n, err := d.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		frame, err := d.Frame(make([]byte, n))
		if err == nil && len(frame.Sizes) != 1 {
			err = wire.Errorf(wire.CodeMalformed, "a recorded frame has %d sizes instead of one", len(frame.Sizes))
		}
		if err != nil || !f(frame) {
			return err
		}
	}
}

// ScanFrames describes a file that AppendFrame has written. The segment ends before a frame
// that is cut off.
//
// Errors: ErrEmpty, and those of r.
func ScanFrames(r io.Reader) (Segment, error) {
	s := Segment{Kind: wire.RecordedFrames}
	var last time.Time
	var buffer []byte
	counted := &countingReader{r: bufio.NewReader(r)}
	for d := ingest.NewDecoder(counted); ; s.Frames++ {
		n, err := d.Next()
		var f ingest.Frame
		if err == nil {
			buffer = append(buffer[:0], make([]byte, n)...)
			f, err = d.Frame(buffer)
		}
		if counted.err != nil {
			return Segment{}, counted.err
		} else if err != nil || len(f.Sizes) != 1 {
			break
		}
		if s.Frames == 0 {
			s.From, s.Codec = f.Time, stillOf(&f).Encoding()
		}
		s.From, last, s.Bytes = minTime(s.From, f.Time), maxTime(last, f.Time), counted.n
	}
	if s.Frames == 0 {
		return Segment{}, ErrEmpty
	}
	s.To = endOfFrames(s.From, last, s.Frames)
	return s, nil
}

// countingReader also keeps a read error, which the decoder would mix with its own.
type countingReader struct {
	r   io.Reader
	n   int64
	err error
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	if c.n += int64(n); !errors.Is(err, io.EOF) {
		c.err = cmp.Or(c.err, err)
	}
	return n, err
}

func stillOf(f *ingest.Frame) video.Still {
	s := video.Still{Format: f.Format, Size: f.Sizes[0].Name, Data: f.Sizes[0].Data}
	var width, height int
	if fmt.Sscanf(s.Size, "%dx%d", &width, &height); s.Format == "" && len(s.Data) == 3*width*height {
		s.Format = string(wire.PixelsBGR24) // as all readers assume
	}
	return s
}

// segmentAt describes a segment that would begin with f.
func segmentAt(f *ingest.Frame) *Segment {
	return &Segment{Period: wire.Period{From: f.Time}, Kind: wire.RecordedFrames, Codec: stillOf(f).Encoding()}
}

// stored returns the frames of sorted segments that lie in p, without their IDs. A frame that
// was recorded twice, because the agent died before it could acknowledge it or because its file
// was sent again, comes once.
func (r *Reader) stored(ctx context.Context, segments []Segment, p wire.Period) iter.Seq2[ingest.Frame, error] {
	return func(yield func(ingest.Frame, error) bool) {
		seen := map[string]time.Time{}
		for i, more := 0, true; more && i < len(segments); i++ {
			for id, at := range seen {
				if at.Before(segments[i].From) {
					delete(seen, id)
				}
			}
			err := r.read(ctx, &segments[i], func(data io.Reader) error {
				return eachFrame(data, func(f ingest.Frame) bool {
					id := identityOf(&f)
					if _, repeated := seen[id]; !repeated && inPeriod(f.Time, p) {
						seen[id], f.ID = f.Time, ""
						more = yield(f, nil)
					}
					return more
				})
			})
			if err != nil {
				yield(ingest.Frame{}, err)
				return
			}
		}
	}
}

// identityOf returns what two recordings of one frame have in common. The frames of a file get new IDs
// each time that it is sent, but keep their times and their places in it. So may the crops that a program
// makes of one such frame, which differ in their meta or their bytes.
func identityOf(f *ingest.Frame) string {
	var place struct {
		File  string `json:"file"`
		Index *int64 `json:"index"`
	}
	if json.Unmarshal([]byte(f.Meta), &place) != nil || place.File == "" || place.Index == nil {
		return string(f.ID)
	}

	return fmt.Sprintf("%d %x %s", f.Time.UnixMilli(), crc32.ChecksumIEEE(f.Sizes[0].Data), f.Meta)
}

// longestStill is how long a video shows one frame at most. A longer pause is skipped.
const longestStill = 2 * time.Second

// writeStills gives the frames in p their positions in a video.
func (r *Reader) writeStills(ctx context.Context, w io.Writer, encoding string, segments []Segment, p wire.Period) error {
	out := video.NewStillWriter(w, encoding)
	var last time.Time
	var position time.Duration
	step := time.Second / 5
	for f, err := range r.stored(ctx, segments, p) {
		if err != nil {
			return err
		}
		if since := f.Time.Sub(last); since > 0 && since <= longestStill {
			step = max(since, time.Millisecond)
		}
		if !last.IsZero() {
			position += step
		}
		still := stillOf(&f)
		if still.Encoding() != encoding {
			return errChange(&Segment{Kind: wire.RecordedFrames, Codec: encoding}, segmentAt(&f))
		}

		still.PTS, last = position, f.Time
		if err := out.Write(still); err != nil {
			return err
		}
	}
	if last.IsZero() {
		return noFrame(&segments[0])
	}
	return nil
}
