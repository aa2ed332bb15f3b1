package images

import "bytes"

// gap describes the bytes that were skipped since the previous picture. It detects
// pictures whose first bytes are damaged, which the search cannot find.
type gap struct {
	afterWhole     bool // the previous picture was complete
	expectsTrailer bool // the bytes after that complete picture have not been examined yet
	parts          int  // part headers that announce a picture
	matched        int  // bytes of partHeader that the gap ends with
}

// partHeader is compared without regard to case and spaces.
const partHeader = "content-type:image/"

// add counts the part headers in skipped bytes.
func (g *gap) add(b []byte) {
	for _, c := range b {
		switch {
		case c == ' ' || c == '\t':
		case c|0x20 != partHeader[g.matched]:
			g.matched = 0
		case g.matched == len(partHeader)-1:
			g.parts, g.matched = g.parts+1, 0
		default:
			g.matched++
		}
	}
}

// missedPicture returns an error for one picture that was missed in the gap, or nil. The
// gap ends at the next picture or, if atEnd is true, at the end of the stream.
func (s *Scanner) missedPicture(atEnd bool) error {
	open := 0 // the last header belongs to what follows
	if !atEnd || s.isExpected() {
		open = 1
	}
	switch {
	case s.gap.parts > open:
		s.gap.parts--
		s.n++
		return s.broken("its part is damaged or has an unsupported format: %s", accepted)
	case !atEnd && s.gap.afterWhole && endsLikeJPEG(s.gapTail):
		s.gap.afterWhole = false
		s.n++
		return s.broken("its first bytes are missing")
	}
	return nil
}

// endsLikeJPEG reports whether b ends with data and an end marker. Some cameras
// repeat the marker after padding, which does not count.
func endsLikeJPEG(b []byte) bool {
	data, found := bytes.CutSuffix(bytes.TrimRight(b, "\x00\r\n"), []byte{0xff, eoi})
	return found && len(data)-bytes.Count(data, []byte{0})-bytes.Count(data, []byte{0xff}) > sniffLen
}
