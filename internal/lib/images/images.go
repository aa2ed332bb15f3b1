// Package images splits the output of cameras, phones, recorders and video tools into
// pictures: JPEG, PNG, WebP, GIF, PNM and BMP, in any mix. It finds each picture's end and
// dimensions from its structure, without decoding pixels.
//
// It serves package client and the agent; a program needs it only to split a stream of
// pictures into frames itself.
//
// A Scanner reads a stream. Pictures and Only parse data in memory. Probe reads only a
// header.
package images

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/framedb/framedb/client/wire"
)

// Format names a picture format by its file extension.
type Format string

// The formats.
const (
	JPEG Format = "jpg"
	PNG  Format = "png"
	PNM  Format = "pnm" // PPM (P6) and PGM (P5)
	BMP  Format = "bmp"
	WebP Format = "webp"
	GIF  Format = "gif"
)

// Image is one image.
type Image struct {
	Format        Format
	Width, Height int
	// Data holds the picture and its secondary pictures, such as an HDR gain map. The caller
	// owns it.
	Data []byte
}

// Size returns the dimensions as a frame size, "<W>x<H>".
func (i *Image) Size() string { return fmt.Sprintf("%dx%d", i.Width, i.Height) }

// Memory gives a Scanner the memory that pictures are read into.
type Memory interface {
	// Grow returns a buffer with the contents of b and a capacity of at least n. b is nil or
	// an earlier result, and is invalid after a successful call.
	//
	// An error ends the scan.
	Grow(b []byte, n int) ([]byte, error)
	// Release frees a buffer.
	Release(b []byte)
}

// heap is the default Memory.
type heap struct{}

func (heap) Grow(b []byte, n int) ([]byte, error) {
	return append(make([]byte, 0, max(n, 2*cap(b))), b...), nil
}

func (heap) Release([]byte) {}

// Scanner reads consecutive pictures. It skips other content: multipart/x-mixed-replace
// headers, padding, and the trailers of phone photos.
type Scanner struct {
	r        *bufio.Reader // nil if data holds the whole input
	err      error         // the final error of r
	memory   Memory
	max      int
	n        int   // pictures begun
	finalErr error // what every further call returns

	data      []byte // the window: bytes read and not yet returned
	begin     int    // start of the picture in data
	pos       int    // end of the parsed bytes in data
	discarded int64  // discarded bytes of an oversized picture
	oversized bool   // the picture exceeds max

	expected     bool  // a picture was expected at begin
	confirmed    bool  // the parsed bytes are certainly a picture, possibly a broken one
	resume       int   // offset from begin at which to search if the picture is broken
	nestedAt     int   // offset from begin of a possible other picture in the header, or 0
	rescanBudget int64 // how many bytes may be parsed again

	headerOnly bool   // for Probe: the parsers return errHeaderRead before the pixel data
	exif       []byte // the first EXIF data, if headerOnly

	gap      gap
	gapBytes int64  // bytes between this picture and the one before
	gapTail  []byte // the last of the bytes counted in passed
	part     int    // the Content-Length of the picture's part, or 0
}

// NewScanner returns a Scanner for pictures of at most max bytes each. A max of 0 means
// wire.MaxFrame.
func NewScanner(r io.Reader, max int) *Scanner { return NewScannerIn(r, max, heap{}) }

// NewScannerIn is like NewScanner but allocates from memory. The caller owns the buffer of
// each picture that Next returns; Close releases the rest.
func NewScannerIn(r io.Reader, max int, memory Memory) *Scanner {
	if max <= 0 {
		max = wire.MaxFrame
	}
	return &Scanner{r: bufio.NewReaderSize(r, 64<<10), memory: memory, max: max, rescanBudget: 1 << 20}
}

// Close releases the scanner's buffer.
func (s *Scanner) Close() {
	s.releaseWindow()
	s.finalErr = io.EOF
}

func (s *Scanner) releaseWindow() {
	if s.r != nil && s.data != nil {
		s.memory.Release(s.data)
	}
	s.data, s.begin, s.pos = nil, 0, 0
}

// Skipped reports whether an error of Next affects only one picture, so that scanning can
// continue.
func Skipped(err error) bool {
	var skip skipped
	return errors.As(err, &skip)
}

// skipped is the error of one picture.
type skipped struct{ error }

func (s skipped) Unwrap() error { return s.error }

// Next returns the next picture.
//
// Errors: ErrMalformed for a broken, truncated or unsupported picture, and ErrTooLarge for
// one above max bytes. For these, Skipped reports true. All others are final: io.EOF;
// ErrMalformed for a stream without pictures; those of the reader and of Memory.
func (s *Scanner) Next() (Image, error) {
	for s.finalErr == nil {
		img, err := s.scanOne()
		switch {
		case err == nil:
			return img, nil
		case err == errNoise:
		case Skipped(err):
			return Image{}, err
		default:
			s.finalErr = err
		}
	}
	return Image{}, s.finalErr
}

