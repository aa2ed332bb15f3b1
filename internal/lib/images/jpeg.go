package images

import (
	"bytes"
	"encoding/binary"
)

// Markers of JPEG.
const (
	tem  = 0x01
	rst0 = 0xd0
	rst7 = 0xd7
	soi  = 0xd8 // start of image
	eoi  = 0xd9 // end of image
	sos  = 0xda // start of scan: the data follow
	dnl  = 0xdc // number of lines
	app1 = 0xe1
	app2 = 0xe2
)

// isSegment reports whether a length follows the marker.
func isSegment(m byte) bool { return m >= 0xc0 && (m < rst0 || m > eoi) && m != 0xff }

// isSOF reports whether the marker begins a frame header. These markers are SOF0 to SOF15;
// DHT, JPG and DAC lie in the same range and are excluded.
func isSOF(m byte) bool { return m >= 0xc0 && m <= 0xcf && m != 0xc4 && m != 0xc8 && m != 0xcc }

// jpegParser reads the segments up to EOI. The EOI of a thumbnail inside a segment does
// not end the picture, because each segment is read by its declared length.
type jpegParser struct {
	*Scanner
	img    *Image
	frames int             // SOF segments
	scans  int             // SOS segments
	others secondaryImages // pictures that belong to this one
	items  int             // total size of the appended pictures that the XMP metadata lists
}

func (s *Scanner) jpeg(img *Image) error {
	p := jpegParser{Scanner: s, img: img}
	if _, err := s.next(2); err != nil {
		return err
	}
	for {
		marker, err := p.marker()
		if err != nil {
			return err
		}
		switch {
		case marker == tem:
			continue
		case marker == eoi && (p.frames == 0 || p.scans == 0):
			return s.broken("it ends before its data")
		case marker == eoi:
			if end := s.pos - s.begin; end+p.items <= max(end, p.others.end) || !s.takeSecondary(&secondaryImages{end, end + p.items}) {
				s.takeSecondary(&p.others)
			}
			return nil
		case marker == soi:
			s.resume = s.pos - 2 - s.begin
			return s.broken("it is truncated by the next picture")
		case !isSegment(marker):
			return s.broken("%#x is not a JPEG marker", marker)
		}
		if err := p.segment(marker); err != nil {
			return err
		}
	}
}

// maxPadding bounds the zeros that some cameras write between two segments.
const maxPadding = 16

// marker reads a marker, and the padding and fill bytes (0xff) before it.
func (p *jpegParser) marker() (byte, error) {
	b, err := p.next(1)
	for n := 0; err == nil && b[0] == 0 && n < maxPadding && p.nestedAt == 0; n++ {
		b, err = p.next(1)
	}
	if err != nil {
		return 0, err
	}
	if b[0] != 0xff {
		return 0, p.broken("expected a JPEG marker at byte %d, found %#x", p.pos-p.begin-1, b[0])
	}
	for b[0] == 0xff {
		if b, err = p.next(1); err != nil {
			return 0, err
		}
	}
	return b[0], nil
}

// segment reads one segment and, after SOS, the scan data. It records in resume where to
// search for the next picture if this one is truncated: at the current segment before the
// first scan, and at the scan data afterwards.
func (p *jpegParser) segment(marker byte) error {
	start := p.pos - p.begin
	if p.scans == 0 {
		p.resume = start
	}
	b, err := p.next(2)
	if err != nil {
		return err
	}
	n := int(binary.BigEndian.Uint16(b)) - 2
	if n < 0 {
		return p.broken("a JPEG segment has the length %d", n+2)
	}
	if b, err = p.next(n); err != nil {
		return err
	}
	var content []byte // the window keeps nothing of an oversized picture
	if !p.oversized && !p.headerOnly {
		content = p.parsed()[start:]
	}
	if at, confirmed := nestedImage(content); confirmed {
		p.resume = start + at
		return p.broken("its header is truncated by the next picture")
	} else if at >= 0 && p.nestedAt == 0 {
		p.nestedAt = start + at
	}
	switch {
	case isSOF(marker):
		if p.frames++; p.frames > 1 || n < 5 {
			return p.broken("its JPEG frame header is repeated or too short (%d bytes)", n)
		}
		p.img.Height, p.img.Width = int(binary.BigEndian.Uint16(b[1:])), int(binary.BigEndian.Uint16(b[3:]))
	case marker == dnl && n >= 2 && p.img.Height == 0:
		p.img.Height = int(binary.BigEndian.Uint16(b))
		if p.headerOnly {
			return errHeaderRead
		}
	case marker == sos && p.headerOnly && p.img.Height > 0:
		return errHeaderRead
	case marker == app1 && p.headerOnly:
		if p.exif == nil && bytes.HasPrefix(b, []byte(exifStart)) {
			p.exif = b
		}
	case marker == app1:
		p.items += containerBytes(b)
	case marker == app2:
		p.others.read(b, p.pos-p.begin-n)
	case marker == sos:
		p.scans++
		p.confirmed, p.resume = true, p.pos-p.begin
		return p.scan()
	}
	if next, err := p.peekByte(); err == nil && next == 0xff {
		p.confirmed = true
	}
	return nil
}

// peekByte returns the next byte without consuming it.
func (p *jpegParser) peekByte() (byte, error) {
	if err := p.load(1); err != nil {
		return 0, err
	}
	return p.data[p.pos], nil
}

// scan reads the data after SOS. It stops before the next marker.
func (p *jpegParser) scan() error {
	for {
		if err := p.until(0xff); err != nil {
			return err
		}
		if err := p.load(2); err != nil {
			p.pos = len(p.data)
			return err
		}
		switch b := p.data[p.pos+1]; {
		case b == 0xff: // a fill byte
			p.pos++
		case b == 0 || b >= rst0 && b <= rst7: // a stuffed 0xff or a restart
			p.pos += 2
		default:
			return nil
		}
	}
}

// nestedImage returns the offset of a picture that starts in a segment and does not end there,
// or -1. The segment includes its length field. Unlike a thumbnail, such a picture
// suggests that the segment was truncated. Truncation is certain if the inner picture's
// markers lead exactly to the segment's end; the two pictures would then parse as one.
func nestedImage(segment []byte) (begin int, confirmed bool) {
	begin = -1
	for tries, from := 0, 0; tries < 16; tries++ {
		i := bytes.Index(segment[from:], []byte{0xff, soi})
		if i < 0 {
			break
		}
		from += i + 2
		at := from
		for at+4 <= len(segment) && segment[at] == 0xff && isSegment(segment[at+1]) && segment[at+1] != sos {
			at += 2 + int(binary.BigEndian.Uint16(segment[at+2:]))
		}
		open := at+4 > len(segment) || at > from && !bytes.Contains(segment[at:], []byte{0xff, eoi})
		if begin < 0 && open {
			begin = from - 2
		}
		if at == len(segment) {
			return begin, true
		}
	}
	return begin, false
}
