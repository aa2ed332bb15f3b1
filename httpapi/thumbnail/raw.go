package thumbnail

import (
	"cmp"
	"errors"
	"fmt"
	"image/color"
	"strings"

	"github.com/framedb/framedb/internal/lib/images"
)

// layout is a format of raw pixels without padding.
type layout interface {
	length(width, height int) int
	rows(data []byte, width, height int) rowReader
}

// layoutOf returns the layout with one of ffmpeg's names, or nil. The Python package knows
// the same ones.
func layoutOf(format string) layout {
	switch format {
	case "bgr24", "rgb24", "bgra", "rgba", "argb", "abgr", "bgr0", "rgb0", "0rgb", "0bgr":
		return packed{order: strings.TrimSuffix(format, "24"), maximum: 255}
	case "bgr48le", "rgb48le":
		return packed{order: format[:3], maximum: 1<<16 - 1}
	case "gray":
		return packed{order: "y", maximum: 255}
	case "gray10le":
		return packed{order: "y", maximum: 1<<10 - 1}
	case "gray12le":
		return packed{order: "y", maximum: 1<<12 - 1}
	case "gray16le", "gray16be":
		return packed{order: "y", maximum: 1<<16 - 1, bigEndian: format == "gray16be"}
	case "nv12", "nv21", "yuv420p", "yuvj420p":
		return yuv{format, 2, 2}
	case "yuyv422", "uyvy422", "yuv422p", "yuvj422p":
		return yuv{format, 2, 1}
	case "yuv444p", "yuvj444p":
		return yuv{format, 1, 1}
	}
	return nil
}

// openRaw prepares raw pixels. Without a format, they are bgr24 if their length fits.
func openRaw(f Frame) (picture, error) {
	h := images.Header{Orientation: 1}
	fmt.Sscanf(f.Size, "%7dx%7d", &h.Width, &h.Height) // the comparison below covers its error
	named := h.Size() == f.Size && h.Width > 0 && h.Height > 0
	l := layoutOf(cmp.Or(f.Format, "bgr24"))
	switch {
	case l != nil && named && l.length(h.Width, h.Height) == len(f.Data):
		return rawPicture(h, l, f.Data), nil
	case f.Format == "":
		return picture{}, errors.New("its data is not JPEG, PNG, WebP, GIF, PNM, BMP or raw pixels")
	case l == nil:
		return picture{}, fmt.Errorf("its format is %s", f.Format)
	case !named:
		return picture{}, fmt.Errorf("raw pixels (%s) need a size that is named <W>x<H>", f.Format)
	}
	return picture{}, fmt.Errorf("it has %d bytes, but %s in %s without padding are %d", len(f.Data), f.Size, f.Format, l.length(h.Width, h.Height))
}

func rawPicture(h images.Header, l layout, data []byte) picture {
	return picture{Header: h, decode: func() (rowReader, error) { return l.rows(data, h.Width, h.Height), nil }}
}

// packed is a layout with the samples of each pixel side by side.
type packed struct {
	order     string // a letter for each sample; "y" is gray
	maximum   int    // of a sample; above 255 it has two bytes
	bigEndian bool
}

func (p packed) sampleBytes() int { return 1 + min(1, p.maximum>>8) }

func (p packed) length(width, height int) int { return width * height * len(p.order) * p.sampleBytes() }

func (p packed) rows(data []byte, width, _ int) rowReader {
	step, scaled := p.length(1, 1), make([]byte, 1<<(8*p.sampleBytes()))
	for v := range scaled {
		scaled[v] = byte(min(255, v*255/p.maximum))
	}
	low, high := 0, 1
	if p.bigEndian {
		low, high = 1, 0
	}
	return func(y int, rgba []byte) {
		for channel, letter := range "rgb" {
			row := data[y*width*step+max(0, strings.IndexRune(p.order, letter))*p.sampleBytes():]
			for x := range width {
				v := int(row[x*step])
				if p.maximum > 255 {
					v = int(row[x*step+low]) | int(row[x*step+high])<<8
				}
				rgba[4*x+channel] = scaled[v]
			}
		}
	}
}

// yuv is a layout in which a block of across x down pixels shares one color.
type yuv struct {
	format       string
	across, down int
}

func (f yuv) isPacked() bool { return f.format == "yuyv422" || f.format == "uyvy422" }

func (f yuv) blocks(width, height int) (columns, all int) {
	columns = (width + f.across - 1) / f.across
	return columns, columns * ((height + f.down - 1) / f.down)
}

func (f yuv) length(width, height int) int {
	_, blocks := f.blocks(width, height)
	if f.isPacked() {
		return 4 * blocks
	}
	return width*height + 2*blocks
}

// plane locates the samples of one component.
type plane struct{ start, step, stride int }

func (f yuv) planes(width, height int) (y, u, v plane) {
	columns, blocks := f.blocks(width, height)
	y, colors := plane{0, 1, width}, width*height
	switch {
	case f.isPacked():
		planeOf := func(letter string, step int) plane { return plane{strings.Index(f.format, letter), step, 4 * columns} }
		return planeOf("y", 2), planeOf("u", 4), planeOf("v", 4)
	case f.format == "nv12":
		return y, plane{colors, 2, 2 * columns}, plane{colors + 1, 2, 2 * columns}
	case f.format == "nv21":
		return y, plane{colors + 1, 2, 2 * columns}, plane{colors, 2, 2 * columns}
	}
	return y, plane{colors, 1, columns}, plane{colors + blocks, 1, columns}
}

func (f yuv) rows(data []byte, width, height int) rowReader {
	toRGB := videoToRGB
	if strings.HasPrefix(f.format, "yuvj") {
		toRGB = color.YCbCrToRGB
	}
	y, u, v := f.planes(width, height)
	return func(row int, rgba []byte) {
		ys, us, vs := data[y.start+row*y.stride:], data[u.start+row/f.down*u.stride:], data[v.start+row/f.down*v.stride:]
		for x := range width {
			block := x >> (f.across - 1)
			rgba[4*x], rgba[4*x+1], rgba[4*x+2] = toRGB(ys[x*y.step], us[block*u.step], vs[block*v.step])
		}
	}
}

// videoToRGB converts a color of BT.601 in which black is 16 and white is 235.
func videoToRGB(y, u, v uint8) (r, g, b uint8) {
	scale := func(sample uint8, zero, span, newZero int) uint8 {
		return uint8(min(255, max(0, (int(sample)-zero)*255/span+newZero)))
	}
	return color.YCbCrToRGB(scale(y, 16, 219, 0), scale(u, 128, 224, 128), scale(v, 128, 224, 128))
}
