package agent

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/videotest"
	"github.com/framedb/framedb/raftstore/state"
)

// fetchFrame returns the content type and the body of a response.
func (p *proc) fetchFrame(path, accept string) (string, []byte) {
	p.t.Helper()
	req, _ := http.NewRequestWithContext(p.t.Context(), http.MethodGet, "http://"+p.addr+path, nil)
	req.Header.Set("Accept", accept)
	res, err := p.http().Do(req)
	if err != nil {
		p.t.Fatal(err)
	}
	defer res.Body.Close()

	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		p.t.Fatalf("%s: got %.200s, %v; want a frame", path, body, err)
	}
	return res.Header.Get("Content-Type"), body
}

// readmeCommand returns the arguments of the README's first command that begins with prefix.
func readmeCommand(t *testing.T, prefix string) string {
	text, err := os.ReadFile("../README.md")
	_, rest, found := strings.Cut(string(text), "    framedb "+prefix)
	if !found {
		t.Fatalf("the README lacks %q: %v", prefix, err)
	}
	return prefix + rest[:strings.IndexAny(rest, ">#\n")]
}

func TestCameraOfReadmeGivesRawFramesAndPictures(t *testing.T) {
	t.Parallel()
	const size, rawBytes = "128x72", 128 * 72 * 3
	server := videotest.NewCamera(t, videotest.Spec{Frames: 250}, "")
	p := newProc(t)
	p.startReady()

	add := strings.Replace(readmeCommand(t, "camera add"), "rtsp://192.0.2.7/main", server.URL(), 1)
	p.framedb(add+" --wait 2m", 0, "created the cluster cameras", "camera-001 is streaming "+size, "raw pixels (bgr24) in shared memory")
	p.framedb("camera list", 0, "bgr24, local")

	consumer, err := p.client().Consume(t.Context(), client.Consume{Sources: []string{"camera-001"}})
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()

	var held *client.Frame
	eventually(t, func() error {
		taken, err := consumer.Take(t.Context(), 1)
		if err != nil || len(taken[0].Data) != rawBytes {
			return fmt.Errorf("got no raw frame: %v", err)
		}
		held = taken[0]
		return nil
	})

	byKey := "/v1/frames/camera-001/" + url.PathEscape(held.Key) + "?"
	for _, c := range []struct {
		query, accept string
		jpeg          bool
	}{
		{"format=jpeg", "*/*", true},
		{"", "image/avif,image/*,*/*;q=0.8", true},
		{"", "*/*", false},
		{"", "image/jpeg;q=0", false},
		{"", "text/html, image/gif, image/jpeg, */*; q=0.2", false},
	} {
		for _, path := range []string{byKey, "/v1/consume?source=camera-001&count=1&"} {
			kind, body := p.fetchFrame(path+c.query, c.accept)
			if (kind == "image/jpeg") != c.jpeg || (len(body) != rawBytes) != c.jpeg {
				t.Errorf("%s: got %d bytes of %s, want %+v", path, len(body), kind, c)
			}
			if got, want := videotest.Number(t, size, body), videotest.Number(t, size, held.Data); path == byKey && got != want {
				t.Errorf("got picture %d, want %d", got, want)
			}
		}
	}

	const still = "/v1/frames/stills/stills%3F0%3F0__1"
	_, stored := p.fetchFrame(byKey+"format=jpeg", "*/*")
	p.framedb("source map stills", 0)
	p.call(http.MethodPut, still+"/"+size, string(stored))
	if _, got := p.fetchFrame(still+"__"+size+"?format=jpeg", "*/*"); string(got) != string(stored) {
		t.Errorf("got %d other bytes, want the stored JPEG", len(got))
	}

	p.framedb(readmeCommand(t, "consume"), 0, "\xff\xd8\xff")
	p.framedb("consume camera-001 --jpeg --count 2 --dir "+filepath.Join(t.TempDir(), "out"), 0, ".jpg")
	p.framedb("camera remove camera-001", 0)
	p.framedb("source show camera-001", 3)
}

func TestCameraGetsJPEGUnlessRawIsSafe(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "")
	p := withCamera(t, "FRAMEDB_SHARED_MEMORY_BYTES=67108864")
	p.framedb("cluster create kept --set appendonly=yes", 0)
	add := func(source, flags, want string) {
		t.Helper()
		p.framedb(fmt.Sprintf("camera add %s %s --fps 2 --wait 2m %s", source, server.URL(), flags), 0, want)
	}

	add("large", "--cluster c --sizes 1440x1080", "raw pixels")
	p.framedb("group create hoarder large --keep-last 1000000", 0)
	for _, c := range [][3]string{
		{"second", "--cluster c --sizes 1024x768", "need 54 MiB, and its shared_memory_bytes leave them 48 MiB"},
		{"backed", "--cluster kept", "JPEGs, because cluster kept has backup"},
		{"cam-1", "", "JPEGs, because the source was mapped before"},
		{"hasty", "--no-wait", "JPEGs, because the size of its pictures is not known"},
	} {
		add(c[0], c[1], c[2])
		p.framedb("camera remove "+c[0], 0)
	}

	const advice = "camera update large --pixels jpeg"
	eventually(t, func() error {
		return p.execute(t.Context(), "status --all", 0, "keep_last 1000000 of group hoarder cannot fit", "camera large spill into Redis", advice)
	})
	p.framedb(advice+" --wait 2m", 0)
	if _, body := p.fetchFrame("/v1/findings", "*/*"); strings.Contains(string(body), advice) {
		t.Errorf("got %s, want no notice after its advice", body)
	}
}

func TestRawPixelsFromOtherNodesGetANotice(t *testing.T) {
	now, store := time.Now(), state.New()
	spec := wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9"}, Pixels: wire.PixelsBGR24}
	entry, _ := state.Encode(state.PutIngestion{Source: "gate", Spec: spec}, "", now)
	store.Apply(1, entry)

	var a agent
	for _, c := range []struct {
		perSecond int64
		notices   int
	}{{45e6, 0}, {55e6, 1}, {0, 0}} {
		for range 25 {
			a.fetched.add("gate", c.perSecond, now)
			a.fetched.add("no-camera", 1e9, now)
			now = now.Add(time.Second)
		}
		if got := a.rawPixelFindings(store.View(), nil, now); len(got) != c.notices {
			t.Errorf("at %d bytes a second: got %+v, want %d notices", c.perSecond, got, c.notices)
		}
	}
}
