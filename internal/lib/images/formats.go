package images

import (
	"bytes"
	"encoding/binary"
	"strconv"
	"strings"
)

var (
	pngStart = []byte("\x89PNG\r\n\x1a\n")
	pngEnd   = []byte("\xae\x42\x60\x82") // the CRC of IEND
)

// png reads chunks up to IEND.
func (s *Scanner) png(img *Image) error {
	if _, err := s.next(len(pngStart)); err != nil {
		return err
	}
	s.confirmed = true
	for first := true; ; first = false {
		b, err := s.next(8)
		if err != nil {
			return err
		}
		n, kind := int64(binary.BigEndian.Uint32(b)), string(b[4:])
		if n > 1<<31-1 || first != (kind == "IHDR") || first && n < 8 || !isChunk(kind) {
			return s.broken("the PNG chunk %q of %d bytes is out of place", kind, n)
		}
		if first {
			b, err := s.next(8)
			if err != nil {
				return err
			}
			img.Width, img.Height = int(binary.BigEndian.Uint32(b)), int(binary.BigEndian.Uint32(b[4:]))
			n -= 8
		}
		if s.headerOnly && kind == "IDAT" {
			return errHeaderRead
		}
		if s.headerOnly && kind == "eXIf" && s.exif == nil {
			s.exif = s.data[s.pos:min(int64(s.pos)+n, int64(len(s.data)))]
		}
		if err := s.skip(n + 4); err != nil { // and its CRC
			return err
		}
		if kind == "IEND" {
			if !s.oversized && !bytes.HasSuffix(s.parsed(), pngEnd) {
				s.resume = s.pos - s.begin - len(pngEnd)
				return s.broken("its last bytes are missing")
			}
			return s.notMerged(len(pngStart), "GIF87a")
		}
	}
}

func isChunk(kind string) bool {
	return !strings.ContainsFunc(kind, func(r rune) bool { return (r|0x20) < 'a' || (r|0x20) > 'z' })
}

// pnm reads the header "P6 <width> <height> <maxval> " (or P5) and the pixel data that it
// declares.
func (s *Scanner) pnm(img *Image) error {
	b, err := s.next(2)
	if err != nil {
		return err
	}
	channels := int64(3)
	if b[1] == '5' {
		channels = 1
	}
	var numbers [3]int
	for i := range numbers {
		if numbers[i], err = s.number(); err != nil {
			return err
		}
	}
	img.Width, img.Height = numbers[0], numbers[1]
	switch {
	case numbers[2] > 65535:
		return s.broken("its maximum sample value is %d", numbers[2])
	case numbers[2] > 255:
		channels *= 2
	}
	if s.headerOnly {
		return errHeaderRead
	}
	s.confirmed = true
	header := s.pos - s.begin
	if err := s.skip(int64(img.Width) * int64(img.Height) * channels); err != nil {
		return err
	}
	return s.notMerged(header, string(s.parsed()[:min(header, s.pos-s.begin)]))
}

// maxHeader bounds the header of a PNM in bytes.
const maxHeader = 8 << 10

