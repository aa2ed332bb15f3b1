package thumbnail

import (
	"bytes"
	"encoding/binary"
	"errors"
	"image"
	"slices"

	"golang.org/x/image/vp8"
	"golang.org/x/image/vp8l"
	"golang.org/x/image/webp"

	"github.com/framedb/framedb/internal/lib/images"
)

// openWebP prepares the first picture of a WebP; a lossy one loses its alpha. Package webp
// would refuse animations, and take the colors of a lossy picture for those of JPEG.
func openWebP(h images.Header, data []byte) (picture, error) {
	p := picture{Header: h, contentType: "image/webp"}
	kind, body, _ := firstBitstream(data[12:])
	switch kind {
	case "VP8L":
		config, err := vp8l.DecodeConfig(bytes.NewReader(body))
		p.Width, p.Height = config.Width, config.Height
		p.memory = 9 * pixelsOf(p.Header) // a palette is expanded into a copy; transforms have small pictures
		p.decode = func() (rowReader, error) {
			img, err := vp8l.Decode(bytes.NewReader(body))
			return rowsOf(img), err
		}
		return p, err
	case "VP8 ":
		d := vp8.NewDecoder()
		d.Init(bytes.NewReader(body), len(body))
		frame, err := d.DecodeFrameHeader()
		if err == nil && (frame.Width == 0 || frame.Height == 0) {
			err = errors.New("it has no pixels")
		}
		p.Width, p.Height = frame.Width, frame.Height
		p.memory = 2*pixelsOf(p.Header) + int64(len(body))
		p.decode = func() (rowReader, error) {
			img, err := d.DecodeFrame()
			return videoRows(img), err
		}
		return p, err
	}
	return p, errors.New("it is cut off")
}

// withLossyAlpha gives a lossy picture its alpha. Package webp gets a file that has only that picture.
func withLossyAlpha(p picture, data []byte) picture {
	kind, body, alpha := firstBitstream(data[12:])
	if kind != "VP8 " || alpha == nil {
		return p
	}

	p.memory += 10*pixelsOf(p.Header) + 3*int64(len(data)) // the alpha is a lossless picture
	p.decode = func() (rowReader, error) {
		const hasAlpha = 0x10
		header := binary.LittleEndian.AppendUint64([]byte{hasAlpha, 0, 0, 0}, uint64(p.Width-1)|uint64(p.Height-1)<<24)[:10]
		chunks := slices.Concat([]byte("WEBP"), riffChunk("VP8X", header), riffChunk("ALPH", alpha), riffChunk(kind, body))

		decoded, err := webp.Decode(bytes.NewReader(riffChunk("RIFF", chunks)))
		if img, isWhole := decoded.(*image.NYCbCrA); isWhole {
			return premultipliedRows(img), err
		}
		return rowsOf(decoded), err
	}
	return p
}

func riffChunk(kind string, body []byte) []byte {
	return slices.Concat(binary.LittleEndian.AppendUint32([]byte(kind), uint32(len(body))), body, make([]byte, len(body)%2))
}

func premultipliedRows(img *image.NYCbCrA) rowReader {
	opaque := videoRows(&img.YCbCr)

	return func(y int, rgba []byte) {
		opaque(y, rgba)
		for at, sample := range rgba {
			rgba[at] = byte(int(sample) * int(img.A[img.AOffset(at/4, y)]) / 255)
		}
	}
}

// firstBitstream returns the first chunk with pixels, which may be part of an animation, and the
// alpha before it.
func firstBitstream(chunks []byte) (kind string, body, alpha []byte) {
	const frameHeader = 16 // of an animation, before the frame's own chunks
	for len(chunks) >= 8 {
		kind, n, rest := string(chunks[:4]), int64(binary.LittleEndian.Uint32(chunks[4:])), chunks[8:]
		switch {
		case n > int64(len(rest)):
			return "", nil, nil
		case kind == "VP8 " || kind == "VP8L":
			return kind, rest[:n], alpha
		case kind == "ANMF" && n >= frameHeader:
			chunks = rest[frameHeader:n]
		default:
			if kind == "ALPH" {
				alpha = rest[:n]
			}
			chunks = rest[min(n+n&1, int64(len(rest))):]
		}
	}
	return "", nil, nil
}

func videoRows(img *image.YCbCr) rowReader {
	return func(y int, rgba []byte) {
		for x := range len(rgba) / 4 {
			c := img.YCbCrAt(x, y)
			rgba[4*x], rgba[4*x+1], rgba[4*x+2] = videoToRGB(c.Y, c.Cb, c.Cr)
			rgba[4*x+3] = 255
		}
	}
}
