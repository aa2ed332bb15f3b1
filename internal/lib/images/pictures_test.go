package images_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/picturetest"
)

func TestPhotoYieldsOnePicture(t *testing.T) {
	t.Parallel()
	jpeg := encode(t, images.JPEG, 40, 30)
	add := func(b []byte, more string) []byte { return append(bytes.Clone(b), more...) }
	video := "\x00\x00\x00\x14ftypisom\x00\x00\x00\x00isom\x00\x00\x00\x10mdat" + "\xff\xd8\xff\xe0abcd"
	xmp := fmt.Appendf(nil, `<Container:Item Item:Mime="image/jpeg" Item:Length="%d"/>`, len(jpeg))
	samsung := "\x00\x00\x01\x0a\x08\x00\x00\x00DualShot" + string(jpeg) + "SEFH....SEFT"
	for name, c := range map[string]struct {
		data  []byte
		alone int // bytes of the picture in a stream
	}{
		"thumbnail":     {picturetest.WithThumbnail(40, 30), 0},
		"gain map":      {picturetest.HDR(40, 30), 0},
		"text behind":   {add(jpeg, "SEFHg\x00\x00\x00\x01\x00\x00\x00SEFT"), len(jpeg)},
		"zeros behind":  {add(jpeg, string(make([]byte, 100))), len(jpeg)},
		"motion photo":  {add(jpeg, video), len(jpeg)},
		"MJPEG video":   {add(jpeg, video[:20]+string(binary.BigEndian.AppendUint32(nil, uint32(8+len(jpeg))))+"mdat"+string(jpeg)), len(jpeg)},
		"short trailer": {slices.Clip(add(jpeg, "FLV\x01")), len(jpeg)},
		"second end":    {add(jpeg, strings.Repeat("\x00", 99)+"\xff\xd9"), len(jpeg)},
		"padded header": {add(jpeg[:2], "\xff\xfe\x00\x03x\x00\x00"+string(jpeg[2:])), 0},
		"depth map":     {slices.Concat(jpeg[:2], []byte{0xff, 0xe1, 0, byte(len(xmp) + 2)}, xmp, jpeg[2:], jpeg), 0},
		"two lenses":    {add(jpeg, samsung), len(jpeg)},
		"index is left": {picturetest.HDR(40, 30)[:len(picturetest.HDR(40, 30))-len(encode(t, images.JPEG, 20, 15))], 0},
	} {
		one, err := images.Only(c.data)
		if err != nil || !bytes.Equal(one.Data, c.data) || one.Size() != "40x30" {
			t.Errorf("%s: a %s of %d bytes instead of %d, %v", name, one.Size(), len(one.Data), len(c.data), err)
		}
		got, err := scan(bytes.NewReader(append(bytes.Clone(c.data), c.data...)), 0)
		if c.alone == 0 {
			c.alone = len(c.data)
		}
		if err != io.EOF || len(got) != 2 || !bytes.Equal(got[0].Data, c.data[:c.alone]) || !bytes.Equal(got[1].Data, c.data[:c.alone]) {
			t.Errorf("%s in a stream: %d pictures, %v", name, len(got), err)
		}
	}
}

func TestSkippedPicturesAreReported(t *testing.T) {
	t.Parallel()
	jpeg := string(encode(t, images.JPEG, 40, 30))
	const part = "\r\n--b\r\nContent-type : image/jpeg\r\n\r\n"
	for name, c := range map[string]struct {
		data       string
		whole, bad int
	}{
		"start is lost":    {jpeg + jpeg[100:] + jpeg, 2, 1},
		"damaged parts":    {part + jpeg + part + jpeg[2:] + part + "junk" + part + jpeg, 2, 2},
		"damaged last one": {part + jpeg + part + "junk\r\n--b--\r\n", 1, 1},
		"open header":      {part + jpeg + part, 1, 0},
		"cut trailer":      {jpeg + "\x00\x00\x01\x0a\x08\x00\x00\x00DualShot" + jpeg + jpeg, 3, 0},
		"cut video":        {jpeg + "\x00\x10\x00\x00ftypisom" + jpeg, 2, 0},
	} {
		all, bad, err := scanAll(images.NewScanner(iotest.OneByteReader(strings.NewReader(c.data)), 0))
		if err != nil || len(all) != c.whole || bad != c.bad {
			t.Errorf("%s in a stream: %d whole, %d reported, %v", name, len(all), bad, err)
		}
		if all, bad := images.Pictures([]byte(c.data)); len(all) != c.whole || len(bad) != c.bad {
			t.Errorf("%s: %d whole, %v", name, len(all), bad)
		}
	}
	if all, bad := images.Pictures([]byte(strings.Repeat("\xff\xd8\xff\xe0\x00\x02", 1000) + jpeg)); len(all) != 1 || len(bad) != 21 {
		t.Errorf("1,000 broken pictures: %d whole, %d errors", len(all), len(bad))
	}
}