// number reads white space, comments, a number from 1 to 1<<20 and one more white space.
func (s *Scanner) number() (int, error) {
	var digits strings.Builder
	for digits.Len() < 8 && s.pos-s.begin < maxHeader {
		b, err := s.next(1)
		if err != nil {
			return 0, err
		}
		switch c := b[0]; {
		case isDigit(c):
			digits.WriteByte(c)
		case c == '#' && digits.Len() == 0:
			if err := s.until('\n'); err != nil {
				return 0, err
			}
		case !isSpace(c):
			return 0, s.broken("%q is invalid in its header", c)
		case digits.Len() > 0:
			n, err := strconv.Atoi(digits.String())
			if err != nil || n < 1 || n > 1<<20 {
				return 0, s.broken("%s is invalid in its header", digits.String())
			}
			return n, nil
		}
	}
	return 0, s.broken("its header has no end")
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

// bmpHeaders are the valid lengths of a BMP's DIB header.
var bmpHeaders = map[byte]bool{40: true, 52: true, 56: true, 64: true, 108: true, 124: true}

// bmp reads as many bytes as the file header says.
func (s *Scanner) bmp(img *Image) error {
	b, err := s.next(26)
	if err != nil {
		return err
	}
	size := int64(binary.LittleEndian.Uint32(b[2:]))
	if size < 54 {
		return s.broken("it declares only %d bytes", size)
	}
	header := string(b)
	img.Width = int(int32(binary.LittleEndian.Uint32(b[18:])))
	if img.Height = int(int32(binary.LittleEndian.Uint32(b[22:]))); img.Height < 0 {
		img.Height = -img.Height // top-down bitmap
	}
	s.confirmed = img.Width > 0 && img.Width < 1<<20 && img.Height > 0 && img.Height < 1<<20
	if s.headerOnly && s.confirmed {
		return errHeaderRead
	}
	if err := s.skip(size - 26); err != nil {
		return err
	}
	return s.notMerged(26, header)
}

// notMerged returns an error if another picture starts inside the current picture's data.
// That happens when a picture with a declared length is truncated. Besides the PNG and GIF
// signatures, it searches for the given header, because all pictures of one camera start
// with the same header.
func (s *Scanner) notMerged(from int, header string) error {
	if s.oversized {
		return nil
	}
	data := s.parsed()
	for _, start := range []string{header, string(pngStart), "GIF89a"} {
		if i := bytes.Index(data[from:], []byte(start)); i >= 0 {
			s.resume = from + i
			return s.broken("it is truncated by the next picture")
		}
	}
	return nil
}

// gif reads blocks up to the trailer.
func (s *Scanner) gif(img *Image) error {
	b, err := s.next(13)
	if err != nil {
		return err
	}
	s.confirmed = true
	img.Width, img.Height = int(binary.LittleEndian.Uint16(b[6:])), int(binary.LittleEndian.Uint16(b[8:]))
	if s.headerOnly {
		return errHeaderRead
	}
	if err := s.skip(colors(b[10])); err != nil {
		return err
	}
	for {
		b, err := s.next(1)
		if err != nil {
			return err
		}
		switch b[0] {
		case 0x3b: // trailer
			return s.notMerged(6, "GIF87a")
		case 0x21: // extension, with its kind
			_, err = s.next(1)
		case 0x2c: // image: position, size and flags, then the color table and the LZW code size
			if b, err = s.next(9); err == nil {
				err = s.skip(colors(b[8]) + 1)
			}
		default:
			return s.broken("%#x is not a GIF block", b[0])
		}
		if err == nil {
			err = s.subBlocks()
		}
		if err != nil {
			return err
		}
	}
}

// colors returns the length of a GIF color table from its flags.
func colors(flags byte) int64 {
	if flags&0x80 == 0 {
		return 0
	}
	return 3 << (flags&7 + 1)
}

// subBlocks reads GIF sub-blocks up to the empty terminator.
func (s *Scanner) subBlocks() error {
	for {
		b, err := s.next(1)
		if err != nil || b[0] == 0 {
			return err
		}
		if _, err := s.next(int(b[0])); err != nil {
			return err
		}
	}
}

// webp reads a RIFF container of declared length. Its first chunk holds the dimensions.
func (s *Scanner) webp(img *Image) error {
	b, err := s.next(30)
	if err != nil {
		return err
	}
	s.confirmed = true
	size := int64(binary.LittleEndian.Uint32(b[4:]))
	size += 8 + size&1
	switch data := b[20:]; string(b[12:16]) {
	case "VP8 ": // 3-byte frame tag, start code, then width and height in 14 bits each
		if !bytes.Equal(data[3:6], []byte{0x9d, 0x01, 0x2a}) {
			return s.broken("its VP8 data do not start with a key frame")
		}
		img.Width, img.Height = int(binary.LittleEndian.Uint16(data[6:])&0x3fff), int(binary.LittleEndian.Uint16(data[8:])&0x3fff)
	case "VP8L": // signature, then width-1 and height-1 in 14 bits each
		bits := binary.LittleEndian.Uint32(data[1:])
		img.Width, img.Height = int(bits&0x3fff)+1, int(bits>>14&0x3fff)+1
	case "VP8X": // flags, then width-1 and height-1 in 24 bits each
		img.Width, img.Height = int(binary.LittleEndian.Uint32(data[3:])>>8)+1, int(binary.LittleEndian.Uint32(data[6:])>>8)+1
	default:
		return s.broken("its first WebP chunk is %q", b[12:16])
	}
	if size < 30 {
		return s.broken("it declares only %d bytes", size)
	}
	if s.headerOnly {
		s.exif = webpEXIF(s.data)
		return errHeaderRead
	}
	if err := s.skip(size - 30); err != nil {
		return err
	}
	if at := bytes.Index(s.parsed()[min(12, s.pos-s.begin):], []byte("WEBPVP8")); at >= 0 && !s.oversized {
		s.resume = 12 + at - 8
		return s.broken("it is truncated by the next picture")
	}
	return nil
}
