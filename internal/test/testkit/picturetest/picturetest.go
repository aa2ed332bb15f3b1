// Package picturetest makes pictures as cameras, phones and recorders write them.
package picturetest

import (
	"bytes"
	"encoding/binary"
	"image"
	"image/color"
	"image/color/palette"
	"image/draw"
	"image/gif"
	"image/jpeg"
	"math/rand/v2"
)

// Noise returns an image whose JPEG encoding has many 0xff bytes.
func Noise(w, h int) image.Image {
	img := image.NewRGBA(image.Rect(0, 0, w, h))
	r := rand.New(rand.NewPCG(1, uint64(w)))
	for y := range h {
		for x := range w {
			img.Set(x, y, color.RGBA{uint8(r.Uint32()), uint8(r.Uint32()), uint8(r.Uint32()), 255})
		}
	}
	return img
}

func must(err error) {
	if err != nil {
		panic(err) // writes to memory cannot fail
	}
}

// JPEG returns a plain JPEG.
func JPEG(w, h int) []byte {
	var b bytes.Buffer
	must(jpeg.Encode(&b, Noise(w, h), &jpeg.Options{Quality: 95}))
	return b.Bytes()
}

// segment is a JPEG segment.
func segment(marker byte, data string) string {
	return string([]byte{0xff, marker, byte((len(data) + 2) >> 8), byte(len(data) + 2)}) + data
}

// behindSOI inserts segments after the first marker of a JPEG.
func behindSOI(jpeg []byte, segments string) []byte {
	return append([]byte("\xff\xd8"+segments), jpeg[2:]...)
}

// WithThumbnail returns a JPEG with an Exif thumbnail, as cameras write it.
func WithThumbnail(w, h int) []byte {
	return behindSOI(JPEG(w, h), segment(0xe1, "Exif\x00\x00"+string(JPEG(8, 6))))
}

// HDR returns a phone's photo: the main picture followed by a half-size gain map.
func HDR(w, h int) []byte {
	main, gain := JPEG(w, h), JPEG(w/2, h/2)
	entry := func(size, offset int) string {
		return string(binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32([]byte{0, 0, 0, 0}, uint32(size)), uint32(offset))) + "\x00\x00\x00\x00"
	}
	index := func(offset int) string {
		return segment(0xe2, "MPF\x00II*\x00\x08\x00\x00\x00\x01\x00\x02\xb0\x07\x00\x20\x00\x00\x00\x1a\x00\x00\x00\x00\x00\x00\x00"+entry(len(main), 0)+entry(len(gain), offset))
	}
	whole := behindSOI(main, index(0))
	return append(behindSOI(main, index(len(whole)-10)), gain...) // offsets count from behind SOI, marker, length and "MPF\0"
}

// WithRestarts returns a 30x20 JPEG with fill bytes before its restart markers. The
// picture's height is in a DNL segment.
func WithRestarts() []byte {
	b := JPEG(30, 20)
	sof := bytes.Index(b, []byte{0xff, 0xc0})
	copy(b[sof+5:], []byte{0, 0})
	b = append(b[:len(b)-2], "\xff\xff\xd0abc\xff\xff\xff\xd1\xff\x00d"...)
	return append(b, segment(0xdc, "\x00\x14")+"\xff\xd9"...)
}

// GIF returns an animated GIF.
func GIF(w, h int) []byte {
	img := image.NewPaletted(image.Rect(0, 0, w, h), palette.WebSafe)
	draw.Draw(img, img.Rect, Noise(w, h), image.Point{}, draw.Src)
	var b bytes.Buffer
	must(gif.EncodeAll(&b, &gif.GIF{Image: []*image.Paletted{img, img}, Delay: []int{1, 1}}))
	return b.Bytes()
}

// WebP returns a lossless WebP with meaningless pixel data.
func WebP(w, h int) []byte {
	data := binary.LittleEndian.AppendUint32([]byte{0x2f}, uint32(w-1)|uint32(h-1)<<14)
	data = append(data, bytes.Repeat([]byte{0xff, 0xd8, 3}, 99)...)
	data = append(data, make([]byte, len(data)&1)...)
	b := append([]byte("WEBPVP8L"), binary.LittleEndian.AppendUint32(nil, uint32(len(data)))...)
	b = append(b, data...)
	return append(append([]byte("RIFF"), binary.LittleEndian.AppendUint32(nil, uint32(len(b)))...), b...)
}
