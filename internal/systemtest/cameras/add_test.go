package cameras

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/videotest"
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
	polltest.Eventually(t, func() error {
		return p.TryFramedb(t.Context(), "status --all", 0, "keep_last 1000000 of group hoarder cannot fit", "camera large spill into Redis", advice)
	})
	p.Framedb(advice+" --wait 2m", 0)
	if _, body, err := p.Request(http.MethodGet, "/v1/findings", nil, nil); err != nil || strings.Contains(string(body), advice) {
		t.Errorf("got %s, %v; want no notice after its advice", body, err)
	}
}
