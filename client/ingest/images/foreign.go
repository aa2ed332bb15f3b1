package images

import (
	"github.com/framedb/framedb/client/wire"
)

const accepted = "give JPEG, PNG, WebP, GIF, PNM or BMP"

// foreign is a known but unsupported format.
type foreign struct {
	name  string
	video bool
}

// foreignStarts are the signatures of unsupported formats; a dot matches any byte.
var foreignStarts = []struct {
	start string
	foreign
}{
	{"....ftyphei", foreign{"HEIC", false}},
	{"....ftyphev", foreign{"HEIC", false}},
	{"....ftypmif1", foreign{"HEIC", false}},
	{"....ftypmsf1", foreign{"HEIC", false}},
	{"....ftypavi", foreign{"AVIF", false}},
	{"....ftypcrx", foreign{"camera raw", false}},
	{"....ftyp", foreign{"MP4 or MOV", true}},
	{"....moov", foreign{"MOV", true}},
	{"RIFF....AVI ", foreign{"AVI", true}},
	{"\x1a\x45\xdf\xa3", foreign{"Matroska or WebM", true}},
	{"FLV\x01", foreign{"FLV", true}},
	{"\x00\x00\x00\x01\x67", foreign{"H.264", true}},
	{"\x00\x00\x00\x01\x27", foreign{"H.264", true}},
	{"\x00\x00\x00\x01\x40\x01", foreign{"H.265", true}},
	{"\x00\x00\x01\xba", foreign{"MPEG", true}},
	{"\x47\x40\x11.\x00\x42", foreign{"MPEG-TS", true}},
	{"\x47\x40\x00.\x00\x00", foreign{"MPEG-TS", true}},
	{"II*\x00", foreign{"TIFF or camera raw", false}},
	{"MM\x00*", foreign{"TIFF or camera raw", false}},
	{"\x00\x00\x00\x0cJXL ", foreign{"JPEG XL", false}},
	{"\xff\x0a", foreign{"JPEG XL", false}},
	{"\x00\x00\x00\x0cjP  ", foreign{"JPEG 2000", false}},
	{"FUJIFILMCCD-RAW", foreign{"camera raw", false}},
	{"IIRO\x08\x00", foreign{"camera raw", false}},
	{"IIU\x00.\x00\x00\x00", foreign{"camera raw", false}},
	{"PK\x03\x04", foreign{"ZIP", false}},
	{"\x00\x00\x01\x00.\x00...\x00.\x00\x20\x00", foreign{"ICO", false}},
	{"%PDF-", foreign{"PDF", false}},
	{"8BPS", foreign{"Photoshop", false}},
	{"<svg", foreign{"SVG", false}},
}

// foreignOf detects an unsupported format from its first bytes.
func foreignOf(b []byte) (foreign, bool) {
	for _, f := range foreignStarts {
		if matches(b, f.start) {
			return f.foreign, true
		}
	}
	return foreign{}, false
}

// IsVideo reports whether a file that begins with these bytes is a video, and whether its format
// is known at all. It needs the first 32 bytes.
func IsVideo(start []byte) (video, known bool) {
	if len(start) > 0 && formatOf(start) != "" {
		return false, true
	}
	f, known := foreignOf(start)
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

func (f foreign) refusal() error {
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
	if s.passed > 0 {
		return nil
	}
	f, known := foreignOf(b)
	switch {
	case !known || s.n > 0 && f.video:
		return nil
	case s.n == 0:
		return f.refusal()
	}
	s.n++
	s.pass(b[:1])
	return skipped{f.refusal()}
}
