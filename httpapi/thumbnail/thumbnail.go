// Package thumbnail scales frames and objects down to pictures that a browser can show.
package thumbnail

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image/jpeg"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/images"
)

// The default and the largest width that a request may ask for.
const DefaultWidth, MaxWidth = 320, 3840

const (
	// maxDecoded bounds the memory for the pixels of one picture. It suffices for a JPEG of
	// 100 million pixels, a progressive one of 22 million, and a PNG of 8K.
	maxDecoded = 160 << 20
	// maxSide bounds the width and height of a picture, and so the memory for a row.
	maxSide = 1 << 16
	// maxHeight bounds the height of a thumbnail.
	maxHeight = 3840
	// pictureQuality is the JPEG quality, from 1 to 100.
	pictureQuality = 72
	// pictureWait is how long a caller waits for its turn.
	pictureWait = 5 * time.Second
)

// Frame is one size of a frame.
type Frame struct {
	Data []byte
	// Size is the size's name. Raw pixels need "<W>x<H>".
	Size string
	// Format is the format that the writer recorded, if any.
	Format string
}

// picture is a frame whose header has been read.
type picture struct {
	images.Header
	// contentType is set if all browsers show the data correctly as it is.
	contentType string
	memory      int64 // that decode takes, in bytes
	decode      func() (rowReader, error)
	// needsGround is true if the rows have alpha, and are put on white.
	needsGround bool
}

// rowReader writes row y of the stored pixels to rgba, which has four bytes for each.
type rowReader func(y int, rgba []byte)

// errBrowserOnly is returned by decode for a variant of a format that only browsers read.
var errBrowserOnly = errors.New("this variant of its format is not supported")

// Scaler makes thumbnails one at a time, so that viewers use at most one core and the
// memory of one picture.
type Scaler struct{ lock chan struct{} }

// NewScaler returns an idle Scaler.
func NewScaler() Scaler { return Scaler{make(chan struct{}, 1)} }

// Make returns an upright picture of at most the given width, and its content type. A
// picture is returned unchanged if it is small enough and browsers can show it.
//
// Errors: ErrConflict (the frame is no picture, is broken, or needs too much memory),
// ErrOverloaded (pictureWait passed or ctx ended before the caller's turn).
func (s Scaler) Make(ctx context.Context, f Frame, width int) (data []byte, contentType string, err error) {
	p, err := open(f)
	if err == nil {
		data, contentType, err = s.scale(ctx, p, f.Data, width)
	}

	if errors.Is(err, errTooLarge) {
		err = fmt.Errorf("%w; write a smaller size too", err)
	}
	if err != nil && !errors.Is(err, wire.ErrOverloaded) {
		err = noPicture(err)
	}
	return data, contentType, err
}

// errTooLarge is returned for a picture whose pixels would take more than maxDecoded.
var errTooLarge = fmt.Errorf("too large to decode within %d MiB", maxDecoded>>20)

// scale does the work of Make. original has the bytes from which p was opened.
func (s Scaler) scale(ctx context.Context, p picture, original []byte, width int) (data []byte, contentType string, err error) {
	fits := p.contentType != "" && p.Orientation == 1 && p.Width <= width && p.Height <= maxHeight
	switch {
	case fits && (!p.needsGround || p.memory > maxDecoded):
		return original, p.contentType, nil
	case p.Width > maxSide || p.Height > maxSide || p.memory > maxDecoded:
		return nil, "", fmt.Errorf("%s is %w", p.Size(), errTooLarge)
	}
	ctx, cancel := context.WithTimeout(ctx, pictureWait)
	defer cancel()
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return nil, "", web.RetryableError(wire.CodeOverloaded, "too many pictures are being scaled; retry later")
	}
	pixels, err := p.decode()
	if (fits && err != nil) || (errors.Is(err, errBrowserOnly) && p.contentType != "") {
		return original, p.contentType, nil
	}
	if err != nil {
		return nil, "", err
	}

	isTransparent := false
	if p.needsGround {
		pixels = onWhite(pixels, &isTransparent)
	}
	small := shrink(p.Header, pixels, width)
	if fits && !isTransparent {
		return original, p.contentType, nil
	}

	var out bytes.Buffer
	err = jpeg.Encode(&out, small, &jpeg.Options{Quality: pictureQuality})
	return out.Bytes(), "image/jpeg", err
}

func noPicture(cause error) error {
	return wire.Errorf(wire.CodeConflict, "the frame cannot be shown as a picture: %v", cause)
}

// open reads the header of a frame. Raw pixels may begin like a picture, so a header counts
// only if the data is not raw pixels of the size's dimensions.
func open(f Frame) (picture, error) {
	h, isPicture := images.Probe(f.Data)
	if isPicture && h.Size() == f.Size && f.Format == "" {
		return openEncoded(h, f.Data)
	}
	p, err := openRaw(f)
	if err != nil && isPicture {
		return openEncoded(h, f.Data)
	}
	return p, err
}
