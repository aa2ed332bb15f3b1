package video

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"net"
	"slices"
	"strings"

	"github.com/framedb/framedb/internal/lib/images"
)

// ErrNotPhoto is returned when ffmpeg cannot decode a photo.
var ErrNotPhoto = errors.New("ffmpeg cannot decode it")

// ShrinkPhoto returns an image as an upright JPEG of a size. It uses one core, and the memory of Poster.
// The caller bounds its time with ctx.
//
// Errors: images.ErrNoFFmpeg, ErrNotPhoto, images.ErrPosterMemory, ctx's.
func ShrinkPhoto(ctx context.Context, program string, photo images.Photo, size image.Point) ([]byte, error) {
	input := fmt.Sprintf("-max_alloc %d -max_pixels %d -threads 1 -filter_threads 1 -noautorotate -protocol_whitelist pipe -f %s",
		maxPosterAllocation, images.MaxPhotoPixels, photo.Format)
	if photo.Format == images.PhotoTIFF { // ffmpeg cannot find its end
		input += fmt.Sprintf(" -frame_size %d", len(photo.Data[0]))
	}

	var jpeg bytes.Buffer
	args := slices.Concat(quietArgs(), strings.Fields(input), []string{"-i", "pipe:0", "-vf", photoFilters(photo, size)}, strings.Fields(posterOutput))
	data := net.Buffers(slices.Clone(photo.Data))
	p := &process{program: program, args: args, stdin: &data, stdout: &jpeg}
	if err := p.start(ctx); err != nil {
		return nil, err
	}
	wasKilled := p.killAbove(images.MaxPosterMemory)

	switch err := p.wait(); {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case wasKilled:
		return nil, images.ErrPosterMemory
	case err != nil || jpeg.Len() == 0:
		return nil, ErrNotPhoto
	}
	return jpeg.Bytes(), nil
}

// photoFilters scales each tile before it joins them, so that the whole image never exists at its full size.
func photoFilters(photo images.Photo, size image.Point) string {
	stored := size
	if photo.Orientation >= 5 {
		stored = image.Pt(size.Y, size.X)
	}
	tileWidth, left, width := shrinkAxis(photo.Tile.X, photo.Visible.Min.X, photo.Visible.Dx(), stored.X)
	tileHeight, top, height := shrinkAxis(photo.Tile.Y, photo.Visible.Min.Y, photo.Visible.Dy(), stored.Y)
	turns := [...]string{1: "null", "hflip", "hflip,vflip", "vflip", "transpose=cclock_flip", "transpose=clock", "transpose=clock_flip", "transpose=cclock"}

	toRGB := "format=rgb24"
	if photo.OnWhite {
		toRGB = "format=rgba,split[ground][top];[ground]format=rgb24,lutrgb=255:255:255[white];[white][top]overlay=format=rgb," + toRGB
	}

	return strings.Join([]string{
		fmt.Sprintf("crop=%d:%d:0:0:exact=1", photo.Tile.X, photo.Tile.Y), // an encoder may have added a margin
		fmt.Sprintf("scale=%d:%d:flags=area", tileWidth, tileHeight),
		toRGB,
		fmt.Sprintf("tile=%dx%d", photo.Grid.X, photo.Grid.Y),
		fmt.Sprintf("crop=%d:%d:%d:%d", width, height, left, top),
		turns[photo.Orientation],
		fmt.Sprintf("scale=%d:%d:out_color_matrix=bt601,setsar=1", size.X, size.Y),
	}, ",")
}

// shrinkAxis scales a tile's side and the visible span alike, so that the span has about the wanted length.
func shrinkAxis(tile, start, length, wanted int) (newTile, newStart, newLength int) {
	newTile = (tile*wanted + length - 1) / length
	newLength = length * newTile / tile

	// Scaling mixes the margin into the last pixel, and some phones leave that green.
	if hasMargin := (start+length)%tile != 0; hasMargin && newTile < tile {
		newLength--
	}
	return newTile, start * newTile / tile, max(1, newLength)
}
