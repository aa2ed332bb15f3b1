package framedata

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// Dimensions parses a size of the form "<W>x<H>". It returns zeros for any other name.
func Dimensions(size string) (width, height int) {
	w, h, _ := strings.Cut(size, "x")
	width, err1 := strconv.Atoi(w)
	height, err2 := strconv.Atoi(h)
	if err1 != nil || err2 != nil || width < 0 || height < 0 || width > 1<<20 || height > 1<<20 {
		return 0, 0
	}
	return width, height
}

// identify returns the format of one size of a frame, and its dimensions as it is shown.
// They come from the picture's header, or else from the writer and the size's name.
func identify(g *groupstore.Delivery, key string, data []byte) (format string, width, height int) {
	_, size, _ := wire.ParseDataKey(key)
	width, height = Dimensions(size)
	h, isPicture := images.Probe(data)
	if !isPicture {
		return g.Format, width, height
	}
	detected := string(h.Format)
	if h.Format == images.JPEG {
		detected = "jpeg"
	}
	format = cmp.Or(g.Format, detected)
	switch agrees := h.Width > 0 && h.Width == width && h.Height == height; {
	case agrees && len(g.Sizes) > 1: // the writer's format is that of another size
		format = detected
	case !agrees && (format != detected || len(data) == 3*width*height): // raw pixels that begin like a picture
		return g.Format, width, height
	}
	if h.Width > 0 {
		width, height = h.Upright()
	}
	return format, width, height
}
