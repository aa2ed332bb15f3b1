package images

import (
	"errors"
	"fmt"
	"image"
	"regexp"
)

// Thumbnails leave videos, and the pictures that Go cannot decode, to ffmpeg. This file has what both sides name.
// The configuration and the doctor name some of it too.

// MaxPosterMemory bounds ffmpeg as a whole, which decodes frames of each track when it opens a file.
const MaxPosterMemory = 512 << 20

var (
	// ErrNoFFmpeg is returned when the program cannot be found.
	ErrNoFFmpeg = errors.New("ffmpeg is not installed")
	// ErrOldFFmpeg is returned for a version before 5.1.
	ErrOldFFmpeg = errors.New("ffmpeg is too old")
	// ErrNoAccelerator is returned when ffmpeg cannot use the configured accelerator.
	ErrNoAccelerator = errors.New("the accelerator is not available")
	// ErrPosterMemory is returned when ffmpeg has been ended because of its memory.
	ErrPosterMemory = fmt.Errorf("it needs more than %d MiB to decode", MaxPosterMemory>>20)
	// ErrNoPoster is returned when ffmpeg gives no frame of a video.
	ErrNoPoster = errors.New("the video is broken, is larger than 4K, or ends before that position")
)

// MaxPhotoPixels bounds one tile of a photo. It suffices for a photo of 64 megapixels.
const MaxPhotoPixels = 64 << 20

// PhotoFormat is ffmpeg's name for the format of a Photo's data.
type PhotoFormat string

const (
	PhotoJPEG PhotoFormat = "jpeg_pipe"
	PhotoTIFF PhotoFormat = "tiff_pipe"
	PhotoHEVC PhotoFormat = "hevc" // with start codes
	PhotoAV1  PhotoFormat = "obu"  // with temporal delimiters
)

// Photo is an image that consists of one or more tiles of the same size.
type Photo struct {
	Format PhotoFormat
	// Data has one frame for each tile, row by row, in any number of pieces. A TIFF is one piece.
	Data [][]byte
	// Tile is the size of a tile. Grid has the numbers of columns and rows.
	Tile, Grid image.Point
	// Visible is the part of the joined tiles that is shown. It is not empty.
	Visible image.Rectangle
	// Orientation is the EXIF orientation, from 1 to 8.
	Orientation int
	// OnWhite takes a fourth channel for alpha, and puts the image on white.
	OnWhite bool
}

var accelerator = regexp.MustCompile(`^[a-z][a-z0-9]{1,31}$`)

// CheckAccelerator refuses what cannot be the name of an accelerator. The empty name means none.
//
// Errors: ErrNoAccelerator.
func CheckAccelerator(name string) error {
	if name != "" && !accelerator.MatchString(name) {
		return fmt.Errorf("%w: %.40q is no name of one; give auto, or one of `ffmpeg -hwaccels`, such as vaapi or cuda", ErrNoAccelerator, name)
	}
	return nil
}
