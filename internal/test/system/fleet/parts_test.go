package fleet

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// addCamera places a camera on a node's cluster.
func addCamera(via *agenttest.Agent, source wire.SourceID, node wire.NodeName, url string) {
	via.T.Helper()
	via.Framedb(fmt.Sprintf("source map %s --node-tag site --groups --placed --cluster c-%s", source, node), 0)
	via.Framedb(fmt.Sprintf("ingestion set %s --sizes 64x36 --camera %s", source, url), 0)
}

// addLocalCamera is like addCamera, but the pixels stay in the shared memory of the camera's node.
func addLocalCamera(via *agenttest.Agent, source wire.SourceID, node wire.NodeName, url string) {
	via.T.Helper()
	via.Framedb(fmt.Sprintf("source map %s --node-tag site --groups --local --placed --cluster c-%s", source, node), 0)
	via.Framedb(fmt.Sprintf("ingestion set %s --sizes 64x36 --pixels bgr24 --camera %s", source, url), 0)
}

// awaitPicture waits until a camera runs on a node, and a consumer gets a frame that it captures there.
func awaitPicture(via *agenttest.Agent, source wire.SourceID, node wire.NodeName) {
	via.T.Helper()
	via.AwaitOutput("source show "+string(source), 0, "c-"+string(node))
	awaitFrame(via, source)
}

// awaitPictureElsewhere is like awaitPicture, for any node but one.
func awaitPictureElsewhere(via *agenttest.Agent, source wire.SourceID, node wire.NodeName) {
	via.T.Helper()
	api := via.Client()
	testkit.Until(via.T, string(source)+" leaves "+string(node), func() error {
		got, err := api.Source(via.T.Context(), source)
		if err == nil && got.Routes[0].Mapping.Cluster == "c-"+wire.ClusterName(node) {
			return errors.New("it is still there")
		}
		return err
	})
	awaitFrame(via, source)
}

