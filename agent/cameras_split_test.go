package agent

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/videotest"
)

// Only node-1 votes, so it leads on either side of a split. node-2 runs two cameras, and
// node-1 could take over one of them, with its cluster or as a placed source.
func TestCamerasRunOnOneSideOfASplit(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3)
	l.env = func(*proc) []string { return []string{"FRAMEDB_MAX_VOTERS=1"} }
	agents := l.agents()
	leader, worker := agents[1], agents[2]

	await := func(p *proc, line string, words ...string) {
		t.Helper()
		eventually(t, func() error { return p.execute(t.Context(), line, 0, words...) })
	}

	var camera *videotest.Camera
	if err := inNamespace(l.netns(2), func() { camera = videotest.NewCameraAt(t, addrOf(2), videotest.Spec{Frames: 25}, "") }); err != nil {
		t.Fatal(err)
	}

	worker.framedb("node label node-2 site", 0)
	for source, tag := range map[string]string{"shared": "site", "alone": "node-2"} {
		worker.framedb(fmt.Sprintf("cluster create %s --node-tag %s --replicas 1", source, tag), 0)
		worker.framedb(fmt.Sprintf("source map %s --node-tag %s --groups --placed", source, tag), 0)
		worker.framedb(fmt.Sprintf("ingestion set %s --fps 2 --sizes 64x36 --camera %s", source, camera.URL()), 0)
		worker.framedb("consume --count 1 "+source, 0)
	}
	worker.framedb("source map pinned --node-tag node-2", 0)
	worker.framedb("ingestion set pinned --camera-node node-3 --camera rtsp://127.0.0.1:9/main", 0)
	worker.framedb("node label node-1 site", 0)
	leader.framedb("cluster create spare --node-tag site --replicas 1", 0)

	// The worker is on the larger side. The leader waits for longer than a camera needs to stop.
	l.cut(1, true)
	await(leader, "cluster list", "node-2 is unreachable, and is not replaced")
	await(leader, "status", "the leader node-1 reaches only 1 of 3 agents", "node-3 is unreachable, and with it 1 pinned camera")
	eventually(t, func() error { return containsAll(leader.metrics(), "\nframedb_ingest_cameras_down 3\n") })
	await(worker, "ingest status shared", string(wire.CameraStreaming))
	worker.framedb("consume --count 2 shared", 0)

	if log := leader.log(); strings.Contains(log, "moved a placed source") {
		t.Errorf("the leader has moved a camera that goes on:\n%s", log)
	}

	// Now the leader is.
	l.cut(2, true)
	l.cut(1, false)
	await(leader, "ingest status shared", addrOf(2))
	await(worker, "ingest status shared", "the leader is unreachable")
	await(worker, "ingest status alone", string(wire.CameraStreaming))
	worker.framedb("consume --count 2 alone", 0)
}
