// Package thumbnail scales frames down to pictures that a browser can show.
package thumbnail

import (
	"bytes"
	"context"
	"image"
	"image/draw"
	"image/jpeg"
	"net/http"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/internal/web"
)

const (
	// smallPicture is the size up to which an undecodable picture is sent unchanged.
	smallPicture = 32 << 10
	// maxPixels limits the JPEGs that are decoded. 8K has 33 million pixels and needs 50 to
	// 100 MB. Other formats may need four times as much per pixel.
	maxPixels = 36_000_000
	// pictureQuality is the JPEG quality, from 1 to 100.
	pictureQuality = 72
	// pictureWait is how long a caller waits for its turn.
	pictureWait = 5 * time.Second
)

// Scaler makes thumbnails one at a time, so that viewers use at most one core.
type Scaler struct{ turn chan struct{} }

// NewScaler returns an idle Scaler.
func NewScaler() Scaler { return Scaler{make(chan struct{}, 1)} }

// Make returns a picture of at most the given width, and its content type. A picture that
// is small enough is returned unchanged.
//
// Errors: ErrConflict (browsers cannot show the format), ErrOverloaded (pictureWait passed
// or ctx ended before the caller's turn).
func (p Scaler) Make(ctx context.Context, data []byte, width int) (picture []byte, contentType string, err error) {
	kind := http.DetectContentType(data)
	if !strings.HasPrefix(kind, "image/") {
		return nil, "", noPicture("its data is not JPEG, PNG or GIF")
	}
	config, format, err := image.DecodeConfig(bytes.NewReader(data))
	most := maxPixels
	if format != "jpeg" {
		most /= 4
	}
	switch {
	case err != nil && len(data) <= smallPicture || err == nil && config.Width <= width: // WebP, for example, has no decoder here
		return data, kind, nil
	case err != nil:
		return nil, "", noPicture(err.Error())
	case config.Width*config.Height > most:
		return nil, "", noPicture("it has too many pixels")
	}
	ctx, cancel := context.WithTimeout(ctx, pictureWait)
	defer cancel()
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return nil, "", web.RetryableError(wire.CodeOverloaded, "too many pictures are being scaled; retry later")
	}
	whole, _, err := image.Decode(bytes.NewReader(data))
	if err != nil {
		return nil, "", noPicture(err.Error())
	}
	var out bytes.Buffer
	err = jpeg.Encode(&out, shrink(whole, width), &jpeg.Options{Quality: pictureQuality})
	return out.Bytes(), "image/jpeg", err
}

func noPicture(why string) error {
	return wire.Errorf(wire.CodeConflict, "the frame cannot be shown as a picture: %s", why)
}

// shrink scales an image down to width with a box filter.
func shrink(src image.Image, width int) *image.RGBA {
	b := src.Bounds()
	height := max(1, b.Dy()*width/b.Dx())
	out := image.NewRGBA(image.Rect(0, 0, width, height))
	strip := image.NewRGBA(image.Rect(0, 0, b.Dx(), b.Dy()/height+1))
	for y := range height {
		top, bottom := y*b.Dy()/height, (y+1)*b.Dy()/height
		rows := image.Rect(0, 0, b.Dx(), max(1, bottom-top))
		draw.Draw(strip, rows, src, b.Min.Add(image.Pt(0, top)), draw.Src)
		for x := range width {
			left, right := x*b.Dx()/width, (x+1)*b.Dx()/width
			copy(out.Pix[out.PixOffset(x, y):], mean(strip, image.Rect(left, 0, max(left+1, right), rows.Dy())))
		}
	}
	return out
}

func mean(of *image.RGBA, part image.Rectangle) []byte {
	var r, g, b, n uint32
	for y := part.Min.Y; y < part.Max.Y; y++ {
		row := of.Pix[of.PixOffset(part.Min.X, y):of.PixOffset(part.Max.X, y)]
		for ; len(row) >= 4; row = row[4:] {
			r, g, b, n = r+uint32(row[0]), g+uint32(row[1]), b+uint32(row[2]), n+1
		}
	}
	return []byte{byte(r / n), byte(g / n), byte(b / n), 255}
}
