package recordings

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestSetFollowsItsCameraAndOutlastsANode(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 3, "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	first, second := d.Agents[2], d.Agents[1]
	reader := d.Agents[0] // it has no bucket

	for _, node := range []string{"n2", "n3"} {
		reader.Change(http.MethodPost, "/v1/storage?wait=2m",
			fmt.Sprintf(`{"framedb_id": "archive-%s", "node_tag": "site", "bodies": {"node": %[1]q, "set": "archive"}}`, node))
	}
	camera := videotest.NewCamera(t, videotest.Spec{Args: []string{"-bf", "0"}}, "")
	began := time.Now()
	reader.Framedb("ingestion set gate --record archive --record-only --camera-node n3 --camera "+camera.URL(), 0)
	reader.AwaitOutput("recording list gate", 0, "video archive-n3")

	reader.Framedb("camera update gate --node n2 --no-wait", 0)
	second.AwaitOutput("recording list gate", 0, "video archive-n3", "video archive-n2")

	// The drain waits for the camera's last segment.
	reader.Framedb("node drain n3", 0, "is drained, except for its data", "archive-n3 its data is only on the node", "bucket move archive-n3 --to NEW --single")
	first.PowerOff()
	testkit.Eventually(t, func() error {
		found, err := reader.Client().Recording(t.Context(), "gate", wire.Period{From: began}, false)
		if err != nil || len(found.Ranges) == 0 || found.Ranges[0].Instance != "archive-n2" || fmt.Sprint(found.Unreachable) != "[archive-n3]" {
			return fmt.Errorf("got %+v and %v, want the video of n2, and archive-n3 as unreachable", found, err)
		}
		return nil
	})
	from := " --from " + began.Format(time.RFC3339)
	reader.AwaitOutput("recording get gate "+filepath.Join(t.TempDir(), "clip.mp4")+from, 5, "archive-n3 did not answer")
	reader.AwaitOutput("recording get gate "+filepath.Join(t.TempDir(), "still.jpg")+from+" --to now", 5, "archive-n3 did not answer")

	found, err := reader.Client().Recording(t.Context(), "gate", wire.Period{From: began}, false)
	if err != nil {
		t.Fatal(err)
	}
	kept := fmt.Sprintf(" --from %s --to %s", found.Ranges[0].From.Format(time.RFC3339Nano), found.Ranges[0].To.Format(time.RFC3339Nano))
	reader.AwaitOutput("recording get gate "+filepath.Join(t.TempDir(), "clip.mp4")+kept, 0, "wrote")

	// The dead member can go, and the last one cannot.
	reader.AwaitOutput("node remove n3 --yes", 4, "has the data of bucket archive-n3", "first run framedb bucket remove archive-n3")
	reader.AwaitOutput("storage remove archive-n3 --yes", 0)
	reader.Framedb("storage remove archive-n2 --yes", 4, `source "gate" is recorded into`)
}
