package cameras

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestCameraGetsJPEGUnlessRawIsSafe(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "")
	p := agenttest.StartWithSource(t, "FRAMEDB_SHARED_MEMORY_BYTES=67108864")
	p.Framedb("cluster create kept --set appendonly=yes", 0)
	add := func(source, flags, want string) {
		t.Helper()
		p.Framedb(fmt.Sprintf("camera add %s %s --fps 2 --wait 2m %s", source, server.URL(), flags), 0, want)
	}

	add("large", "--cluster c --sizes 1440x1080", "raw pixels")
	p.Framedb("group create hoarder large --keep-last 1000000", 0)
	for _, c := range [][3]string{
		{"second", "--cluster c --sizes 1024x768", "need 54 MiB, and its shared_memory_bytes leave them 48 MiB"},
		{"backed", "--cluster kept", "JPEGs, because cluster kept has backup"},
		{"cam-1", "", "JPEGs, because the source was mapped before"},
		{"hasty", "--no-wait", "JPEGs, because the size of its pictures is not known"},
	} {
		add(c[0], c[1], c[2])
		p.Framedb("camera remove "+c[0], 0)
	}

	const advice = "camera update large --pixels jpeg"
	testkit.Eventually(t, func() error {
		return p.TryFramedb(t.Context(), "status --all", 0, "keep_last 1000000 of group hoarder cannot fit", "camera large spill into Redis", advice)
	})
	p.Framedb(advice+" --wait 2m", 0)
	if _, body, err := p.Request(http.MethodGet, "/v1/findings", nil, nil); err != nil || strings.Contains(string(body), advice) {
		t.Errorf("got %s, %v; want no notice after its advice", body, err)
	}
}

func TestCameraAddOpensOneSession(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "")
	p := agenttest.Start(t)

	p.Framedb("camera add gate --fps 2 --wait 2m "+server.URL(), 0, "raw pixels")
	cameras, err := p.Client().Cameras(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	// A busy machine may make a connection fail.
	if got, want := server.Plays.Load(), 1+int64(cameras[0].Status.Restarts); got > want || !cameras[0].Local {
		t.Errorf("got %d sessions and %+v, want %d and a local source", got, cameras[0], want)
	}
}

func TestCameraAddReturnsToJPEG(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 2, FPS: 2, Width: 2048, Height: 1152}, "user:secret")
	p := agenttest.StartWithSource(t, "FRAMEDB_SHARED_MEMORY_BYTES=67108864") // has room for 1080p

	p.Framedb("camera add refused --wait 2m "+server.URL(), 5)
	p.Framedb("camera add large --wait 2m "+strings.Replace(server.URL(), "//", "//user:secret@", 1), 0, "JPEGs, because 8 frames")

	cameras, err := p.Client().Cameras(t.Context())
	if err != nil || len(cameras) != 2 {
		t.Fatalf("got %+v, %v; want two cameras", cameras, err)
	}
	for _, camera := range cameras {
		if camera.Pixels == wire.PixelsBGR24 || camera.Local {
			t.Errorf("got %+v, want JPEGs in Redis", camera)
		}
	}
}
