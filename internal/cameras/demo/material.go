package demo

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"image"
	"image/jpeg"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/framedb/framedb/client/wire"
)

// picture maps each size of a frame to its JPEG.
type picture map[string][]byte

// frameSource returns frame n. The number is stamped into each size, so that all frames
// differ and a mix-up is detected. It is safe for concurrent use.
type frameSource func(n uint64) (picture, error)

// loopLength is the number of generated pictures.
const loopLength = 25

// loopSizes are the resolution of a camera and the input resolutions of two typical
// detectors.
var loopSizes = [...]image.Point{{X: 1920, Y: 1080}, {X: 608, Y: 608}, {X: 416, Y: 416}}

func loadFrameSource(input string, frames int) (frameSource, error) {
	if input != "" {
		return openDir(input)
	}
	// Encode the pictures in advance; doing so during the run would take more than a core.
	loop := make([][len(loopSizes)]bytes.Buffer, min(loopLength, frames))
	var encoders sync.WaitGroup
	for i := range loop {
		encoders.Go(func() {
			for j, size := range loopSizes {
				jpeg.Encode(&loop[i][j], paint(size, float64(i)/loopLength), &jpeg.Options{Quality: 85}) // cannot fail on a buffer
			}
		})
	}
	encoders.Wait()
	return func(n uint64) (picture, error) {
		p := picture{}
		for j, size := range loopSizes {
			p[fmt.Sprintf("%dx%d", size.X, size.Y)] = stamp(loop[n%uint64(len(loop))][j].Bytes(), n)
		}
		return p, nil
	}, nil
}

// paint draws one moment of the loop (0 to 1): a ball that circles over sky and tiles.
// No other goroutine sees the picture yet, so the race detector need not check each pixel.
//
//go:norace
func paint(size image.Point, at float64) *image.YCbCr {
	img := image.NewYCbCr(image.Rectangle{Max: size}, image.YCbCrSubsampleRatio420)
	sin, cos := math.Sincos(2 * math.Pi * at)
	for y := range size.Y {
		for x := range size.X {
			u, v := float64(x)/float64(size.X), float64(y)/float64(size.Y)
			dx, dy := u-0.5-0.35*cos, v-0.5-0.3*sin
			luma, cb, cr := uint8(190-100*v), uint8(155), uint8(115)
			if dx*dx*(256./81)+dy*dy < 0.03 { // round at 16:9
				luma, cb, cr = uint8(235-2500*(dx*dx+dy*dy)), 100, 200
			} else if v >= 0.6 {
				tile := int(20*(u+0.05*at)/v) + int(12*v*v)
				noise := uint32(u*8191)*2654435761 ^ uint32(v*8191)*40503 // makes the JPEG as large as a camera's
				luma, cb, cr = uint8(70+50*(tile&1)+int(noise>>16&31)), 120, 130
			}
			c := img.COffset(x, y)
			img.Y[img.YOffset(x, y)], img.Cb[c], img.Cr[c] = luma, cb, cr
		}
	}
	return img
}

// stamp inserts n into a JPEG as a comment segment after the start-of-image marker:
//
//	FF D8 | FF FE, length 2+16, "framedb " and n in 8 bytes, big endian | rest
func stamp(jpg []byte, n uint64) []byte {
	return slices.Concat(jpg[:2], binary.BigEndian.AppendUint64([]byte("\xff\xfe\x00\x12framedb "), n), jpg[2:])
}

// openDir uses the JPEG files of a directory in name order. Each is read when its frame
// is due, so they need not fit into memory. All its errors are ErrInvalidArgument.
func openDir(dir string) (frameSource, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, invalid("input", "%v", err)
	}
	var paths, sizes []string
	for _, e := range entries {
		if ext := strings.ToLower(filepath.Ext(e.Name())); e.IsDir() || ext != ".jpg" && ext != ".jpeg" {
			continue
		}
		path := filepath.Join(dir, e.Name())
		size, err := sizeOf(path)
		if err != nil {
			return nil, invalid("input", "%s: %v", path, err)
		}
		paths, sizes = append(paths, path), append(sizes, size)
	}
	if len(paths) == 0 {
		return nil, invalid("input", "%s contains no .jpg file", dir)
	}
	return func(n uint64) (picture, error) {
		i := n % uint64(len(paths))
		data, err := os.ReadFile(paths[i])
		if err != nil {
			return nil, err
		}
		if len(data) < 2 || len(data)+20 > wire.MaxFrame {
			return nil, wire.Errorf(wire.CodeTooLarge, "%s has %d bytes: a frame has at most %d", paths[i], len(data), wire.MaxFrame)
		}
		return picture{sizes[i]: stamp(data, n)}, nil
	}, nil
}

func sizeOf(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	header, err := jpeg.DecodeConfig(f)
	return fmt.Sprintf("%dx%d", header.Width, header.Height), err
}
