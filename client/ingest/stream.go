package ingest

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// A stream is a sequence of frames; integers are big endian:
//
//	0    4  h, the length of the head
//	4    4  d, the length of the data
//	8    h  the head, JSON: {"frame": "P__n", "id": "…", "count": 2, "ttl_ms": 0,
//	        "time": "2026-01-31T23:59:59.123Z", "format": "bgr24", "meta": {…},
//	        "sizes": [{"size": "1920x1080", "bytes": 102400}, …]}
//	8+h  d  the data of the sizes, in their order, nothing between them
//
// Only "sizes" is required in the head. A stream ends at a frame boundary. An invalid head
// fails only its own frame, because the length is known. A Redis queue element holds one
// frame in this format.
const (
	prefixSize = 8
	// MaxHead bounds a head in bytes.
	MaxHead = 64 << 10
)

// IsStream reports whether start is the beginning of a stream of frames: two lengths
// followed by a JSON object.
func IsStream(start []byte) bool {
	return len(start) > prefixSize && binary.BigEndian.Uint32(start) <= MaxHead && start[prefixSize] == '{'
}

// head is the JSON of a frame.
type head struct {
	Frame string     `json:"frame,omitempty"`
	ID    string     `json:"id,omitempty"`
	Count *int64     `json:"count,omitempty"`
	TTL   int64      `json:"ttl_ms,omitempty"`
	Sizes []headSize `json:"sizes"`

	Time   string          `json:"time,omitempty"`
	Format string          `json:"format,omitempty"`
	Meta   json.RawMessage `json:"meta,omitempty"`
}

type headSize struct {
	Name  string `json:"size"`
	Bytes int64  `json:"bytes"`
}

// Append appends the frame's lengths and head to b. The caller must write the data of
// Sizes next, in order.
func (f *Frame) Append(b []byte) []byte {
	h := head{ID: string(f.ID), Count: f.Count, TTL: f.TTL.Milliseconds(), Format: f.Format, Sizes: make([]headSize, len(f.Sizes))}
	if f.Key != (wire.FrameKey{}) {
		h.Frame = f.Key.String()
	}
	if !f.Time.IsZero() {
		h.Time = f.Time.UTC().Format(time.RFC3339Nano)
	}
	for i, s := range f.Sizes {
		h.Sizes[i] = headSize{s.Name, int64(len(s.Data))}
	}
	text, err := json.Marshal(h)
	if err != nil {
		panic(err) // unreachable: the head holds only strings and numbers
	}
	if f.Meta != "" { // json.Marshal would escape it, possibly beyond its limit
		text = append(text[:len(text)-1], `,"meta":`...)
		if json.Valid([]byte(f.Meta)) { // otherwise the head is invalid, and fails this frame alone
			text = append(text, f.Meta...)
		}
		text = append(text, '}')
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(text)))
	b = binary.BigEndian.AppendUint32(b, uint32(f.Bytes()))
	return append(b, text...)
}

// Write writes the frame into a stream.
func (f *Frame) Write(w io.Writer) error {
	if _, err := w.Write(f.Append(nil)); err != nil {
		return err
	}
	for _, s := range f.Sizes {
		if _, err := w.Write(s.Data); err != nil {
			return err
		}
	}
	return nil
}

// Decoder reads a stream of frames. It reads each frame in two steps, so that the caller
// can reserve memory in between:
//
//	n, err := d.Next()     n bytes are to come
//	f, err := d.Frame(buf)
type Decoder struct {
	r         io.Reader
	head      []byte
	frame     Frame // without its data
	lengths   []int // of its sizes
	remaining int   // bytes of the frame that were not read
	invalid   error // why the current frame is invalid
	n         int   // frames begun
}

// NewDecoder makes a decoder. It reads in small pieces: give it a bufio.Reader.
func NewDecoder(r io.Reader) *Decoder { return &Decoder{r: r} }

// Next skips the rest of the previous frame and reads the next head. It returns the length
// of the frame's data, at most MaxBytes.
//
// Errors, all of which end the stream: io.EOF; ErrMalformed for an invalid or truncated
// stream; ErrTooLarge for a frame above MaxBytes; errors from the reader.
func (d *Decoder) Next() (int, error) {
	if err := d.skip(); err != nil {
		return 0, err
	}
	var prefix [prefixSize]byte
	if _, err := io.ReadFull(d.r, prefix[:]); err == io.EOF {
		return 0, io.EOF
	} else if err != nil {
		d.n++
		return 0, d.truncated(err)
	}
	d.n++
	h, n := binary.BigEndian.Uint32(prefix[:]), binary.BigEndian.Uint32(prefix[4:])
	switch {
	case h > MaxHead:
		return 0, wire.Errorf(wire.CodeMalformed, "frame %d of the stream: its head has %d bytes, at most %d are allowed; or this is not a stream of frames", d.n, h, MaxHead)
	case n > MaxBytes:
		return 0, wire.Errorf(wire.CodeTooLarge, "frame %d of the stream has %d bytes: at most %d are allowed; if this is a picture or a video, send it with its own Content-Type", d.n, n, MaxBytes)
	}
	d.head = append(d.head[:0], make([]byte, h)...)
	if _, err := io.ReadFull(d.r, d.head); err != nil {
		return 0, d.truncated(err)
	}
	d.remaining = int(n)
	d.frame, d.lengths, d.invalid = parseHead(d.head, d.remaining)
	return d.remaining, nil
}

// Check returns an error if the head of the current frame is invalid or declares a size
// above wire.MaxFrame. The caller can then skip the data by calling Next. The key is
// zero if it is unknown.
func (d *Decoder) Check() (wire.FrameKey, error) {
	for i, n := range d.lengths {
		if n > wire.MaxFrame {
			return d.frame.Key, sizeTooLarge(d.frame.Sizes[i].Name, n)
		}
	}
	return d.frame.Key, d.invalid
}

