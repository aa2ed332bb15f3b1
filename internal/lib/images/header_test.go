package images_test

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/internal/lib/images"
)

// exifWith returns EXIF data whose first directory has a make and an orientation.
func exifWith(order binary.AppendByteOrder, orientation int) []byte {
	b := order.AppendUint16([]byte(map[string]string{"LittleEndian": "II", "BigEndian": "MM"}[order.String()]), 42)
	b = order.AppendUint16(order.AppendUint32(b, 8), 2)
	b = append(order.AppendUint32(order.AppendUint16(order.AppendUint16(b, 0x010f), 2), 4), "cam\x00"...)
	b = order.AppendUint32(order.AppendUint16(order.AppendUint16(b, 0x0112), 3), 1)
	return append(order.AppendUint16(b, uint16(orientation)), 0, 0, 0, 0, 0, 0)
}

// withEXIF returns a picture of a format that can hold EXIF data.
func withEXIF(t testing.TB, f images.Format, w, h int, exif []byte) []byte {
	be, le := binary.BigEndian, binary.LittleEndian
	switch f {
	case images.JPEG:
		data := encode(t, f, w, h)
		return slices.Concat(data[:2], be.AppendUint16([]byte{0xff, 0xe1}, uint16(8+len(exif))), []byte("Exif\x00\x00"), exif, data[2:])
	case images.PNG:
		data, chunk := encode(t, f, w, h), append([]byte("eXIf"), exif...)
		return slices.Concat(data[:33], be.AppendUint32(nil, uint32(len(exif))), be.AppendUint32(chunk, crc32.ChecksumIEEE(chunk)), data[33:])
	}
	body := append([]byte("WEBPVP8X\x0a\x00\x00\x00\x08\x00\x00\x00"), byte(w-1), 0, 0, byte(h-1), 0, 0)
	body = append(le.AppendUint32(append(body, "VP8L\x01\x00\x00\x00\x2f\x00EXIF"...), uint32(len(exif))), exif...)
	return append(le.AppendUint32([]byte("RIFF"), uint32(len(body))), body...)
}

func TestProbeReadsTheOrientation(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		f := rapid.SampledFrom([]images.Format{images.JPEG, images.PNG, images.WebP}).Draw(r, "format")
		order := rapid.SampledFrom([]binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian}).Draw(r, "order")
		w, h, o := rapid.IntRange(1, 40).Draw(r, "w"), rapid.IntRange(1, 40).Draw(r, "h"), rapid.IntRange(0, 9).Draw(r, "orientation")
		got, _ := images.Probe(withEXIF(t, f, w, h, exifWith(order, o)))
		if o == 0 || o == 9 {
			o = 1
		}
		if want := (images.Header{Format: f, Width: w, Height: h, Orientation: o}); got != want {
			r.Fatalf("got %+v, want %+v", got, want)
		}
		if o >= 5 {
			w, h = h, w
		}
		if x, y := got.Upright(); x != w || y != h {
			r.Fatalf("upright it is %dx%d, want %dx%d", x, y, w, h)
		}
	})
}

// FuzzProbe checks that Probe agrees with the scanner on every whole picture.
func FuzzProbe(f *testing.F) {
	for _, format := range formats {
		f.Add(encode(f, format, 5, 3))
	}
	for _, format := range []images.Format{images.JPEG, images.PNG, images.WebP} {
		f.Add(withEXIF(f, format, 5, 3, exifWith(binary.BigEndian, 6)))
	}
	f.Add([]byte("BMW is not a bitmap, though it begins like one"))
	f.Fuzz(func(t *testing.T, data []byte) {
		for n := range min(len(data), 200) {
			images.Probe(data[:n])
		}
		h, isPicture := images.Probe(data)
		if h.Width < 0 || h.Height < 0 || isPicture && (h.Orientation < 1 || h.Orientation > 8) {
			t.Fatalf("got %+v", h)
		}
		if img, err := images.Only(data); err == nil && isPicture && h.Width > 0 && len(img.Data) == len(data) && (h.Format != img.Format || h.Size() != img.Size()) {
			t.Fatalf("Probe gives %+v, Only %s %s", h, img.Format, img.Size())
		}
	})
}