// The test is not parallel because it counts the allocations of the process.
func TestLongRecordingIsNotCopied(t *testing.T) {
	data := bytes.Repeat(encode(t, images.JPEG, 8, 8), 200)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	all, _ := images.Pictures(data)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; len(all) != 200 || allocated > 100*uint64(len(data)) {
		t.Errorf("%d pictures; %d bytes allocated for a file of %d", len(all), allocated, len(data))
	}
}

func TestRareFormatsHaveCorrectDimensions(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		data []byte
		size string
		kind images.Format
	}{
		"height comes later": {picturetest.WithRestarts(), "30x20", images.JPEG},
		"GIF":                {picturetest.GIF(31, 17), "31x17", images.GIF},
		"WebP":               {picturetest.WebP(500, 300), "500x300", images.WebP},
		"WebP, lossy":        {[]byte("RIFF\x16\x00\x00\x00WEBPVP8 \x0a\x00\x00\x00\x00\x00\x00\x9d\x01\x2a\x40\x01\xf0\x40"), "320x240", images.WebP},
		"WebP, extended":     {[]byte("RIFF\x16\x00\x00\x00WEBPVP8X\x0a\x00\x00\x00\x10\x00\x00\x00\x3f\x01\x00\xef\x00\x00"), "320x240", images.WebP},
	} {
		got, err := scan(iotest.OneByteReader(bytes.NewReader(c.data)), 0)
		if err != io.EOF || len(got) != 1 || got[0].Size() != c.size || got[0].Format != c.kind || !bytes.Equal(got[0].Data, c.data) {
			t.Errorf("%s: %d pictures, %v", name, len(got), err)
		}
	}
}

// The error for an unsupported format names the format and a remedy.
func TestUnsupportedFormatsAreNamed(t *testing.T) {
	t.Parallel()
	jpeg := string(encode(t, images.JPEG, 9, 9))
	for start, want := range map[string]string{
		"\x00\x00\x00\x18ftypheic": "HEIC is not supported: convert", "\x00\x00\x00\x1cftypavif": "AVIF is not supported: convert",
		"\x00\x00\x00\x18ftypisom": "MP4 or MOV video is not supported: split", "II*\x00": "TIFF", "RIFF....AVI LIST": "AVI video", "PK\x03\x04" + jpeg: "ZIP", "hello": "no picture in it: give JPEG",
	} {
		file := start + strings.Repeat(" ", 100)
		if _, err := images.Only([]byte(file)); wire.CodeOf(err) != wire.CodeMalformed || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", start, err)
		}
		s := images.NewScanner(strings.NewReader(file), 0)
		if _, err := s.Next(); images.Skipped(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q in a stream: %v", start, err)
		}
	}
	s := images.NewScanner(strings.NewReader(jpeg+"\x00\x00\x00\x18ftypheic\x00\x00\x00\x00"+jpeg), 0)
	for i, want := range []bool{true, false, true} {
		if _, err := s.Next(); want != (err == nil) || err != nil && !images.Skipped(err) {
			t.Errorf("picture %d: %v", i+1, err)
		}
	}
	if _, err := images.NewScanner(bytes.NewReader(make([]byte, 8<<20)), 0).Next(); wire.CodeOf(err) != wire.CodeMalformed {
		t.Errorf("a stream without pictures: %v", err)
	}
}

