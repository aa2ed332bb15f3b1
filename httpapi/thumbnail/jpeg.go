package thumbnail

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"io"
	"iter"

	"github.com/framedb/framedb/internal/lib/images"
)

// Markers of JPEG.
const (
	sof0  = 0xc0 // baseline
	sof2  = 0xc2 // progressive
	dht   = 0xc4 // Huffman tables
	eoi   = 0xd9
	sos   = 0xda // start of scan
	app14 = 0xee // Adobe's color transform
)

// maxScans bounds the time for a progressive JPEG, in which a scan of a few bytes can touch
// every pixel. Encoders write about ten.
const maxScans = 64

func openJPEG(h images.Header, data []byte) (picture, error) {
	p := picture{Header: h}
	var frame []byte // the frame header
	progressive, transformed, scans := false, false, 0
	for marker, body := range segments(data) {
		switch {
		case marker >= sof0 && marker <= sof2 && frame == nil:
			frame, progressive = body, marker == sof2
		case marker == dht: // USB webcams leave the tables out
			p.contentType = "image/jpeg"
		case marker == app14:
			transformed = transformed || len(body) >= 12 && body[11] == 0
		case marker == sos:
			scans++
		}
	}
	switch {
	case len(frame) < 9 || frame[0] != 8:
		return p, errors.New("it is a lossless, arithmetic or 12-bit JPEG")
	case scans > maxScans:
		return p, fmt.Errorf("it is a JPEG with %d scans: at most %d", scans, maxScans)
	}
	p.memory = jpegMemory(h, frame[6:], progressive, transformed)
	p.decode = func() (rowReader, error) {
		img, err := jpeg.Decode(io.MultiReader(bytes.NewReader(data[:2]), bytes.NewReader(standardTables()), bytes.NewReader(data[2:])))
		if _, unsupported := errors.AsType[jpeg.UnsupportedError](err); unsupported { // rare subsampling
			err = errBrowserOnly
		}
		return rowsOf(img), err
	}
	return p, nil
}

// jpegMemory returns the bytes that image/jpeg takes: one for each sample, four more for its
// coefficient if the JPEG is progressive, and a copy if the colors are RGB or CMYK.
// components has three bytes for each: its name, its sampling factors and its table.
func jpegMemory(h images.Header, components []byte, progressive, transformed bool) int64 {
	blocks := func(factors byte) int64 { return max(1, int64(factors>>4)*int64(factors&15)) }
	pixels, samples := int64(h.Width+31)*int64(h.Height+31), int64(0) // filled up to whole blocks
	for rest := components; len(rest) >= 3; rest = rest[3:] {
		samples += pixels * blocks(rest[1]) / blocks(components[1])
	}
	if progressive {
		samples *= 5
	}
	if transformed || components[0] == 'R' || len(components) > 9 {
		samples += 4 * pixels
	}
	return samples
}

// segments yields the marker and body of each segment of a JPEG up to its end. Like the
// decoder, it skips whatever lies between them.
func segments(data []byte) iter.Seq2[byte, []byte] {
	return func(yield func(byte, []byte) bool) {
		for rest := data[2:]; ; {
			_, rest, _ = bytes.Cut(rest, []byte{0xff})
			if len(rest) < 3 || rest[0] == eoi {
				return
			}
			marker, end := rest[0], 1+int(binary.BigEndian.Uint16(rest[1:]))
			if marker < sof0 || marker == 0xff || marker >= 0xd0 && marker <= 0xd7 { // stuffing, filling or a restart
				continue
			}
			if end < 3 || end > len(rest) || !yield(marker, rest[3:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}

// standardTables returns a segment with the Huffman tables of the JPEG standard, which
// image/jpeg writes into every color picture. A picture's own tables replace them.
func standardTables() (segment []byte) {
	var sample bytes.Buffer
	jpeg.Encode(&sample, image.NewRGBA(image.Rect(0, 0, 1, 1)), nil) // a Buffer takes every write
	for marker, body := range segments(sample.Bytes()) {
		if marker == dht {
			segment = append(binary.BigEndian.AppendUint16(append(segment, 0xff, dht), uint16(2+len(body))), body...)
		}
	}
	return segment
}
