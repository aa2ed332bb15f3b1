package thumbnail

import (
	"image"

	"github.com/framedb/framedb/internal/lib/images"
)

// shrink turns a picture upright and scales it down with a box filter, to at most width and
// maxHeight. It keeps one row of the source at a time.
func shrink(h images.Header, pixels rowReader, width int) *image.RGBA {
	width, height := fit(h, width)
	out := image.NewRGBA(image.Rect(0, 0, width, height))
	if h.Orientation >= 5 { // the code below works on the pixels as they are stored
		width, height = height, width
	}
	row, sums := make([]byte, 4*h.Width), make([][3]uint64, width)
	for y := range height {
		top, bottom := y*h.Height/height, (y+1)*h.Height/height
		clear(sums)
		for from := top; from < bottom; from++ {
			pixels(from, row)
			addRow(sums, row)
		}
		for x, sum := range sums {
			n := uint64((bottom - top) * ((x+1)*h.Width/width - x*h.Width/width))
			at := out.PixOffset(orient(x, y, out.Rect.Max, h.Orientation))
			copy(out.Pix[at:], []byte{byte(sum[0] / n), byte(sum[1] / n), byte(sum[2] / n), 255})
		}
	}
	return out
}

// fit returns the size of the upright thumbnail.
func fit(h images.Header, maxWidth int) (width, height int) {
	shownWidth, shownHeight := h.Upright()
	width = max(1, min(maxWidth, shownWidth, shownWidth*maxHeight/shownHeight))
	return width, min(max(1, shownHeight*width/shownWidth), maxHeight)
}

// addRow splits a row into as many equal parts as there are sums, and adds the colors of each.
func addRow(sums [][3]uint64, rgba []byte) {
	pixels, at := len(rgba)/4, 0
	for x := range sums {
		var r, g, b uint64
		for end := 4 * ((x + 1) * pixels / len(sums)); at < end; at += 4 {
			r, g, b = r+uint64(rgba[at]), g+uint64(rgba[at+1]), b+uint64(rgba[at+2])
		}
		sums[x] = [3]uint64{sums[x][0] + r, sums[x][1] + g, sums[x][2] + b}
	}
}

// orient returns where an EXIF orientation puts a stored pixel, in a picture of the shown size.
func orient(x, y int, shown image.Point, orientation int) (int, int) {
	if orientation >= 5 {
		x, y = y, x
	}
	switch orientation {
	case 2, 6:
		return shown.X - 1 - x, y
	case 3, 7:
		return shown.X - 1 - x, shown.Y - 1 - y
	case 4, 8:
		return x, shown.Y - 1 - y
	}
	return x, y
}
