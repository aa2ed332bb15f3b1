package thumbnail

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"image"
	"image/color"
	"image/gif"
	"image/jpeg"
	"image/png"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/image/bmp"
	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
)

// The colors of every format are checked in client/python/tests/test_pictures.py, against
// other decoders.

func sample(t testing.TB, name string) []byte {
	data, err := os.ReadFile(filepath.Join("../../internal/lib/images/testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// blank returns a black picture in each format that Go writes.
func blank(t testing.TB, width, height int) (jpg, pngData, gifData, bitmap []byte) {
	img := image.NewRGBA(image.Rect(0, 0, width, height))
	var out [4]bytes.Buffer
	for _, err := range []error{jpeg.Encode(&out[0], img, nil), png.Encode(&out[1], img), gif.Encode(&out[2], img, nil), bmp.Encode(&out[3], img)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return out[0].Bytes(), out[1].Bytes(), out[2].Bytes(), out[3].Bytes()
}

func TestMakeDecodesCameraFormats(t *testing.T) {
	_, tall, _, _ := blank(t, 20, 7680)
	for name, c := range map[string]struct {
		data        []byte
		width, w, h int
	}{
		"orientation":               {sample(t, "exif6.jpg"), 120, 120, 160},
		"orientation, not scaled":   {sample(t, "exif6.jpg"), 1000, 480, 640},
		"no Huffman tables":         {sample(t, "webcam_no_dht.jpg"), 160, 160, 120},
		"no tables, and not scaled": {sample(t, "webcam_no_dht.jpg"), 1000, 640, 480},
		"gain map":                  {sample(t, "ultrahdr.jpg"), 160, 160, 120},
		"WebP":                      {sample(t, "w.webp"), 160, 160, 120},
		"tall":                      {tall, 160, 10, maxHeight},
	} {
		data, _, err := NewScaler().Make(t.Context(), Frame{Data: c.data}, c.width)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if img, err := jpeg.Decode(bytes.NewReader(data)); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := img.Bounds().Max; got != image.Pt(c.w, c.h) {
			t.Errorf("%s: the thumbnail has %v, want %dx%d", name, got, c.w, c.h)
		}
	}
}

// patched returns a copy of data with other bytes at an offset.
func patched(data []byte, at int, patch ...byte) []byte {
	return slices.Concat(data[:at], patch, data[at+len(patch):])
}

func TestMakeBoundsTheDecodersMemory(t *testing.T) {
	jpg, pngData, gifData, bitmap := blank(t, 8, 8)
	be, le := binary.BigEndian, binary.LittleEndian
	frame, scan := bytes.Index(jpg, []byte{0xff, sof0}), bytes.Index(jpg, []byte{0xff, sos})
	progressive := patched(patched(jpg, frame+1, sof2), scan+12, 0) // its scan has the first coefficient
	hugeJPEG := func(data []byte, side uint16) []byte {
		return patched(data, frame+5, be.AppendUint16(be.AppendUint16(nil, side), side)...)
	}
	hugePNG := func(width, height uint32, depth, interlace byte) []byte {
		header := append(be.AppendUint32(be.AppendUint32([]byte("IHDR"), width), height), depth, 6, 0, 0, interlace)
		return patched(pngData, 12, be.AppendUint32(header, crc32.ChecksumIEEE(header))...)
	}
	webp := func(kind, body string) []byte { // its canvas has 1000x1 pixels
		return []byte("RIFF\x40\x00\x00\x00WEBPVP8X\x0a\x00\x00\x00\x00\x00\x00\x00\xe7\x03\x00\x00\x00\x00" + kind + string(le.AppendUint32(nil, uint32(len(body)))) + body)
	}
	for name, data := range map[string][]byte{
		"JPEG":             hugeJPEG(jpg, 65535),
		"progressive JPEG": hugeJPEG(progressive, 6000),
		"RGB JPEG":         patched(hugeJPEG(jpg, 6000), frame+10, 'R'),
		"many scans":       slices.Concat(hugeJPEG(progressive, 1000)[:scan], bytes.Repeat(progressive[scan:len(jpg)-2], 1000)),
		"deep PNG":         hugePNG(5000, 5000, 16, 0),
		"interlaced PNG":   hugePNG(5000, 5000, 8, 1),
		"one row of PNG":   hugePNG(30_000_000, 1, 8, 0),
		"largest PNG":      hugePNG(1<<32-1, 1<<32-1, 16, 1),
		"GIF":              patched(gifData, 6, 0xff, 0xff, 0xff, 0xff),
		"BMP":              patched(bitmap, 18, le.AppendUint32(le.AppendUint32(nil, 60000), 60000)...),
		"PNM":              []byte("P6 1000000 1000000 65535 x"),
		"lossless WebP":    webp("VP8L", "\x2f\xff\xff\xff\x0f"),
		"lossy WebP":       webp("VP8 ", "\x10\x00\x00\x9d\x01\x2a\xff\x3f\xff\x3f"),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _, err := NewScaler().Make(t.Context(), Frame{Data: data}, 320)
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; wire.CodeOf(err) != wire.CodeConflict || took > 1<<20 {
			t.Errorf("%s: took %d bytes and returned %v", name, took, err)
		}
	}
}

func TestMakeExplainsInvalidRawPixels(t *testing.T) {
	for want, f := range map[string]Frame{
		"without padding are 6": {make([]byte, 12), "2x2", "nv12"},
		"named <W>x<H>":         {make([]byte, 12), "main", "rgb24"},
		"its format is gbrp":    {make([]byte, 12), "2x2", "gbrp"},
		"is not JPEG":           {make([]byte, 13), "2x2", ""},
	} {
		if _, _, err := NewScaler().Make(t.Context(), f, 16); wire.CodeOf(err) != wire.CodeConflict || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// Every pixel of the thumbnail is set, whatever the dimensions and the orientation.
func TestShrinkCoversTheThumbnail(t *testing.T) {
	want := color.RGBA{200, 100, 50, 255}
	rapid.Check(t, func(t *rapid.T) {
		side := rapid.IntRange(1, 70)
		h := images.Header{Width: side.Draw(t, "w"), Height: side.Draw(t, "h"), Orientation: rapid.IntRange(1, 8).Draw(t, "orientation")}
		width := side.Draw(t, "width")
		out := shrink(h, rowsOf(image.NewUniform(want)), width)
		if shown, _ := h.Upright(); out.Rect.Dx() != min(width, shown) {
			t.Fatalf("the thumbnail has %v", out.Rect)
		}
		if !bytes.Equal(out.Pix, bytes.Repeat([]byte{want.R, want.G, want.B, want.A}, len(out.Pix)/4)) {
			t.Fatalf("its pixels are %v", out.Pix)
		}
	})
}

// FuzzMake checks that any frame gives a picture or a refusal.
func FuzzMake(f *testing.F) {
	jpg, pngData, gifData, bitmap := blank(f, 20, 9)
	for _, data := range [][]byte{jpg, pngData, gifData, bitmap, sample(f, "w.webp")[:2000], []byte("P5 17 1 300 " + strings.Repeat("x", 34))} {
		for n := len(data); n > 0; n = n * 2 / 3 {
			f.Add(data[:n], "20x9", "")
		}
	}
	for _, format := range []string{"nv12", "yuyv422", "yuv444p", "gray16be", "0bgr", "rgb48le"} {
		f.Add(make([]byte, layoutOf(format).length(17, 3)), "17x3", format)
	}
	f.Fuzz(func(t *testing.T, data []byte, size, format string) {
		out, kind, err := NewScaler().Make(t.Context(), Frame{data, size, format}, 16)
		if err != nil && wire.CodeOf(err) != wire.CodeConflict || err == nil && (len(out) == 0 || !strings.HasPrefix(kind, "image/")) {
			t.Fatalf("got %d bytes of %q, %v", len(out), kind, err)
		}
	})
}
