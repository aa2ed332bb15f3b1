package images

import (
	"bytes"
	"encoding/binary"
	"regexp"
	"strconv"
)

// secondaryImages locates the secondary pictures of a JPEG, such as an HDR gain map, from its
// Multi-Picture Format index (CIPA DC-007). The index is a TIFF directory in an APP2
// segment, and its offsets are relative to the TIFF header.
type secondaryImages struct {
	first, end int // byte range of the secondary pictures, relative to the start of the main picture
}

const (
	mpEntries = 0xb002 // TIFF tag of the list of pictures
	mpEntry   = 16     // bytes per list entry: attributes, size, offset, two dependent pictures
)

// read parses an APP2 segment. The at argument is the segment's offset in the picture.
func (c *secondaryImages) read(segment []byte, at int) {
	tiff, found := bytes.CutPrefix(segment, []byte("MPF\x00"))
	if !found || len(tiff) < 8 {
		return
	}
	var order binary.ByteOrder = binary.BigEndian
	if tiff[0] == 'I' {
		order = binary.LittleEndian
	}
	for _, e := range mpList(tiff, order) {
		size, offset := int(order.Uint32(e[4:])), int(order.Uint32(e[8:]))
		if offset == 0 || size == 0 { // the main picture
			continue
		}
		begin := at + 4 + offset
		if c.first == 0 || begin < c.first {
			c.first = begin
		}
		c.end = max(c.end, begin+size)
	}
}

// mpList returns the entries of the index, or none if it is invalid.
func mpList(tiff []byte, order binary.ByteOrder) (entries [][]byte) {
	dir := int64(order.Uint32(tiff[4:]))
	if dir+2 > int64(len(tiff)) {
		return nil
	}
	tags := tiff[dir+2:]
	for range order.Uint16(tiff[dir:]) {
		if len(tags) < 12 {
			return nil
		}
		if order.Uint16(tags) == mpEntries {
			from, n := int64(order.Uint32(tags[8:])), int64(order.Uint32(tags[4:]))
			for ; n >= mpEntry && from+mpEntry <= int64(len(tiff)); n, from = n-mpEntry, from+mpEntry {
				entries = append(entries, tiff[from:from+mpEntry])
			}
			return entries
		}
		tags = tags[12:]
	}
	return nil
}

var (
	containerItem = regexp.MustCompile(`<Container:Item\s[^<>]*>`)
	itemLength    = regexp.MustCompile(`Item:Length="([0-9]{1,8})"`)
)

// containerBytes returns the total length of the JPEGs that an XMP segment lists as
// appended to the photo. Android's portrait photos store their depth maps that way.
func containerBytes(segment []byte) (total int) {
	for _, item := range containerItem.FindAll(segment, 16) {
		if m := itemLength.FindSubmatch(item); m != nil && bytes.Contains(item, []byte("image/jpeg")) {
			n, _ := strconv.Atoi(string(m[1]))
			total += n
		}
	}
	return total
}

// takeSecondary reads to the end of the current picture's secondary pictures and reports
// whether they are present. Image editors often remove them but keep the index.
func (s *Scanner) takeSecondary(c *secondaryImages) bool {
	end := s.pos - s.begin
	if c.first < end || max(c.end, c.first+2) > s.max || s.oversized || c.first-end > piece {
		return false
	}
	err := s.load(c.first - end + 2)
	if err == nil && bytes.HasPrefix(s.data[s.begin+c.first:], []byte{0xff, soi}) {
		err = s.skip(int64(c.end - end))
		if err == nil && bytes.HasSuffix(bytes.TrimRight(s.parsed(), "\x00"), []byte{0xff, eoi}) {
			return true
		}
	}
	s.pos = s.begin + end
	return false
}
