package images

import (
	"github.com/framedb/framedb/client/wire"
)

const accepted = "give JPEG, PNG, WebP, GIF, PNM or BMP"

// unsupportedFormat is a known but unsupported format.
type unsupportedFormat struct {
	name  string
	video bool
}

// unsupportedStarts are the signatures of unsupported formats; a dot matches any byte.
var unsupportedStarts = []struct {
	start string
	unsupportedFormat
}{
	{"....ftyphei", unsupportedFormat{"HEIC", false}},
	{"....ftyphev", unsupportedFormat{"HEIC", false}},
	{"....ftypmif1", unsupportedFormat{"HEIC", false}},
	{"....ftypmsf1", unsupportedFormat{"HEIC", false}},
	{"....ftypavi", unsupportedFormat{"AVIF", false}},
	{"....ftypcrx", unsupportedFormat{"camera raw", false}},
	{"....ftyp", unsupportedFormat{"MP4 or MOV", true}},
	{"....moov", unsupportedFormat{"MOV", true}},
	{"RIFF....AVI ", unsupportedFormat{"AVI", true}},
	{"\x1a\x45\xdf\xa3", unsupportedFormat{"Matroska or WebM", true}},
	{"FLV\x01", unsupportedFormat{"FLV", true}},
	{"\x00\x00\x00\x01\x67", unsupportedFormat{"H.264", true}},
	{"\x00\x00\x00\x01\x27", unsupportedFormat{"H.264", true}},
	{"\x00\x00\x00\x01\x40\x01", unsupportedFormat{"H.265", true}},
	{"\x00\x00\x01\xba", unsupportedFormat{"MPEG", true}},
	{"\x47\x40\x11.\x00\x42", unsupportedFormat{"MPEG-TS", true}},
	{"\x47\x40\x00.\x00\x00", unsupportedFormat{"MPEG-TS", true}},
	{"II*\x00", unsupportedFormat{"TIFF or camera raw", false}},
	{"MM\x00*", unsupportedFormat{"TIFF or camera raw", false}},
	{"\x00\x00\x00\x0cJXL ", unsupportedFormat{"JPEG XL", false}},
	{"\xff\x0a", unsupportedFormat{"JPEG XL", false}},
	{"\x00\x00\x00\x0cjP  ", unsupportedFormat{"JPEG 2000", false}},
	{"FUJIFILMCCD-RAW", unsupportedFormat{"camera raw", false}},
	{"IIRO\x08\x00", unsupportedFormat{"camera raw", false}},
	{"IIU\x00.\x00\x00\x00", unsupportedFormat{"camera raw", false}},
	{"PK\x03\x04", unsupportedFormat{"ZIP", false}},
	{"\x00\x00\x01\x00.\x00...\x00.\x00\x20\x00", unsupportedFormat{"ICO", false}},
	{"%PDF-", unsupportedFormat{"PDF", false}},
	{"8BPS", unsupportedFormat{"Photoshop", false}},
	{"<svg", unsupportedFormat{"SVG", false}},
}

// unsupportedOf detects an unsupported format from its first bytes.
func unsupportedOf(b []byte) (unsupportedFormat, bool) {
	for _, f := range unsupportedStarts {
		if matches(b, f.start) {
			return f.unsupportedFormat, true
		}
	}
	return unsupportedFormat{}, false
}

// IsVideo reports whether a file that begins with these bytes is a video, and whether its format
// is known at all. It needs the first 32 bytes.
func IsVideo(start []byte) (video, known bool) {
	if len(start) > 0 && formatOf(start) != "" {
		return false, true
	}
	f, known := unsupportedOf(start)
	return f.video, known
}

func matches(b []byte, start string) bool {
	if len(b) < len(start) {
		return false
	}
	for i := range len(start) {
		if start[i] != '.' && start[i] != b[i] {
			return false
		}
	}
	return true
}

func (f unsupportedFormat) refusal() error {
	if f.video {
		return wire.Errorf(wire.CodeMalformed, "%s video is not supported: split it into pictures by giving the file's name to framedb ingest", f.name)
	}
	return wire.Errorf(wire.CodeMalformed, "%s is not supported: convert it to JPEG, PNG or WebP, or give its size to store it as it is", f.name)
}

// refused returns an error if an unsupported format starts where a picture is expected. At
// the start of the stream, the error ends the scan. Later in the stream, only one picture
// is skipped. A video after a photo is not an error, because phones append videos to
// photos.
func (s *Scanner) refused(b []byte) error {
	if s.gapBytes > 0 {
		return nil
	}
	f, known := unsupportedOf(b)
	switch {
	case !known || s.n > 0 && f.video:
		return nil
	case s.n == 0:
		return f.refusal()
	}
	s.n++
	s.advance(b[:1])
	return skipped{f.refusal()}
}
