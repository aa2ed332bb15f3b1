package images

import (
	"bytes"
	"cmp"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

const (
	// sniffLen is the number of bytes needed to detect a format.
	sniffLen = 32
	// maxBefore is how many bytes before a picture are kept, to find its multipart header.
	maxBefore = 1 << 10
	// maxLead bounds the bytes before the first picture of a stream.
	maxLead = 1 << 20
)

// seek moves begin and pos to the next picture.
//
// Errors: a skipped error for an unsupported format; io.EOF; ErrMalformed for a stream
// without pictures; errors from the reader and from Memory.
func (s *Scanner) seek() (Format, error) {
	s.oversized = false
	for {
		b, last := s.lookahead()
		if s.finalErr != nil {
			return "", s.finalErr
		}
		if len(b) == 0 {
			return "", cmp.Or(s.missedPicture(true), s.endOfInput())
		}
		if s.gap.expectsTrailer {
			if s.gap.expectsTrailer = false; s.skipTrailer(b) {
				continue
			}
		}
		if err := s.refused(b); err != nil {
			return "", err
		}
		if last && isCutStart(b) && s.isExpected() {
			s.n++
			err := s.broken("the stream ends in the middle of it")
			s.advance(b)
			return "", err
		}
		n, format := findImage(b, last)
		s.advance(b[:n])
		if format != "" {
			s.begin = s.pos
			s.part, s.expected = partOf(s.gapTail), s.isExpected()
			return format, s.missedPicture(false)
		}
		if s.n == 0 && s.gapBytes > maxLead {
			return "", wire.Errorf(wire.CodeMalformed, "there is no picture in the first %d bytes: %s", maxLead, accepted)
		}
	}
}

// lookahead returns the next bytes without consuming them: at least look bytes, except at the
// end.
func (s *Scanner) lookahead() (b []byte, last bool) {
	if s.r == nil {
		return s.data[s.pos:], true
	}
	if s.pos < len(s.data) {
		s.begin = s.pos
		if len(s.data)-s.pos < sniffLen && s.loadBetween(sniffLen) == nil {
			s.load(sniffLen + s.r.Buffered())
		}
		return s.data[s.pos:], s.err != nil && s.r.Buffered() == 0
	}
	s.releaseWindow() // it is consumed, and the next read may block
	s.peek(sniffLen)
	return s.peek(s.r.Buffered()), s.err != nil
}

// advance consumes bytes that ahead returned.
func (s *Scanner) advance(b []byte) {
	s.gapBytes += int64(len(b))
	s.gap.add(b)
	s.gapTail = append(s.gapTail, b[max(0, len(b)-maxBefore):]...)
	s.gapTail = s.gapTail[max(0, len(s.gapTail)-maxBefore):]
	if s.r == nil || s.pos < len(s.data) {
		s.pos += len(b)
		return
	}
	s.r.Discard(len(b))
}

// findImage returns the offset and format of the first picture in b. If there is none, it
// returns how many bytes can be skipped.
func findImage(b []byte, last bool) (int, Format) {
	end := len(b)
	if !last {
		end = max(1, len(b)-sniffLen+1)
	}
	for i := range end {
		if format := formatOf(b[i:]); format != "" {
			return i, format
		}
	}
	return end, ""
}

// formatOf detects a format from the first bytes, or returns "".
func formatOf(b []byte) Format {
	switch b[0] {
	case 0xff:
		if len(b) > 3 && b[1] == soi && b[2] == 0xff && (b[3] == 0xff || isSegment(b[3])) {
			return JPEG
		}
	case 0x89:
		if bytes.HasPrefix(b, pngStart) {
			return PNG
		}
	case 'P':
		if len(b) > 3 && (b[1] == '5' || b[1] == '6') && isSpace(b[2]) && (b[3] == '#' || isSpace(b[3]) || isDigit(b[3])) {
			return PNM
		}
	case 'B':
		if len(b) >= 26 && b[1] == 'M' && bmpHeaders[b[14]] && bytes.Equal(b[15:18], []byte{0, 0, 0}) && bytes.Equal(b[6:10], []byte{0, 0, 0, 0}) {
			return BMP
		}
	case 'G':
		if bytes.HasPrefix(b, []byte("GIF87a")) || bytes.HasPrefix(b, []byte("GIF89a")) {
			return GIF
		}
	case 'R':
		if len(b) >= 16 && string(b[:4]) == "RIFF" && string(b[8:12]) == "WEBP" {
			return WebP
		}
	}
	return ""
}

// isCutStart reports whether b, the rest of a stream, is only the first few bytes of
// a picture.
func isCutStart(b []byte) bool {
	if len(b) >= sniffLen {
		return false
	}
	for _, start := range []string{"\xff\xd8\xff", string(pngStart), "GIF89a", "GIF87a", "RIFF", "P5", "P6"} {
		if text := strings.TrimSpace(string(b)); text != "" && strings.HasPrefix(start, text) {
			return true
		}
	}
	return len(b) < 26 && b[0] == 'B' && (len(b) == 1 || b[1] == 'M')
}

// isExpected reports whether a picture is expected here: after another picture or a part
// header.
func (s *Scanner) isExpected() bool {
	return bytes.HasSuffix(s.gapTail, []byte("\n\r\n")) || bytes.HasSuffix(s.gapTail, []byte("\n\n")) ||
		s.gapBytes == int64(len(s.gapTail)) && len(bytes.TrimSpace(s.gapTail)) == 0
}

var contentLength = regexp.MustCompile(`(?i)content-length[ \t]*:[ \t]*([0-9]{1,9})`)

// partOf returns the Content-Length in the header before a picture, or 0.
func partOf(before []byte) int {
	found := contentLength.FindAllSubmatch(before, -1)
	if len(found) == 0 {
		return 0
	}
	n, _ := strconv.Atoi(string(found[len(found)-1][1]))
	return n
}

// endOfInput returns the error for the end of the input.
func (s *Scanner) endOfInput() error {
	if s.r != nil && s.err != io.EOF {
		return s.err
	}
	if s.n == 0 && len(bytes.TrimSpace(s.gapTail)) > 0 {
		return wire.Errorf(wire.CodeMalformed, "there is no picture in it: %s", accepted)
	}
	return io.EOF
}
