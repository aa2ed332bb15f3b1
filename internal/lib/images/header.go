package images

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

// Header is what the start of a picture says about it.
type Header struct {
	Format Format
	// Width and Height count the stored pixels. They are 0 if the header is broken.
	Width, Height int
	// Orientation is the EXIF orientation, from 1 (upright as stored) to 8.
	Orientation int
}

// Size returns the stored dimensions as a frame size, "<W>x<H>". The orientation never
// changes it.
func (h Header) Size() string { return fmt.Sprintf("%dx%d", h.Width, h.Height) }

// Upright returns the dimensions of the picture as it is shown.
func (h Header) Upright() (width, height int) {
	if h.Orientation >= 5 {
		return h.Height, h.Width
	}
	return h.Width, h.Height
}

// errHeaderRead stops the parsers for Probe when they reach the pixel data.
var errHeaderRead = errors.New("the header is complete")

// Probe reads the header of the picture with which data begins, and none of its pixels. It
// reports false if data does not begin like a picture.
func Probe(data []byte) (Header, bool) {
	if len(data) == 0 {
		return Header{}, false
	}
	h := Header{Format: formatOf(data), Orientation: 1}
	if h.Format == "" {
		return Header{}, false
	}
	s := &Scanner{data: data, max: len(data), headerOnly: true}
	if img, err := s.parse(h.Format); err == errHeaderRead && img.Width > 0 && img.Height > 0 {
		h.Width, h.Height, h.Orientation = img.Width, img.Height, orientationOf(s.exif)
	}
	return h, true
}

// exifStart precedes the EXIF data in a JPEG segment, and in the WebP files of some programs.
const exifStart = "Exif\x00\x00"

// webpEXIF returns the content of a WebP's EXIF chunk, which follows the pixel data.
func webpEXIF(data []byte) []byte {
	for rest := data[12:]; len(rest) >= 8; {
		n := int64(binary.LittleEndian.Uint32(rest[4:]))
		if n > int64(len(rest)-8) {
			break
		}
		if string(rest[:4]) == "EXIF" {
			return rest[8 : 8+n]
		}
		rest = rest[min(8+n+n&1, int64(len(rest))):]
	}
	return nil
}

// orientationOf returns the orientation in the first directory of EXIF data, or 1.
func orientationOf(exif []byte) int {
	const orientationTag, short = 0x0112, 3
	tiff := bytes.TrimPrefix(exif, []byte(exifStart))
	var order binary.ByteOrder
	switch {
	case len(tiff) < 8:
		return 1
	case string(tiff[:2]) == "II":
		order = binary.LittleEndian
	case string(tiff[:2]) == "MM":
		order = binary.BigEndian
	default:
		return 1
	}
	dir := int64(order.Uint32(tiff[4:]))
	if dir+2 > int64(len(tiff)) {
		return 1
	}
	for n, tags := order.Uint16(tiff[dir:]), tiff[dir+2:]; n > 0 && len(tags) >= 12; n, tags = n-1, tags[12:] {
		value := order.Uint16(tags[8:])
		if order.Uint16(tags) == orientationTag && order.Uint16(tags[2:]) == short && value >= 1 && value <= 8 {
			return int(value)
		}
	}
	return 1
}
