package framedata

import (
	"bytes"
	"fmt"
	"image"
	"image/jpeg"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

func TestDescribeReturnsDisplayedDimensions(t *testing.T) {
	var out bytes.Buffer
	if err := jpeg.Encode(&out, image.NewGray(image.Rect(0, 0, 4, 3)), nil); err != nil {
		t.Fatal(err)
	}
	plain := out.String()
	turned := plain[:2] + "\xff\xe1\x00\x22Exif\x00\x00MM\x00*\x00\x00\x00\x08\x00\x01\x01\x12\x00\x03\x00\x00\x00\x01\x00\x06\x00\x00\x00\x00\x00\x00" + plain[2:]
	for _, c := range []struct{ name, sizes, format, data, want string }{
		{"EXIF orientation", "4x3", "", turned, "jpeg 3x4"},
		{"a size without dimensions", "main", "", plain, "jpeg 4x3"},
		{"a size with other dimensions", "608x608", "", plain, "jpeg 4x3"},
		{"the writer's name", "4x3", "mjpeg", turned, "mjpeg 3x4"},
		{"a picture beside raw pixels", "4x3,8x6", "rgb24", plain, "jpeg 4x3"},
		{"PNM", "1x1", "", "P5 1 1 255 x", "pnm 1x1"},
		{"text", "data", "", "BMW", " 0x0"},
		{"raw pixels like a GIF", "4x3", "", "GIF89a" + strings.Repeat("x", 30), " 4x3"},
		{"gray pixels like a GIF", "6x6", "gray", "GIF89a" + strings.Repeat("x", 30), "gray 6x6"},
	} {
		var d groupstore.Delivery
		d.Frame, d.Sizes, d.Format = wire.NewFrameKey("cam", 0, 0, 1), strings.Split(c.sizes, ","), c.format
		f := describe(&d, d.Frame.Data(d.Sizes[0]), []byte(c.data))
		if got := fmt.Sprintf("%s %dx%d", f.Format, f.Width, f.Height); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
