package recordings

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestCameraOverHTTPIsRecordedAsVideoOnly(t *testing.T) {
	t.Parallel()
	clip := videotest.File(t, videotest.Spec{Filter: "noise=alls=20:allf=t"}) // fills the server's buffer quickly
	camera := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		player := exec.CommandContext(r.Context(), "ffmpeg", "-nostdin", "-re", "-stream_loop", "300", "-i", clip, "-c", "copy", "-flush_packets", "1", "-f", "flv", "pipe:1")
		player.Stdout = w
		player.Run()
	}))
	t.Cleanup(camera.Close)
	fx := newFixture(t)
	consumer := fx.consume("gate", false)
	fx.must("source map main --groups")
	fx.must("ingestion set main --record archive --record-only --camera " + camera.URL)
	fx.must("ingestion set gate --record archive --camera " + camera.URL)
	fx.take(consumer, 30)
	testkit.Until(t, "main is streaming", func() error {
		status, err := fx.client.IngestStatus(t.Context(), "main")
		if err != nil || len(status.Inputs) != 1 || status.Inputs[0].Camera.Frames < 30 || status.Inputs[0].Camera.Dropped > 0 {
			return fmt.Errorf("%+v, %v", status.Inputs, err)
		}
		return nil
	})
	fx.must("ingestion delete gate")
	fx.must("ingestion delete main")
	for _, source := range []wire.SourceID{"gate", "main"} {
		testkit.Until(t, "the recording has only video", func() error {
			found, err := fx.client.Recording(t.Context(), source, wire.Period{}, false)
			for _, r := range found.Ranges {
				if r.Kind != wire.RecordedVideo {
					t.Fatalf("%s has %+v", source, found.Ranges)
				}
			}
			if len(found.Ranges) == 0 {
				return fmt.Errorf("%s has none: %v", source, err)
			}
			return nil
		})
	}
}
