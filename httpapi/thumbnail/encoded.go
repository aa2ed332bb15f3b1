package thumbnail

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/draw"
	"image/gif"
	"image/png"
	"io"
	"regexp"
	"strconv"

	"golang.org/x/image/bmp"

	"github.com/framedb/framedb/internal/lib/images"
)

// openEncoded prepares a picture that has a header. Each format states the memory that its
// decoder takes, because a few bytes can declare any dimensions.
func openEncoded(h images.Header, data []byte) (picture, error) {
	if h.Width == 0 {
		return picture{}, errors.New("its header is broken or cut off")
	}
	var bytesPerPixel int64
	var decode func(io.Reader) (image.Image, error)
	switch h.Format {
	case images.JPEG:
		return openJPEG(h, data)
	case images.WebP:
		return openWebP(h, data)
	case images.PNM:
		return openPNM(h, data)
	case images.PNG:
		bytesPerPixel, decode = pngBytesPerPixel(data), png.Decode
	case images.GIF:
		bytesPerPixel, decode = 2, gif.Decode // interlaced rows are copied
	default:
		bytesPerPixel, decode = 4, decodeBMP
	}
	return picture{Header: h, contentType: "image/" + string(h.Format), memory: pixelsOf(h) * bytesPerPixel, decode: func() (rowReader, error) {
		img, err := decode(bytes.NewReader(data))
		if errors.Is(err, bmp.ErrUnsupported) { // such as run lengths or 16 bits
			err = errBrowserOnly
		}
		return rowsOf(img), err
	}}, nil
}

// pixelsOf counts the pixels of a picture. It does not overflow for any header.
func pixelsOf(h images.Header) int64 {
	return int64(min(h.Width, maxSide+1)) * int64(min(h.Height, maxSide+1))
}

// pngBytesPerPixel assumes four channels, which a transparent color makes of gray too.
func pngBytesPerPixel(data []byte) int64 {
	const depth, interlaced = 24, 28 // offsets in the header
	n := int64(4)
	if len(data) > interlaced && data[depth] == 16 {
		n *= 2
	}
	if len(data) > interlaced && data[interlaced] != 0 { // the passes are decoded apart
		n *= 2
	}
	return n
}

// rowsOf returns the rows of a decoded picture. What it does not cover is black.
func rowsOf(img image.Image) rowReader {
	return func(y int, rgba []byte) {
		clear(rgba)
		row := &image.RGBA{Pix: rgba, Stride: len(rgba), Rect: image.Rect(0, y, len(rgba)/4, y+1)}
		draw.Draw(row, row.Rect, img, row.Rect.Min, draw.Src)
	}
}

var pnmHeader = regexp.MustCompile(`^P[56](?:(?:[\s\v]|#[^\n]*\n)*([0-9]+)[\s\v]){3}`)

// openPNM prepares a PPM or PGM, which is raw pixels behind a header.
func openPNM(h images.Header, data []byte) (picture, error) {
	header := pnmHeader.FindSubmatch(data)
	if header == nil {
		return picture{}, errors.New("its header is broken")
	}
	layout := packed{order: "rgb", bigEndian: true}
	if data[1] == '5' {
		layout.order = "y"
	}
	layout.maximum, _ = strconv.Atoi(string(header[1]))
	pixels := data[len(header[0]):]
	if want := layout.length(h.Width, h.Height); len(pixels) < want {
		return picture{}, fmt.Errorf("it is cut off after %d of %d bytes of pixels", len(pixels), want)
	}
	return rawPicture(h, layout, pixels), nil
}
