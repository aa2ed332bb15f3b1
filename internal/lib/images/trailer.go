package images

import (
	"bytes"
	"encoding/binary"
	"regexp"
	"slices"
)

// samsungBlock matches the rest of a block header in a Samsung trailer, after two
// zeros and the type: the length of the block's name, and the name.
var samsungBlock = regexp.MustCompile(`^[\x04-\x40]\x00\x00\x00\w{4}`)

// videoBoxes are the top-level boxes of an MP4 file.
var videoBoxes = []string{"ftyp", "moov", "mdat", "moof", "mfra", "meta", "free", "skip", "wide", "uuid"}

// skipTrailer skips the data that a phone appended to the previous photo, because it may
// contain pictures that are not frames. An incomplete trailer is not skipped. b holds the
// next bytes. skipTrailer reports whether it read anything; if so, b is no longer valid.
func (s *Scanner) skipTrailer(b []byte) bool {
	if len(b) < 12 || s.rescanBudget < 0 {
		return false
	}
	s.begin = s.pos
	switch f, _ := unsupportedOf(b); {
	case f.video && string(b[4:8]) == "ftyp":
		s.skipVideo()
	case b[0] == 0 && b[1] == 0 && samsungBlock.Match(b[4:12]):
		s.skipSamsung()
	default:
		return false
	}
	s.rescanBudget -= int64(s.pos - s.begin)
	s.pos, s.oversized = s.begin, false
	return true
}

// skipVideo moves begin past each complete box.
func (s *Scanner) skipVideo() {
	for s.loadBetween(8) == nil {
		header := s.data[s.pos:]
		size := int64(binary.BigEndian.Uint32(header))
		if !slices.Contains(videoBoxes, string(header[4:8])) {
			return
		}
		if size == 1 && s.load(16) == nil { // a 64-bit size follows
			size = int64(binary.BigEndian.Uint64(s.data[s.pos+8:]))
		}
		if size < 8 || size > int64(s.max) || s.skip(size) != nil {
			return
		}
		s.begin = s.pos
	}
}

// skipSamsung moves begin past the trailer's end mark, if there is one.
func (s *Scanner) skipSamsung() {
	const end = "SEFT"
	for s.pos-s.begin < s.max/2 && s.until(end[0]) == nil && s.load(len(end)) == nil {
		if bytes.HasPrefix(s.data[s.pos:], []byte(end)) {
			s.pos += len(end)
			s.begin = s.pos
			return
		}
		s.pos++
	}
}
