package cli

import (
	"bytes"
	"errors"
	"image"
	"image/color/palette"
	"image/gif"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/internal/memory/framewrite"
)

// files writes the given files into a new directory.
func files(t *testing.T, all map[string][]byte) string {
	t.Helper()
	dir := t.TempDir()
	for name, data := range all {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestIngestSortsFilesNaturally(t *testing.T) {
	f := newFakeAPI(t)
	f.AcceptFrames()
	dir := files(t, map[string][]byte{"shot10.png": gray(10, 1), "shot2.png": gray(2, 1), "Shot1.png": gray(1, 1), "shot3.png.part": gray(3, 1)})
	o := clitest.Fixture{API: f}.Run(t, "ingest", "--source", "cam-1", dir)
	frames, _ := f.ReceivedFrames(t)
	if o.Code != 0 || len(frames) != 3 || !strings.Contains(o.Stderr, "shot3.png.part: not a regular file") {
		t.Fatalf("exit %d, %d frames: %s", o.Code, len(frames), o.Stderr)
	}
	for i, size := range []string{"1x1", "2x1", "10x1"} {
		if frames[i].Sizes[0].Name != size {
			t.Errorf("frame %d is %s, want %s", i, frames[i].Sizes[0].Name, size)
		}
	}
}

func TestIngestNamesEachFileThatFails(t *testing.T) {
	f := newFakeAPI(t)
	f.AcceptFrames(clitest.AcceptedLine, `{"error":{"code":"invalid_argument","message":"no such size","field":"sizes"}}`)
	img := gray(5, 5)
	dir := files(t, map[string][]byte{
		"a.png": img, "b.png": img, "c.png": append(img[:40:40], img...), "d.heic": []byte("\x00\x00\x00\x18ftypheic12345678901234567890"), "e.txt": []byte("text"),
	})
	o := clitest.Fixture{API: f}.Run(t, "ingest", "--source", "cam-1", dir)
	for _, want := range []string{"b.png: frame 2 was rejected: no such size", "c.png: picture 1 is broken", "d.heic: HEIC is not supported: convert it", "e.txt: there is no picture", "4 of 5 files failed"} {
		if !strings.Contains(o.Stderr, want) {
			t.Errorf("it does not say %q: %s", want, o.Stderr)
		}
	}
	if frames, _ := f.ReceivedFrames(t); o.Code != command.ExitUsage || len(frames) != 3 {
		t.Errorf("exit %d, %d frames", o.Code, len(frames))
	}
}

func TestIngestFailsOnPipeWithoutFrames(t *testing.T) {
	f := newFakeAPI(t)
	if o := (clitest.Fixture{API: f}).Run(t, "ingest", "--source", "cam-1", "-"); o.Code == 0 || !strings.Contains(o.Stderr, "the input contains no frame") {
		t.Errorf("exit %d: %s", o.Code, o.Stderr)
	}
}

func TestFramePutAcceptsIngestInputs(t *testing.T) {
	dir := files(t, map[string][]byte{"half.png": gray(9, 9)[:40], "two.png": append(gray(2, 2), gray(2, 2)...), "whole.png": gray(7, 5), "x.gif": []byte("GIF89a")})
	for name, want := range map[string]string{"half.png": "the stream ends in the middle of it", "two.png": "it has 2 pictures", "x.gif": "is broken", "whole.png": ""} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}

		p, err := framewrite.PictureOf(data, name, "")
		if want == "" && (err != nil || p.Name != "7x5") || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %s, %v", name, p.Name, err)
		}
	}
}

func animatedGIF(t *testing.T) []byte {
	frame := image.NewPaletted(image.Rect(0, 0, 4, 4), palette.Plan9)
	var b bytes.Buffer
	if err := gif.EncodeAll(&b, &gif.GIF{Image: []*image.Paletted{frame, frame}, Delay: []int{4, 4}}); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestIngestFailsIfItLeavesPicturesOut(t *testing.T) {
	f := newFakeAPI(t)
	f.AcceptFrames()
	dir := files(t, map[string][]byte{"a.gif": animatedGIF(t), ".hidden.png": gray(1, 1), ".DS_Store": []byte("text")})
	other := files(t, map[string][]byte{"b.png": gray(2, 1)})
	if err := errors.Join(os.Symlink(other, dir+"/more"), os.Symlink(other+"/b.png", dir+"/link.png"), os.Mkdir(dir+"/empty", 0o700)); err != nil {
		t.Fatal(err)
	}
	o := clitest.Fixture{API: f}.Run(t, "ingest", "--source", "cam-1", dir)
	for _, want := range []string{"a.gif: this animated GIF is stored as one frame", ".hidden.png: it is hidden", "more: it is a directory", "empty: it has no pictures", "2 of 4 files failed"} {
		if !strings.Contains(o.Stderr, want) {
			t.Errorf("it does not say %q: %s", want, o.Stderr)
		}
	}
	if frames, _ := f.ReceivedFrames(t); o.Code == 0 || len(frames) != 2 {
		t.Errorf("exit %d, %d frames", o.Code, len(frames))
	}
}

// A source without groups refuses a meta.
func TestIngestGivesPicturesNoMetaOutsideARun(t *testing.T) {
	f := newFakeAPI(t)
	f.AcceptFrames()
	o := clitest.Fixture{API: f}.Run(t, "ingest", "--source", "cam-1", "--recursive", files(t, map[string][]byte{"a.png": gray(1, 1)}))
	if frames, _ := f.ReceivedFrames(t); o.Code != 0 || len(frames) != 1 || frames[0].Meta != "" {
		t.Errorf("exit %d, with %+v", o.Code, frames)
	}
}