// awaitFrame waits until a new consumer gets a frame that is captured from now on.
func awaitFrame(via *agenttest.Agent, source wire.SourceID) {
	via.T.Helper()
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

// outside is the address of the camera in a lab.
const outside = "10.88.0.200"

// startLab starts a camera, and servers with a cluster each. The first is the only voter.
func startLab(t *testing.T, size int) (l *agenttest.Lab, d *agenttest.Deployment, camera *videotest.Camera) {
	l = agenttest.NewLab(t, size)
	l.IP("-n %s addr add %s/24 dev bridge", l.Name, outside)
	agenttest.Must(t, agenttest.InNamespace(l.Name, func() { camera = videotest.NewCameraAt(t, outside, videotest.Spec{Frames: 10 * fps, FPS: fps}, "") }))

	d = l.Deployment("FRAMEDB_MAX_VOTERS=1")
	for _, a := range d.Agents {
		a.Env = []string{"FRAMEDB_NODE_TAG=site"}
	}
	d.StartReady()
	d.Agents[0].AwaitOutput("raft status -o json", 0, `"leader": "node-1"`)
	d.Agents[0].Framedb("cluster create c --each-node --node-tag site", 0)
	return l, d, camera
}

// memberOn returns the only member of a node's cluster.
func memberOn(via *agenttest.Agent, node wire.NodeName) wire.Instance {
	via.T.Helper()
	members, err := via.Client().Instances(via.T.Context(), client.InstanceQuery{Cluster: "c-" + wire.ClusterName(node)})
	agenttest.Must(via.T, err)
	return members[0].Instance
}

// The parts fail at once, each on a node of its own, because every failure takes half a minute.
func TestCamerasLeaveNodesWithABlockedPortOrRoute(t *testing.T) {
	t.Parallel()
	l, d, camera := startLab(t, 4)
	leader := d.Agents[0]

	addCamera(leader, "unplugged", "node-2", "rtsp://"+outside+":9/main")
	cameras := map[wire.SourceID]wire.NodeName{"route": "node-2", "raft": "node-3", "redis": "node-4"}
	for source, node := range cameras {
		addCamera(leader, source, node, camera.URL())
	}
	for source, node := range cameras {
		awaitPicture(leader, source, node)
	}

	l.IP("-n %s route add unreachable %s/32", l.Namespace(2), outside)
	l.IP("-n %s rule add to %s ipproto tcp dport 5001 blackhole", l.Namespace(1), agenttest.LabAddr(3))
	l.IP("-n %s rule add to %s ipproto tcp dport %d blackhole", l.Namespace(1), agenttest.LabAddr(4), memberOn(leader, "node-4").Port)
	l.IP("-n %s rule add to %s ipproto tcp dport 5000 prohibit", l.Namespace(2), agenttest.LabAddr(1))

	began := time.Now()
	for _, source := range []wire.SourceID{"redis", "route", "raft"} {
		awaitPicture(leader, source, "node-1")
		t.Logf("%s delivers again after %v", source, time.Since(began).Round(time.Second))
	}

	leader.AwaitOutput("status --all", 0, "left node node-2", "it gave no picture there: unreachable",
		"node-3 gets no sources, because the leader cannot reach its node's Raft port", "node-4 gets no sources, because its Redis does not answer")

	// An API port that only one node cannot reach keeps no camera away.
	d.Agents[1].AwaitOutput("status", 0, "agent node-1 is unreachable from node-2")
	leader.Framedb("source show unplugged", 0, "c-node-2")
}

// blockPort drops all that the other servers of a lab send to a port of server i.
func blockPort(l *agenttest.Lab, i int, protocol string, port int) {
	for from := 1; from <= l.Size; from++ {
		if from != i {
			l.IP("-n %s rule add to %s ipproto %s dport %d blackhole", l.Namespace(from), agenttest.LabAddr(i), protocol, port)
		}
	}
}

// All cameras are local, so their pixels need the API port.
func TestCamerasDeliverDespiteBlockedGossipAPIOrSentinelOrRefusedWrites(t *testing.T) {
	t.Parallel()
	l, d, camera := startLab(t, 4)
	leader, follower := d.Agents[0], d.Agents[3]

	cameras := map[wire.SourceID]wire.NodeName{"sentinel": "node-1", "gossip": "node-2", "api": "node-3", "writes": "node-4"}
	for source, node := range cameras {
		addLocalCamera(leader, source, node, camera.URL())
	}
	for source, node := range cameras {
		awaitPicture(leader, source, node)
	}

	began := time.Now()
	blockPort(l, 1, "tcp", memberOn(leader, "node-1").SentinelPort)
	blockPort(l, 3, "tcp", 5000)
	for _, protocol := range []string{"tcp", "udp"} {
		blockPort(l, 2, protocol, 5002)
		l.IP("-n %s rule add ipproto %s dport 5002 blackhole", l.Namespace(2), protocol) // or its own connections would revive it
	}

	// Redis answers PING and all reads, and refuses writes with OOM.
	full := memberOn(leader, "node-4")
	leader.Framedb("cluster update c-node-4 --max-memory 32MiB", 0)
	redis := l.Redis(4, fmt.Sprintf("%s:%d", full.Host, full.Port), agenttest.Password)
	defer redis.Close()
	agenttest.Must(t, redis.SetRange(t.Context(), "filler", 40<<20, "x").Err())

	// Only the node that gossip misses can serve the cameras.
	for _, source := range []wire.SourceID{"sentinel", "writes", "api"} {
		awaitPicture(follower, source, "node-2")
		t.Logf("%s delivers again after %v", source, time.Since(began).Round(time.Second))
	}

	// A follower has no heartbeats that would tell it that the node lives.
	testkit.Eventually(t, func() error {
		out, _ := follower.RunStatus("--all")
		if strings.Contains(out, "node remove") || strings.Count(out, "gossip misses") != 1 {
			return fmt.Errorf("got this status, want no dead agent, and one that gossip misses:\n%s", out)
		}
		return agenttest.ContainsAll(out, "gossip misses agent node-2, which Raft reaches",
			"left node node-1", "node-1 gets no sources, because other nodes cannot reach its Sentinel's port",
			"left node node-3", "node-3 gets no sources, because other nodes cannot reach its node's API port",
			"left node node-4", "the cluster is full: OOM")
	})
	awaitPicture(follower, "gossip", "node-2")
	awaitPicture(leader, "gossip", "node-2")
}

// The disk is the leader's, which is the harder case: Raft itself waits for it.
func TestRecordedCameraLeavesAHungDisk(t *testing.T) {
	t.Parallel()
	url := videotest.NewCamera(t, videotest.Spec{Frames: 10 * fps, FPS: fps}, "").URL()
	d := agenttest.NewDeployment(t, 3, "FRAMEDB_NODE_TAG=site")
	operator, hung := d.Agents[0], d.Agents[1]
	disk := hung.MountDisk()
	d.StartReady()

	operator.Framedb("bucket create archive --node-tag site --node n1", 0)
	operator.Framedb("cluster create c --each-node --node-tag site", 0)
	addCamera(operator, "live", "n2", url)
	addCamera(operator, "recorded", "n2", url)
	operator.Framedb("recording start recorded --to archive", 0)
	testkit.Eventually(t, func() error {
		operator.Execute(t.Context(), "raft", "transfer", "n2") // it is refused if n2 leads already
		return operator.TryFramedb(t.Context(), "raft status -o json", 0, `"leader": "n2"`)
	})
	awaitPicture(operator, "recorded", "n2")

	disk.Freeze()
	began := time.Now()
	awaitPictureElsewhere(operator, "recorded", "n2")
	t.Logf("recorded delivers again after %v", time.Since(began).Round(time.Second))
	awaitFrame(operator, "live")
	t.Logf("live delivers after %v", time.Since(began).Round(time.Second))
	operator.AwaitOutput("status --all", 0, "left node n2", "n2 gets no sources, because its node's disk hangs")

	disk.Thaw()
	operator.AwaitOutput("source reassign recorded c-n2", 0)
	awaitPicture(operator, "recorded", "n2")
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
	leader.Framedb("source balance --wait 0", 5, "leaves out cluster c-n2, because its node's disk is full")
	leader.Framedb("source map new --node-tag site --placed", 0, "c-n1")

	// The leader learns of the repair only later, and the balance waits for that.
	agenttest.Must(t, os.Remove(filler))
	leader.Framedb("source balance --wait "+testkit.PollTimeout.String(), 0, "site c-n1 c-n2", "moved")
}
