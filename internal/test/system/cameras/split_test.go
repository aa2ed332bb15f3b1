package cameras

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// Only node-1 votes, so it leads on either side of a split. node-2 runs two cameras, and
// node-1 could take over one of them, with its cluster or as a placed source.
func TestCamerasRunOnOneSideOfASplit(t *testing.T) {
	t.Parallel()
	l := agenttest.NewLab(t, 3)
	d := l.Deployment("FRAMEDB_MAX_VOTERS=1")
	d.StartReady()
	leader, worker := d.Agents[0], d.Agents[1]

	var camera *videotest.Camera
	if err := agenttest.InNamespace(l.Namespace(2), func() { camera = videotest.NewCameraAt(t, agenttest.LabAddr(2), videotest.Spec{Frames: 25}, "") }); err != nil {
		t.Fatal(err)
	}

	worker.Framedb("node label node-2 site", 0)
	for source, tag := range map[string]string{"shared": "site", "alone": "node-2"} {
		worker.Framedb(fmt.Sprintf("cluster create %s --node-tag %s --replicas 1 --recreate-empty", source, tag), 0)
		worker.Framedb(fmt.Sprintf("source map %s --node-tag %s --groups --placed", source, tag), 0)
		worker.Framedb(fmt.Sprintf("ingestion set %s --fps 2 --sizes 64x36 --camera %s", source, camera.URL()), 0)
		worker.Framedb("consume --count 1 "+source, 0)
	}
	worker.Framedb("source map pinned --node-tag node-2", 0)
	worker.Framedb("ingestion set pinned --camera-node node-3 --camera rtsp://127.0.0.1:9/main", 0)
	worker.Framedb("node label node-1 site", 0)
	leader.Framedb("cluster create spare --node-tag site --replicas 1", 0)

	// The worker is on the larger side. The leader waits for longer than a camera needs to stop.
	l.Cut(1, true)
	leader.AwaitOutput("cluster list", 0, "node-2 is unreachable, and is not replaced")
	leader.AwaitOutput("status", 0, "the leader node-1 reaches only 1 of 3 agents", "node-3 is unreachable, and with it 1 pinned camera")
	testkit.Eventually(t, func() error { return agenttest.ContainsAll(leader.Metrics(), "\nframedb_ingest_cameras_down 3\n") })
	worker.AwaitOutput("ingest status shared", 0, string(wire.CameraStreaming))
	worker.Framedb("consume --count 2 shared", 0)

	if log := leader.Log.All(); strings.Contains(log, "moved a placed source") {
		t.Errorf("the leader has moved a camera that goes on:\n%s", log)
	}

	// Now the leader is.
	l.Cut(2, true)
	l.Cut(1, false)
	leader.AwaitOutput("ingest status shared", 0, agenttest.LabAddr(2))
	worker.AwaitOutput("ingest status shared", 0, "the leader is unreachable")
	worker.AwaitOutput("ingest status alone", 0, string(wire.CameraStreaming))
	worker.Framedb("consume --count 2 alone", 0)
}
