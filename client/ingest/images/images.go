// Package images splits what cameras, phones, recorders and video tools give into
// single pictures: JPEG, PNG, WebP, GIF, PNM and BMP, one behind the other, also
// mixed. It decodes no pixel: a picture ends where its format says so, and is as
// large as it says.
//
// A Scanner reads a stream. Pictures reads a file, a body or an element of a
// queue that is in memory, and Only one that has to be a single picture.
package images

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/framedb/framedb/client/wire"
)

// Format names a format, as the end of a file name does.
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
	// Data is the picture with those that belong to it: a phone's HDR photo has a
	// gain map behind the main picture. It is the caller's to keep.
	Data []byte
}

// Size is the image's size as frames have it, "<W>x<H>".
func (i *Image) Size() string { return fmt.Sprintf("%dx%d", i.Width, i.Height) }

// Memory gives a Scanner the memory that pictures are read into.
type Memory interface {
	// Grow returns a buffer with what b holds and room for at least n bytes in
	// all. It takes b, which is nil or one that it gave, back.
	//
	// Errors: its own; the Scanner ends with them.
	Grow(b []byte, n int) ([]byte, error)
	// Release takes a buffer back.
	Release(b []byte)
}

// heap is the Memory of a Scanner that was given none.
type heap struct{}

func (heap) Grow(b []byte, n int) ([]byte, error) {
	return append(make([]byte, 0, max(n, 2*cap(b))), b...), nil
}

func (heap) Release([]byte) {}

// Scanner reads pictures one behind the other. It passes over what else is in
// the stream: the headers of multipart/x-mixed-replace, which cameras send over
// HTTP, padding, and what phones write behind a photo.
type Scanner struct {
	r      *bufio.Reader // nil: all is in data
	err    error         // of r: nothing more comes
	memory Memory
	max    int
	n      int   // pictures begun
	ended  error // what every further call returns

	data  []byte // what was read and not given out
	begin int    // of the picture, in data
	pos   int    // behind what was parsed, in data
	lost  int64  // bytes of the picture that are not kept any more: it is too large
	over  bool   // it has more than max bytes

	due    bool  // a picture has to begin where it does
	sure   bool  // what was parsed is a picture for certain, whole or not
	resume int   // where to search when the picture is broken, from its begin
	doubt  int   // where another one may have begun in its header, from its begin; 0 is nowhere
	credit int64 // how many bytes may be parsed again

	gap    gap
	passed int64  // bytes between this picture and the one before
	before []byte // the last of them
	part   int    // length of the picture by the header in front of it; 0 is unknown
}

// NewScanner makes a scanner of pictures of at most max bytes each; 0 is
// wire.MaxFrame.
func NewScanner(r io.Reader, max int) *Scanner { return NewScannerIn(r, max, heap{}) }

// NewScannerIn is NewScanner for one that reads pictures into the given memory.
// The buffer of a picture is the caller's from when Next returns it; Close gives
// the rest back.
func NewScannerIn(r io.Reader, max int, memory Memory) *Scanner {
	if max <= 0 {
		max = wire.MaxFrame
	}
	return &Scanner{r: bufio.NewReaderSize(r, 64<<10), memory: memory, max: max, credit: 1 << 20}
}

// Close gives back the memory of what was read and not returned.
func (s *Scanner) Close() {
	if s.r != nil && s.data != nil {
		s.memory.Release(s.data)
	}
	s.data, s.begin, s.pos, s.ended = nil, 0, 0, io.EOF
}

// Skipped reports whether an error of Next is of one picture, behind which the
// next call goes on.
func Skipped(err error) bool {
	var one skipped
	return errors.As(err, &one)
}

// skipped is the error of one picture.
type skipped struct{ error }

func (s skipped) Unwrap() error { return s.error }

// Next returns the next picture.
//
// Errors: ErrMalformed for a picture that is broken, cut or of a format that is
// not taken, and ErrTooLarge for one of more than max bytes: the next call goes
// on behind it, as Skipped tells. All others end the stream, and further calls
// return them, too: io.EOF; ErrMalformed when there is no picture in it; the
// reader's own errors and those of Memory.
func (s *Scanner) Next() (Image, error) {
	for s.ended == nil {
		img, err := s.one()
		switch {
		case err == nil:
			return img, nil
		case err == errNoise:
		case Skipped(err):
			return Image{}, err
		default:
			s.ended = err
		}
	}
	return Image{}, s.ended
}

// errNoise is for bytes that began like a picture and are none.
var errNoise = errors.New("no picture")

func (s *Scanner) one() (Image, error) {
	format, err := s.seek()
	if err != nil {
		return Image{}, err
	}
	s.n++
	img, err := s.parse(format)
	if err == nil {
		s.gap = gap{afterWhole: true, trailerDue: true}
		return s.give(img)
	}
	if Skipped(err) {
		s.recover()
		if !s.sure && !s.due {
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
	s.sure, s.resume, s.doubt, s.over, s.lost = false, 2, 0, false, 0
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
		err = s.broken("it is cut: its part has %d bytes", s.part)
	}
	return img, err
}

func (s *Scanner) broken(format string, args ...any) error {
	return skipped{wire.Errorf(wire.CodeMalformed, "picture %d is broken: %s", s.n, fmt.Sprintf(format, args...))}
}

// give returns the picture that was parsed. Its buffer goes along unless there is
// something else in it.
func (s *Scanner) give(img Image) (Image, error) {
	s.passed, s.before = 0, s.before[:0]
	switch {
	case s.over:
		size := s.lost + int64(s.pos-s.begin)
		s.begin = s.pos
		return Image{}, skipped{wire.Errorf(wire.CodeTooLarge, "picture %d has %d bytes: at most %d are allowed", s.n, size, s.max)}
	case s.r == nil:
		img.Data = s.data[s.begin:s.pos:s.pos]
		s.begin = s.pos
	case s.begin == 0 && s.pos == len(s.data):
		img.Data = s.data[:s.pos:s.pos]
		s.data, s.begin, s.pos = nil, 0, 0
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

// recover has the search go on in what a broken picture took, since it may have
// taken whole ones, too. Nobody can have that be done for more than a few times
// the bytes that came: what is beyond that is passed over.
func (s *Scanner) recover() {
	if s.doubt > 0 {
		s.resume = min(s.resume, s.doubt)
	}
	from := s.begin + max(s.resume, 1)
	if s.leavesPart() {
		from = s.begin + s.part
	}
	if s.over || from > s.pos || int64(s.pos-from) > s.credit {
		from = s.pos
	}
	s.credit -= int64(s.pos - from)
	s.passed, s.before = s.passed+int64(from-s.begin), s.before[:0]
	s.begin, s.pos = from, from
}