// OnlySize returns the size of the current frame, or "" if it has several.
func (d *Decoder) OnlySize() string {
	if len(d.frame.Sizes) != 1 {
		return ""
	}
	return d.frame.Sizes[0].Name
}

// Frame reads the frame's data into buf, which must be large enough. The result aliases
// buf.
//
// Errors: ErrInvalidArgument or ErrMalformed for an invalid frame, after which Next
// continues. If Broken reports true, the stream has failed as in Next.
func (d *Decoder) Frame(buf []byte) (Frame, error) {
	if d.invalid != nil {
		return d.frame, d.invalid
	}
	buf = buf[:d.remaining]
	n, err := io.ReadFull(d.r, buf)
	d.remaining -= n
	if err != nil {
		return Frame{}, d.truncated(err)
	}
	return d.finishFrame(buf), nil
}

// finishFrame returns the current frame with data split among its sizes.
func (d *Decoder) finishFrame(data []byte) Frame {
	for i, n := range d.lengths {
		d.frame.Sizes[i].Data, data = data[:n:n], data[n:]
	}
	return d.frame
}

// Broken reports whether an error of Frame ends the whole stream.
func Broken(err error) bool {
	var b broken
	return errors.As(err, &b)
}

// broken is the error of a truncated or unreadable stream.
type broken struct{ error }

func (b broken) Unwrap() error { return b.error }

func (d *Decoder) truncated(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return broken{wire.Errorf(wire.CodeMalformed, "the stream ends in the middle of frame %d", d.n)}
	}
	return broken{fmt.Errorf("frame %d of the stream: %w", d.n, err)}
}

func (d *Decoder) skip() error {
	n, err := io.CopyN(io.Discard, d.r, int64(d.remaining))
	d.remaining -= int(n)
	if err != nil {
		return d.truncated(err)
	}
	return nil
}

// parseHead parses the head of a frame with the given data length. On error, it returns
// the fields parsed so far.
func parseHead(text []byte, data int) (f Frame, lengths []int, err error) {
	var h head
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&h); err != nil {
		return f, nil, headError(err)
	}
	if dec.More() {
		return f, nil, wire.Errorf(wire.CodeMalformed, "the head has extra data after its JSON")
	}
	f = Frame{ID: wire.RequestID(h.ID), Count: h.Count, Format: h.Format}
	if h.Frame != "" {
		var ok bool
		if f.Key, ok = wire.ParseFrame(h.Frame); !ok {
			return f, nil, refuse("frame", "%.300q is not a frame key: give <source>?<updates>?<restarts>__<number>", h.Frame)
		}
	}
	if h.TTL < 0 || h.TTL > MaxTTL.Milliseconds() {
		return f, nil, refuse("ttl_ms", "%d is out of range: give 0 to %d", h.TTL, MaxTTL.Milliseconds())
	}
	f.TTL = time.Duration(h.TTL) * time.Millisecond
	if f.Time, err = ParseTime(h.Time); err != nil {
		return f, nil, err
	}
	if string(h.Meta) != "null" {
		f.Meta = string(h.Meta)
	}
	total := int64(0)
	for _, s := range h.Sizes {
		if s.Bytes < 0 || s.Bytes > MaxBytes {
			return f, nil, refuse("sizes", "%.100q has %d bytes: give 1 to %d", s.Name, s.Bytes, wire.MaxFrame)
		}
		total += s.Bytes
		f.Sizes = append(f.Sizes, Size{Name: s.Name})
		lengths = append(lengths, int(s.Bytes))
	}
	if total != int64(data) {
		return f, nil, refuse("sizes", "the sizes total %d bytes, but the frame has %d", total, data)
	}
	return f, lengths, nil
}

// expectedTypes describes the expected JSON types in error messages.
var expectedTypes = map[reflect.Kind]string{reflect.Int64: "a whole number", reflect.String: "a string", reflect.Slice: "a list", reflect.Struct: "an object"}

func headError(err error) error {
	var t *json.UnmarshalTypeError
	if errors.As(err, &t) && t.Field != "" {
		return refuse(t.Field, "a JSON %s is not allowed here: give %s", t.Value, expectedTypes[t.Type.Kind()])
	}
	return wire.Errorf(wire.CodeMalformed, "invalid frame head: %v", err)
}

// Cut returns the first frame of the stream in b, and the rest. The frame's data alias b.
//
// Errors: those of Decoder.Frame.
func Cut(b []byte) (f Frame, rest []byte, err error) {
	r := bytes.NewReader(b)
	d := NewDecoder(r)
	n, err := d.Next()
	if err == nil && r.Len() < n {
		err = io.EOF
	}
	if err != nil {
		return Frame{}, nil, d.truncated(err)
	}
	b = b[len(b)-r.Len():]
	if d.invalid != nil {
		return d.frame, b[n:], d.invalid
	}
	return d.finishFrame(b[:n]), b[n:], nil
}

// Unmarshal parses b, which must hold exactly one frame. The frame's data alias b.
//
// Errors: those of Decoder.
func Unmarshal(b []byte) (Frame, error) {
	r := bytes.NewReader(b)
	d := NewDecoder(r)
	n, err := d.Next()
	switch {
	case err == io.EOF:
		return Frame{}, wire.Errorf(wire.CodeMalformed, "it is empty: give one frame")
	case err != nil:
		return Frame{}, err
	case r.Len() != n:
		return d.frame, wire.Errorf(wire.CodeMalformed, "%d bytes follow the head, but it declares %d", r.Len(), n)
	case d.invalid != nil:
		return d.frame, d.invalid
	}
	return d.finishFrame(b[len(b)-n:]), nil
}
