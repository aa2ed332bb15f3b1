package httpapi_test

import (
	"encoding/binary"
	"fmt"
	"image/jpeg"
	"os"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func clipOf(t *testing.T, spec videotest.Spec) string {
	data, err := os.ReadFile(videotest.File(t, spec))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestThumbnailGoesByTheContent(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a, _ := withRedis(t, 1)
	photo := string(solidJPEG(t, 640, 320))
	clip := clipOf(t, videotest.Spec{Name: "clip.mp4", Frames: 20, FPS: 10, Width: 320, Height: 160})
	wide := clipOf(t, videotest.Spec{Name: "wide.mp4", Frames: 1, Width: 4112, Height: 2320})
	huge := string(binary.BigEndian.AppendUint64([]byte("\x89PNG\r\n\x1a\n\x00\x00\x00\x0dIHDR"), 60000<<32|60000)) + "\x08\x02\x00\x00\x00....\x00\x00\x00\x00IDAT...."

	for name, c := range map[string]struct{ data, query, original, refusal string }{
		"picture":      {data: photo, original: "picture 640x320"},
		"video":        {data: clip, original: "video 320x160"},
		"later-frame":  {data: clip, query: "&position_ms=1500", original: "video 320x160"},
		"beyond-end":   {data: clip, query: "&position_ms=9000", refusal: "ends before that position"},
		"broken-video": {data: clip[:200], refusal: "the video is broken"},
		"cut-off":      {data: photo[:1000], refusal: "the picture is broken"},
		"huge":         {data: huge, refusal: "60000x60000 is too large"},
		"above-4K":     {data: wide, refusal: "larger than 4K"},
		"many-bytes":   {data: photo + strings.Repeat(" ", 64<<20), refusal: "larger than 64 MiB"},
		"playlist":     {data: "#EXTM3U\n#EXTINF:2,\nvideo\n#EXT-X-ENDLIST\n", refusal: "not a picture or a video"},
		"svg":          {data: `<svg xmlns="http://www.w3.org/2000/svg"/>`, refusal: "format is not supported"},
		"empty":        {refusal: "not a picture or a video"},
	} {
		a.do("PUT", "/v1/framedbs/real/objects/"+name, c.data, "Content-Type", "text/html").want(t, 201)
		r := a.get("/v1/framedbs/real/thumbnail?width=64&key=" + name + c.query)
		if c.refusal != "" {
			if f := r.failure(t); f.Code != wire.CodeConflict || !strings.Contains(f.Message, c.refusal) {
				t.Errorf("%s: got %+v, want a conflict with %q", name, f, c.refusal)
			}
			continue
		}

		small, _ := jpeg.DecodeConfig(strings.NewReader(r.want(t, 200).body))
		got := fmt.Sprintf("%s %s as %s %dx%d", r.header.Get("X-Framedb-Original-Kind"), r.header.Get("X-Framedb-Original-Size"),
			r.header.Get("Content-Type"), small.Width, small.Height)
		if want := c.original + " as image/jpeg 64x32"; got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}

	r := a.get("/v1/framedbs/real/thumbnail?key=video&position_ms=1499").want(t, 200)
	if got := videotest.Number(t, "320x160", []byte(r.body)); got != 15 {
		t.Errorf("got frame %d at 1.5 s, want 15", got)
	}

	a.get("/v1/framedbs/real/thumbnail").refused(t, wire.CodeInvalidArgument, "key")
	a.get("/v1/framedbs/real/thumbnail?key=picture&width=1").refused(t, wire.CodeInvalidArgument, "width")

	// The instance is asked before a turn is taken, so one that hangs keeps none.
	defer a.server.TakeThumbnailTurns()()
	a.get("/v1/framedbs/real/thumbnail?key=none").refused(t, wire.CodeNotFound, "key")
}

func TestThumbnailOfAVideoNeedsFFmpeg(t *testing.T) {
	t.Parallel()
	a, _ := withRedis(t, 1, func(cfg *httpapi.Config) { cfg.FFmpeg = t.TempDir() + "/ffmpeg" })
	a.do("PUT", "/v1/framedbs/real/objects/clip", "\x00\x00\x00\x18ftypisom").want(t, 201)

	if f := a.get("/v1/framedbs/real/thumbnail?key=clip").failure(t); f.Code != wire.CodeConflict || !strings.Contains(f.Message, "no ffmpeg") {
		t.Errorf("got %+v, want a conflict that names ffmpeg", f)
	}
}
