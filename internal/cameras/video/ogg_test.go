package video_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestOggWithPaddingIsWholeOnlyWithEachPage(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	whole := clip(t, "v.ogv", "", "-g 5 -c:v libvpx -deadline realtime")
	padding := make([]byte, 100<<10)
	wantNumbers(t, decodeAll(t, write(t, "v.ogv", slices.Concat(whole, padding)), video.Options{}), 50, 1, "128x72")

	pages := packetStarts(t, whole, "OggS", 0)
	middle, last := len(pages)/2, pages[len(pages)-1]
	changed := bytes.Clone(whole)
	changed[pages[middle]-1]++

	for name, c := range map[string]struct {
		data []byte
		want error
	}{
		"whole":                   {slices.Concat(whole, padding), nil},
		"the last page is zeroed": {slices.Concat(whole[:last], padding[:len(whole)-last]), video.ErrDamaged},
		"pages are removed":       {slices.Concat(whole[:pages[middle]], whole[pages[middle+2]:], padding[:100]), video.ErrDamaged},
		"a byte is wrong":         {slices.Concat(changed, padding), video.ErrDamaged},
	} {
		stored := &content{data: c.data}
		if all, err := stored.decode(t, video.Period{}, video.Options{}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %d frames and %v, want %v", name, len(all), err, c.want)
		}
	}
}

// The file has two videos of 25 frames. Not each ffmpeg can encode Theora.
func TestOggWithChainedTheoraIsWhole(t *testing.T) {
	t.Parallel()
	const path = "testdata/chained.ogv"
	wantNumbers(t, decodeAll(t, path, video.Options{FPS: 100}), 50, 1, "128x72")

	keyframes := decodeAll(t, path, video.Options{Keyframes: true})
	wantNumbers(t, keyframes, 10, 5, "128x72")
	for _, f := range keyframes {
		if shown := videotest.Number(t, "128x72", f.Pictures[0].Data); f.Number != int64(shown) && f.Number != video.NoNumber {
			t.Errorf("got the number %d, want %d or none", f.Number, shown)
		}
	}
}