// Pictures are joined, truncated and padded at random. Complete ones must come out
// unchanged and in order, and truncated ones must be reported.
func TestScannerReturnsCompletePicturesInOrder(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for seed := range uint64(60) {
		stream := randomStream(t, rand.New(rand.NewPCG(seed, 1)))
		for name, read := range map[string]func() ([]images.Image, int, error){
			"stream": func() ([]images.Image, int, error) {
				return scanAll(images.NewScanner(bytes.NewReader(stream.data), 0))
			},
			"in pieces": func() ([]images.Image, int, error) {
				return scanAll(images.NewScanner(iotest.HalfReader(bytes.NewReader(stream.data)), 0))
			},
			"memory": func() ([]images.Image, int, error) {
				all, bad := images.Pictures(stream.data)
				return all, len(bad), nil
			},
		} {
			got, bad, err := read()
			if err != nil || bad < stream.reported || len(got) != len(stream.whole) {
				t.Fatalf("seed %d, %s: %d of %d pictures, %d reported (cut %d), %v: %s", seed, name, len(got), len(stream.whole), bad, stream.reported, err, stream.description)
			}
			for i, img := range got {
				if !bytes.HasPrefix(img.Data, stream.whole[i]) || len(stream.whole) > 1 && len(img.Data) != len(stream.whole[i]) {
					t.Fatalf("seed %d, %s: picture %d is another one: %s", seed, name, i, stream.description)
				}
			}
		}
	}
}

// scanAll returns all pictures, and how many were skipped.
func scanAll(s *images.Scanner) (all []images.Image, bad int, err error) {
	for {
		img, err := s.Next()
		switch {
		case err == io.EOF:
			return all, bad, nil
		case images.Skipped(err):
			bad++
		case err != nil:
			return all, bad, err
		default:
			all = append(all, img)
		}
	}
}

// randomly made stream.
type generatedStream struct {
	data        []byte
	whole       [][]byte
	reported    int // the minimum number of errors: adjacent truncated pictures may count as one
	description string
}

func randomStream(t testing.TB, r *rand.Rand) (s generatedStream) {
	add := func(desc string, b []byte) {
		s.data = append(s.data, b...)
		s.description += fmt.Sprintf(" %s(%d)", desc, len(b))
	}
	kinds := []func(w, h int) []byte{
		func(w, h int) []byte { return encode(t, images.JPEG, w, h) },
		func(w, h int) []byte { return picturetest.WithThumbnail(w, h) },
		func(w, h int) []byte { return picturetest.HDR(w, h) },
		func(w, h int) []byte { return encode(t, images.PNG, w, h) },
		func(w, h int) []byte { return picturetest.GIF(w, h) },
		func(w, h int) []byte { return picturetest.WebP(w, h) },
		func(w, h int) []byte { return encode(t, images.PNM, w, h) },
		func(w, h int) []byte { return encode(t, images.BMP, w, h) },
	}
	cutLast := false
	kind := r.IntN(len(kinds))
	for range 1 + r.IntN(8) {
		if r.IntN(3) == 0 { // most streams have one kind
			kind = r.IntN(len(kinds))
		}
		if cutLast && kind > 4 {
			kind = 0
		}
		picture := kinds[kind](2+r.IntN(40), 2+r.IntN(40))
		cut := kind < 4 && kind != 2 && r.IntN(3) == 0
		if cut {
			picture = picture[:40+r.IntN(len(picture)-41)]
		}
		switch r.IntN(6) {
		case 0:
			add("zeros", make([]byte, r.IntN(100_000)))
		case 1:
			add("text", []byte(strings.Repeat("some text ", r.IntN(20))))
		case 2:
			add("part", fmt.Appendf(nil, "\r\n--frame\r\nContent-Type: image/jpeg\r\nContent-Length: %d\r\n\r\n", len(picture)))
		case 3:
			add("part with a wrong length", fmt.Appendf(nil, "--frame\nContent-length : %d\n\n", r.IntN(len(picture))))
		}
		if add(fmt.Sprintf("kind %d", kind), picture); cut {
			s.description += " cut"
			if !cutLast && len(picture) > 300 { // fewer bytes may be anything
				s.reported++
			}
		} else {
			s.whole = append(s.whole, picture)
		}
		cutLast = cut
	}
	return s
}

// FuzzPictures reads anything: what is found lies in it, in order.
func FuzzPictures(f *testing.F) {
	for _, one := range [][]byte{picturetest.HDR(8, 8), picturetest.WithRestarts(), picturetest.GIF(4, 4), picturetest.WebP(4, 4)} {
		f.Add(append(bytes.Clone(one), one...))
		f.Add(one[:len(one)/2])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		all, bad := images.Pictures(b)
		if len(all)+len(bad) == 0 {
			t.Fatal("nothing is told")
		}
		rest := b
		for _, img := range all {
			i := bytes.Index(rest, img.Data)
			if i < 0 || len(img.Data) == 0 || img.Width <= 0 || img.Height <= 0 {
				t.Fatalf("a picture of %s and %d bytes was not there", img.Size(), len(img.Data))
			}
			rest = rest[i+len(img.Data):]
		}
	})
}
