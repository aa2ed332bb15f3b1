package thumbnail

import (
	"bytes"
	"image"
	"io"

	"golang.org/x/image/bmp"

	"github.com/framedb/framedb/internal/lib/images"
)

// mayHaveAlpha reports whether the format of an object may have transparent pixels.
func mayHaveAlpha(p picture, data []byte) bool {
	const colorType, withAlpha = 25, 4 // an offset in the header of a PNG, and a bit there

	if isTIFF(data) { // the fourth band of an aerial image is infrared
		meaning, isGiven := firstTags(data)[tagExtraSamples]
		return !isGiven || meaning != 0
	}

	switch p.Format {
	case images.JPEG, images.PNM:
		return false
	case images.PNG:
		return (len(data) > colorType && data[colorType]&withAlpha != 0) || bytes.Contains(data, []byte("tRNS"))
	}
	return true
}

// decodeBMP takes an image for opaque if all its alpha is zero. Programs leave that byte unused, as in screenshots.
func decodeBMP(r io.Reader) (image.Image, error) {
	decoded, err := bmp.Decode(r)
	img, hasAlpha := decoded.(*image.NRGBA)
	if !hasAlpha {
		return decoded, err
	}

	for at := 3; at < len(img.Pix); at += 4 {
		if img.Pix[at] != 0 {
			return img, err
		}
	}

	for at := 3; at < len(img.Pix); at += 4 {
		img.Pix[at] = 255
	}
	return img, err
}

// onWhite puts rows on a white ground, as a job's function gets them. It sets isTransparent if that changes any.
func onWhite(rows rowReader, isTransparent *bool) rowReader {
	return func(y int, rgba []byte) {
		rows(y, rgba)

		for at := 0; at < len(rgba); at += 4 {
			if ground := 255 - rgba[at+3]; ground > 0 { // the colors are premultiplied
				rgba[at], rgba[at+1], rgba[at+2] = rgba[at]+ground, rgba[at+1]+ground, rgba[at+2]+ground
				*isTransparent = true
			}
		}
	}
}
