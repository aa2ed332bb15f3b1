package smoke

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// fetchFrame returns the content type and the body of a response.
func fetchFrame(p *agenttest.Agent, path, accept string) (string, []byte) {
	p.T.Helper()
	req, _ := http.NewRequestWithContext(p.T.Context(), http.MethodGet, "http://"+p.Addr()+path, nil)
	req.Header.Set("Accept", accept)
	res, err := p.HTTP().Do(req)
	if err != nil {
		p.T.Fatal(err)
	}
	defer res.Body.Close()

	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		p.T.Fatalf("%s: got %.200s, %v; want a frame", path, body, err)
	}
	return res.Header.Get("Content-Type"), body
}

// readmeCommand returns the arguments of the README's first command that begins with prefix.
func readmeCommand(t *testing.T, prefix string) string {
	text, err := os.ReadFile(agenttest.RepoPath(t, "README.md"))
	_, rest, found := strings.Cut(string(text), "\nframedb "+prefix)
	if !found {
		t.Fatalf("the README lacks %q: %v", prefix, err)
	}
	return prefix + rest[:strings.IndexAny(rest, ">#\n")]
}

func TestCameraOfReadmeGivesRawFramesAndPictures(t *testing.T) {
	t.Parallel()
	const size, rawBytes = "128x72", 128 * 72 * 3
	server := videotest.NewCamera(t, videotest.Spec{Frames: 250}, "")
	p := agenttest.Start(t)

	add := strings.Replace(readmeCommand(t, "camera add"), "rtsp://192.0.2.7/main", server.URL(), 1)
	p.Framedb(add+" --wait 2m", 0, "created the cluster cameras", "gate is streaming "+size, "raw pixels (bgr24) in shared memory")
	p.Framedb("camera list", 0, "bgr24, local")

	consumer, err := p.Client().Consume(t.Context(), client.Consume{Sources: []string{"gate"}})
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()

	var held *client.Frame
	testkit.Eventually(t, func() error {
		taken, err := consumer.Take(t.Context(), 1)
		if err != nil || len(taken[0].Data) != rawBytes {
			return fmt.Errorf("got no raw frame: %v", err)
		}
		held = taken[0]
		return nil
	})

	byKey := "/v1/frames/gate/" + url.PathEscape(held.Key) + "?"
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
		for _, path := range []string{byKey, "/v1/consume?source=gate&count=1&"} {
			kind, body := fetchFrame(p, path+c.query, c.accept)
			if (kind == "image/jpeg") != c.jpeg || (len(body) != rawBytes) != c.jpeg {
				t.Errorf("%s: got %d bytes of %s, want %+v", path, len(body), kind, c)
			}
			if got, want := videotest.Number(t, size, body), videotest.Number(t, size, held.Data); path == byKey && got != want {
				t.Errorf("got picture %d, want %d", got, want)
			}
		}
	}

	var first bytes.Buffer
	live := "http://" + p.Addr() + "/v1/consume?source=gate&count=3"
	if err := video.Run(t.Context(), "", nil, &first, "-i", live, "-frames:v", "1", "-pix_fmt", "bgr24", "-f", "rawvideo", "-"); err != nil {
		t.Fatalf("ffmpeg got no picture from plain HTTP: %v", err)
	}
	videotest.Number(t, size, first.Bytes())

	const still = "/v1/frames/stills/stills%3F0%3F0__1"
	_, stored := fetchFrame(p, byKey+"format=jpeg", "*/*")
	p.Framedb("source map stills", 0)
	p.Call(http.MethodPut, still+"/"+size, string(stored))
	if _, got := fetchFrame(p, still+"__"+size+"?format=jpeg", "*/*"); string(got) != string(stored) {
		t.Errorf("got %d other bytes, want the stored JPEG", len(got))
	}

	p.Framedb(readmeCommand(t, "consume"), 0, "\xff\xd8\xff")
	p.Framedb("consume gate --jpeg --count 2 --dir "+filepath.Join(t.TempDir(), "out"), 0, ".jpg")
	p.Framedb("camera remove gate", 0)
	p.Framedb("source show gate", 3)
}