// errNoise marks bytes that only resembled the start of a picture.
var errNoise = errors.New("no picture")

func (s *Scanner) scanOne() (Image, error) {
	format, err := s.seek()
	if err != nil {
		return Image{}, err
	}
	s.n++
	img, err := s.parse(format)
	if s.finalErr != nil { // Memory failed, possibly in an optional part such as a gain map
		return Image{}, s.finalErr
	}
	if err == nil {
		s.gap = gap{afterWhole: true, expectsTrailer: true}
		return s.finishImage(img)
	}
	if Skipped(err) {
		s.recover()
		if !s.confirmed && !s.expected {
			s.n--
			return Image{}, errNoise
		}
		s.gap = gap{}
	}
	return Image{}, err
}

// parse reads a picture from begin to pos.
//
// Errors: skipped; those of the reader and of Memory.
func (s *Scanner) parse(format Format) (img Image, err error) {
	s.confirmed, s.resume, s.nestedAt, s.oversized, s.discarded = false, 2, 0, false, 0
	switch format {
	case JPEG:
		err = s.jpeg(&img)
	case PNG:
		err = s.png(&img)
	case PNM:
		err = s.pnm(&img)
	case BMP:
		err = s.bmp(&img)
	case GIF:
		err = s.gif(&img)
	case WebP:
		err = s.webp(&img)
	}
	img.Format = format
	switch {
	case err == io.EOF:
		err = s.broken("the stream ends in the middle of it")
	case err != nil:
	case img.Width <= 0 || img.Height <= 0:
		err = s.broken("it is %dx%d", img.Width, img.Height)
	case s.leavesPart():
		err = s.broken("it is truncated: its part has %d bytes", s.part)
	}
	return img, err
}

func (s *Scanner) broken(format string, args ...any) error {
	return skipped{wire.Errorf(wire.CodeMalformed, "picture %d is broken: %s", s.n, fmt.Sprintf(format, args...))}
}

// finishImage returns the parsed picture. If the window holds bytes after the picture, finishImage
// copies either those bytes or the picture, whichever is shorter.
func (s *Scanner) finishImage(img Image) (Image, error) {
	s.gapBytes, s.gapTail = 0, s.gapTail[:0]
	switch {
	case s.oversized:
		size := s.discarded + int64(s.pos-s.begin)
		s.begin = s.pos
		return Image{}, skipped{wire.Errorf(wire.CodeTooLarge, "picture %d has %d bytes: at most %d are allowed", s.n, size, s.max)}
	case s.r == nil:
		img.Data = s.data[s.begin:s.pos:s.pos]
		s.begin = s.pos
	case s.begin == 0 && s.pos == len(s.data):
		img.Data = s.data[:s.pos:s.pos]
		s.data, s.begin, s.pos = nil, 0, 0
	case len(s.data)-s.pos < s.pos-s.begin:
		rest, err := s.memory.Grow(nil, max(len(s.data)-s.pos, 1))
		if err != nil {
			return Image{}, err
		}
		rest = append(rest[:0], s.data[s.pos:]...)
		n := copy(s.data, s.parsed())
		img.Data = s.data[:n:n]
		s.data, s.begin, s.pos = rest, 0, 0
	default:
		b, err := s.memory.Grow(nil, s.pos-s.begin)
		if err != nil {
			return Image{}, err
		}
		img.Data = append(b[:0], s.data[s.begin:s.pos]...)
		s.begin = s.pos
	}
	return img, nil
}

// recover resumes the search inside a broken picture, because its bytes may include
// complete pictures. To keep the cost linear, s.rescanBudget limits rescanning to a multiple of
// the input length. If the credit does not suffice, the bytes are skipped.
func (s *Scanner) recover() {
	if s.nestedAt > 0 {
		s.resume = min(s.resume, s.nestedAt)
	}
	from := s.begin + max(s.resume, 1)
	if s.leavesPart() {
		from = s.begin + s.part
	}
	if s.oversized && bytes.HasSuffix(s.parsed(), []byte{0xff, soi}) {
		from = s.pos - 2 // the next JPEG
	} else if s.oversized || from > s.pos || int64(s.pos-from) > s.rescanBudget {
		from = s.pos
	}
	s.rescanBudget -= int64(s.pos - from)
	s.gapBytes, s.gapTail = s.gapBytes+int64(from-s.begin), s.gapTail[:0]
	s.begin, s.pos = from, from
}
