package fleet

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/videotest"
)

// addCamera places a camera on a node's cluster.
func addCamera(via *agenttest.Agent, source wire.SourceID, node wire.NodeName, url string) {
	via.T.Helper()
	via.Framedb(fmt.Sprintf("source map %s --node-tag site --groups --placed --cluster c-%s", source, node), 0)
	via.Framedb(fmt.Sprintf("ingestion set %s --sizes 64x36 --camera %s", source, url), 0)
}

// awaitPicture waits until a camera runs on a node, and a consumer gets a frame that it captures there.
func awaitPicture(via *agenttest.Agent, source wire.SourceID, node wire.NodeName) {
	via.T.Helper()
	via.AwaitOutput("source show "+string(source), 0, "c-"+string(node))

	since := time.Now()
	consumer := openConsumer(via, client.Consume{Sources: []string{string(source)}})
	defer consumer.Close()
	for f, err := range consumer.All() {
		agenttest.Must(via.T, err)
		if f.Time.After(since) {
			return
		}
	}
	via.T.Fatalf("got no new frame of %s", source)
}

// The parts fail at once, each on a node of its own, because every failure takes half a minute.
func TestCamerasLeaveNodesWithABlockedPortOrRoute(t *testing.T) {
	t.Parallel()
	const outside = "10.88.0.200"
	l := agenttest.NewLab(t, 4)
	l.IP("-n %s addr add %s/24 dev bridge", l.Name, outside)
	var camera *videotest.Camera
	agenttest.Must(t, agenttest.InNamespace(l.Name, func() { camera = videotest.NewCameraAt(t, outside, videotest.Spec{Frames: 10 * fps, FPS: fps}, "") }))

	d := l.Deployment("FRAMEDB_MAX_VOTERS=1")
	for _, a := range d.Agents {
		a.Env = []string{"FRAMEDB_NODE_TAG=site"}
	}
	d.StartReady()
	leader := d.Agents[0]
	leader.AwaitOutput("raft status -o json", 0, `"leader": "node-1"`)
	leader.Framedb("cluster create c --each-node --node-tag site", 0)

	addCamera(leader, "unplugged", "node-2", "rtsp://"+outside+":9/main")
	cameras := map[wire.SourceID]wire.NodeName{"route": "node-2", "raft": "node-3", "redis": "node-4"}
	for source, node := range cameras {
		addCamera(leader, source, node, camera.URL())
	}
	for source, node := range cameras {
		awaitPicture(leader, source, node)
	}

	members, err := leader.Client().Instances(t.Context(), client.InstanceQuery{Cluster: "c-node-4"})
	agenttest.Must(t, err)
	l.IP("-n %s route add unreachable %s/32", l.Namespace(2), outside)
	l.IP("-n %s rule add to %s ipproto tcp dport 5001 blackhole", l.Namespace(1), agenttest.LabAddr(3))
	l.IP("-n %s rule add to %s ipproto tcp dport %d blackhole", l.Namespace(1), agenttest.LabAddr(4), members[0].Port)
	l.IP("-n %s rule add to %s ipproto tcp dport 5000 prohibit", l.Namespace(2), agenttest.LabAddr(1))

	began := time.Now()
	for _, source := range []wire.SourceID{"redis", "route", "raft"} {
		awaitPicture(leader, source, "node-1")
		t.Logf("%s delivers again after %v", source, time.Since(began).Round(time.Second))
	}

	leader.AwaitOutput("status --all", 0, "left node node-2", "it gave no picture there: unreachable",
		"node-3 gets no sources, because the leader cannot reach its node's Raft port", "node-4 gets no sources, because its Redis does not answer")

	// A blocked API port keeps no camera away.
	d.Agents[1].AwaitOutput("status", 0, "agent node-1 is unreachable from node-2")
	leader.Framedb("source show unplugged", 0, "c-node-2")
}

func TestRecordedCameraLeavesAFullDisk(t *testing.T) {
	t.Parallel()
	url := videotest.NewCamera(t, videotest.Spec{Frames: 10 * fps, FPS: fps}, "").URL()
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_MAX_VOTERS=1", "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	leader := d.Agents[0]
	leader.Framedb("bucket create archive --node-tag site", 0)

	full := d.Add("n2", "FRAMEDB_PASSWORD_FILE="+agenttest.File(t, agenttest.Password))
	full.LimitDisk("64m")
	full.StartReady()
	leader.AwaitOutput("node list", 0, "n2 "+full.Addr()+" site")
	leader.Framedb("cluster create c --each-node --node-tag site", 0)

	addCamera(leader, "live", "n2", url)
	addCamera(leader, "recorded", "n2", url)
	leader.Framedb("recording start recorded --to archive", 0)
	awaitPicture(leader, "recorded", "n2")

	filler := full.FillDisk()
	began := time.Now()
	awaitPicture(leader, "recorded", "n1")
	t.Logf("it delivers on the other node after %v", time.Since(began).Round(time.Second))
	leader.AwaitOutput("status --all", 0, "source recorded left node n2", "n2 gets no sources, because its node's disk is full")

	// The camera that needs no disk stays, and the emptier node gets nothing.
	awaitPicture(leader, "live", "n2")
	addCamera(leader, "third", "n1", "rtsp://127.0.0.1:9/main")
	addCamera(leader, "fourth", "n1", "rtsp://127.0.0.1:9/main")
	leader.Framedb("source balance", 0, "no placed source needs to move")
	leader.Framedb("source map new --node-tag site --placed", 0, "c-n1")

	agenttest.Must(t, os.Remove(filler))
	polltest.Eventually(t, func() error { return leader.TryFramedb(t.Context(), "source balance --dry-run", 0, "c-n2") })
}
