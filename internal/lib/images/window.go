package images

import (
	"bufio"
	"bytes"
	"io"
)

// piece is the read size and the smallest window.
const piece = 32 << 10

// peek returns the reader's next n bytes. If it returns fewer, s.err says why.
func (s *Scanner) peek(n int) []byte {
	if s.err != nil {
		n = min(n, s.r.Buffered())
	}
	b, err := s.r.Peek(n)
	if err != nil && err != bufio.ErrBufferFull {
		s.err = err
	}
	return b
}

// load ensures that the window holds n bytes after pos. It discards the earlier bytes of
// an oversized picture.
//
// Errors: io.EOF; errors from the reader and from Memory.
func (s *Scanner) load(n int) error {
	missing := s.pos + n - len(s.data)
	if missing <= 0 {
		return nil
	}
	if s.r == nil {
		return io.EOF
	}
	if s.oversized = s.oversized || len(s.data)+missing-s.begin > s.max; s.oversized {
		s.discarded += int64(s.pos - s.begin)
		s.begin = s.pos
		if s.pos == len(s.data) && cap(s.data) > s.max/2 {
			s.releaseWindow()
		}
	}
	if err := s.ensureRoom(missing); err != nil {
		return err
	}
	for missing > 0 {
		b := s.peek(min(missing, s.r.Size()))
		if len(b) == 0 {
			return s.err
		}
		s.data = append(s.data, b...)
		s.r.Discard(len(b))
		s.rescanBudget += 8 * int64(len(b))
		missing -= len(b)
	}
	return nil
}

// loadBetween is like load, but reads a few bytes between pictures, where begin equals
// pos. A stream may be idle there for a long time, so the window is released during the
// wait.
func (s *Scanner) loadBetween(n int) error {
	if s.r != nil && len(s.data)-s.pos+s.r.Buffered() < n {
		rest := bytes.Clone(s.data[s.pos:])
		s.releaseWindow()
		s.peek(n - len(rest))
		if err := s.ensureRoom(len(rest)); err != nil {
			return err
		}
		s.data = append(s.data, rest...)
	}
	return s.load(n)
}

// ensureRoom makes room in the window for n more bytes. An error ends the scan.
func (s *Scanner) ensureRoom(n int) error {
	if s.begin > len(s.data)/8 || s.begin == len(s.data) { // drop the bytes before the picture
		s.data = s.data[:copy(s.data, s.data[s.begin:])]
		s.pos, s.begin = s.pos-s.begin, 0
	}
	if len(s.data)+n <= cap(s.data) {
		return nil
	}
	b, err := s.memory.Grow(s.data, max(len(s.data)+n, min(s.part, 1<<20), piece))
	if err != nil {
		s.finalErr = err
		return err
	}
	s.data = b
	return nil
}

// next reads n bytes, which are valid until the next call.
func (s *Scanner) next(n int) ([]byte, error) {
	if err := s.load(n); err != nil {
		s.pos = len(s.data)
		return nil, err
	}
	s.pos += n
	return s.data[s.pos-n : s.pos], nil
}

// skip advances by n bytes, piece by piece.
func (s *Scanner) skip(n int64) error {
	for n > 0 {
		chunk := int(min(n, piece))
		if _, err := s.next(chunk); err != nil {
			return err
		}
		n -= int64(chunk)
	}
	return nil
}

// until advances to the next c without consuming it.
func (s *Scanner) until(c byte) error {
	for {
		if i := bytes.IndexByte(s.data[s.pos:], c); i >= 0 {
			s.pos += i
			return nil
		}
		s.pos = len(s.data)
		if s.r == nil {
			return io.EOF
		}
		if len(s.peek(1)) == 0 {
			return s.err
		}
		b := s.peek(s.r.Buffered())
		n := bytes.IndexByte(b, c) + 1
		if n == 0 {
			n = len(b)
		}
		if err := s.load(n); err != nil {
			return err
		}
	}
}

// parsed returns the picture's bytes so far.
func (s *Scanner) parsed() []byte { return s.data[s.begin:s.pos] }

// leavesPart reports whether parsing ran past the end of the picture's part in a multipart
// stream. It checks that the part really ends there, because some cameras send a wrong
// Content-Length.
func (s *Scanner) leavesPart() bool {
	if s.part == 0 || s.oversized || s.pos-s.begin <= s.part {
		return false
	}
	s.load(min(4, s.max-(s.pos-s.begin))) // fails harmlessly at the end of the stream
	rest := bytes.TrimLeft(s.data[s.begin+s.part:], "\r\n")
	return len(rest) == 0 || bytes.HasPrefix(rest, []byte("--"))
}
