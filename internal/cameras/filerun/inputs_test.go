package filerun

import (
	"bytes"
	"errors"
	"image"
	"image/color/palette"
	"image/gif"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func animatedGIF(t *testing.T) []byte {
	frame := image.NewPaletted(image.Rect(0, 0, 4, 4), palette.Plan9)
	var b bytes.Buffer
	if err := gif.EncodeAll(&b, &gif.GIF{Image: []*image.Paletted{frame, frame}, Delay: []int{4, 4}}); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestIngestSkipsCompanionsOfVideos(t *testing.T) {
	mp4 := []byte("\x00\x00\x00\x18ftypisom\x00\x00\x02\x00isomiso2avc1mp41")
	dir := files(t, map[string][]byte{
		"GX010001.MP4": mp4, "GL010001.LRV": mp4, "GX010001.THM": gray(1, 1), "GX010001.en.srt": []byte("1\n"),
		"GX010001.png": gray(1, 1), "alone.LRV": mp4, "beside.gif": animatedGIF(t),
	})
	var notes transcript
	s := &session{reporter: &notes}
	all, err := s.listInputs(t.Context(), []string{dir}, &Options{Format: FormatAuto})
	var got []string
	for _, in := range all {
		name := filepath.Base(in.path)
		if in.isVideo() {
			name += " video"
		}
		got = append(got, name)
	}
	slices.Sort(got)
	if want := []string{"GX010001.MP4 video", "GX010001.png", "alone.LRV video", "beside.gif video"}; err != nil || !slices.Equal(got, want) || strings.Count(notes.String(), "belongs to the video GX010001.MP4") != 3 {
		t.Errorf("%q, %v: %s", got, err, &notes)
	}
}

func TestVideoBeginsWhereTheFormerEnded(t *testing.T) {
	const none, now = 0, 5000
	for name, c := range map[string]struct {
		hasStart      bool
		created, want []int64 // each video lasts 10 s
	}{
		"without creation times": {false, []int64{none, none, none}, []int64{now, now + 10, now + 20}},
		"with the same":          {false, []int64{100, 100, none}, []int64{100, 110, 120}},
		"with a later one":       {false, []int64{100, 200, 205}, []int64{100, 200, 210}},
		"with --start":           {true, []int64{9000, 9000, 9100}, []int64{now, now + 10, now + 100}},
	} {
		times := videoTimes{End: time.Unix(now, 0)}
		for i, seconds := range c.created {
			var created time.Time
			if seconds != none {
				created = time.Unix(seconds, 0)
			}
			start := times.begin(created, c.hasStart)
			if times.End = start.Add(10 * time.Second); start.Unix() != c.want[i] {
				t.Errorf("%s: video %d begins at %d", name, i, start.Unix())
			}
		}
	}
}

func TestInputsAreNamedByTheirPathsBelowTheArgument(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"x/mon/a.png", "x/mon/b.png", "x/tue/a.png", "y/mon/a.png", "y/10/c.png", "y/2/c.png", "y/.git/d.png"} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700), os.WriteFile(filepath.Join(root, name), gray(1, 1), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("..", root+"/y/2/loop"); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"y":                         "2/c.png 10/c.png mon/a.png",
		"x/mon x/tue y/10":          "mon/a.png mon/b.png tue/a.png c.png",
		"x/mon/a.png y/mon/a.png":   "x/mon/a.png y/mon/a.png",
		"x/tue/a.png x/tue/a.png":   "a.png a.png",
		"x/tue y/mon x/mon/../mon/": "tue/a.png y/mon/a.png x/mon/a.png x/mon/b.png",
	} {
		s := &session{reporter: new(transcript)}
		all, err := s.listInputs(t.Context(), strings.Fields(root+"/"+strings.ReplaceAll(args, " ", " "+root+"/")), &Options{Format: FormatAuto, Recursive: true})
		var got []string
		for _, in := range all {
			got = append(got, in.name)
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s gives %v (%v), want %s", args, got, err, want)
		}
	}
}
