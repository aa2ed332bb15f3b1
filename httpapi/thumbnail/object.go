package thumbnail

import (
	"context"
	"errors"
	"fmt"
	"image"
	"io"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
)

// FFmpeg decodes what Go cannot. Without its functions, the agent answers as if the program were missing.
type FFmpeg struct {
	Program string
	// Timeout is the time that it gets for one picture.
	Timeout time.Duration
	// ShrinkPhoto returns a photo as an upright JPEG of a size.
	ShrinkPhoto func(ctx context.Context, program string, photo images.Photo, size image.Point) ([]byte, error)
	// Poster returns the first frame of a video at or after a position, as an upright JPEG.
	Poster func(ctx context.Context, program string, content *io.SectionReader, position time.Duration) ([]byte, error)
}

// Thumbnail is a small picture of an object.
type Thumbnail struct {
	Data        []byte
	ContentType string
	// OriginalWidth and OriginalHeight are those of the upright original.
	OriginalWidth, OriginalHeight int
	// IsForBrowsers comes with an error. It is true if only ffmpeg is missing, so a browser may decode the original.
	IsForBrowsers bool
}

// NoneFor returns the ErrConflict that says why an object has no thumbnail.
func NoneFor(reason string) error {
	return wire.Errorf(wire.CodeConflict, "the object has no thumbnail: %s", reason)
}

// IsPicture reports whether OfObject knows the format of a file that begins with these bytes.
func IsPicture(start []byte) bool {
	_, isFrame := images.Probe(start)
	return isFrame || isTIFF(start) || isHEIF(start)
}

// OfObject is like Make, for the bytes of a picture's file. What Go cannot decode within maxDecoded goes to
// ffmpeg. That does not take the Scaler's turn, so the caller limits how many calls run at a time.
func (s Scaler) OfObject(ctx context.Context, ffmpeg FFmpeg, data []byte, width int) (Thumbnail, error) {
	t, err := s.ofObject(ctx, ffmpeg, data, width)

	switch {
	case err == nil || errors.Is(err, wire.ErrOverloaded):
		return t, err
	case errors.Is(err, images.ErrNoFFmpeg):
		t.IsForBrowsers = t.OriginalWidth*t.OriginalHeight <= images.MaxPhotoPixels
		return t, NoneFor("this picture needs ffmpeg, and this agent has none")
	case errors.Is(err, context.DeadlineExceeded):
		return t, NoneFor(fmt.Sprintf("ffmpeg does not decode the picture within %v", ffmpeg.Timeout))
	case errors.Is(err, errTooLarge), errors.Is(err, errRaw), errors.Is(err, images.ErrPosterMemory):
		return t, NoneFor(err.Error())
	}
	return t, NoneFor(fmt.Sprintf("the picture is broken or unusual (%v)", err))
}

func (s Scaler) ofObject(ctx context.Context, ffmpeg FFmpeg, data []byte, width int) (t Thumbnail, err error) {
	if isHEIF(data) {
		photo, err := openHEIF(data)
		if err != nil {
			return t, err
		}
		return ofPhoto(ctx, ffmpeg, photo, width)
	}

	p, format, err := openFile(data)
	if err != nil {
		return t, err
	}
	p.needsGround = mayHaveAlpha(p, data)
	t.OriginalWidth, t.OriginalHeight = p.Upright()
	t.Data, t.ContentType, err = s.scale(ctx, p, data, width)

	mayFFmpegHelp := errors.Is(err, errTooLarge) || errors.Is(err, errRareTIFF)
	if format == "" || !mayFFmpegHelp || pixelsOf(p.Header) > images.MaxPhotoPixels {
		return t, err
	}

	size := image.Pt(p.Width, p.Height)
	return ofPhoto(ctx, ffmpeg, images.Photo{
		Format: format, Data: [][]byte{data}, Tile: size, Grid: image.Pt(1, 1), Visible: image.Rectangle{Max: size}, Orientation: p.Orientation,
		OnWhite: p.needsGround,
	}, width)
}

// openFile also returns the format as which ffmpeg can read the picture, if there is one.
func openFile(data []byte) (p picture, format images.PhotoFormat, err error) {
	if isTIFF(data) {
		p, err = openTIFF(data)
		return p, images.PhotoTIFF, err
	}

	header, _ := images.Probe(data)
	if header.Format == images.JPEG {
		format = images.PhotoJPEG
	}
	p, err = openEncoded(header, data)
	if err == nil && header.Format == images.WebP {
		p = withLossyAlpha(p, data)
	}
	return p, format, err
}

func ofPhoto(ctx context.Context, ffmpeg FFmpeg, photo images.Photo, width int) (t Thumbnail, err error) {
	ctx, cancel := context.WithTimeout(ctx, ffmpeg.Timeout)
	defer cancel()

	header := images.Header{Width: photo.Visible.Dx(), Height: photo.Visible.Dy(), Orientation: photo.Orientation}
	t.OriginalWidth, t.OriginalHeight = header.Upright()
	t.ContentType = "image/jpeg"
	if ffmpeg.ShrinkPhoto == nil {
		return t, images.ErrNoFFmpeg
	}

	t.Data, err = ffmpeg.ShrinkPhoto(ctx, ffmpeg.Program, photo, image.Pt(fit(header, width)))
	return t, err
}
