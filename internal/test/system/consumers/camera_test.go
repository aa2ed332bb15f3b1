package consumers

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// networkCamera is the source "gate" in a cluster that each of three agents may own.
type networkCamera struct {
	*fixture
	t      *testing.T
	api    *client.Client
	server *videotest.Camera
	last   int // the number of the latest picture
}

func newNetworkCamera(t *testing.T) *networkCamera {
	c := &networkCamera{fixture: newFixture(t, 3), t: t, server: videotest.NewCamera(t, videotest.Spec{Frames: 3000, FPS: 5}, ""), last: -1}
	c.api = c.connect(t, "node-0:80", "node-1:80", "node-2:80")
	_, err := c.api.CreateCluster(t.Context(), wire.CreateCluster{Name: "any", ClusterSpec: wire.ClusterSpec{NodeTag: "any", Replicas: 1, Quorum: 1, RecreateEmpty: true}}, testkit.PollTimeout)
	must(t, err)
	_, err = c.api.CreateMapping(t.Context(), "gate", wire.CreateMapping{NodeTag: "any", Metadata: []byte(`{"groups":true,"sizes":["64x36"]}`)})
	must(t, err)
	return c
}

func (c *networkCamera) set(node wire.NodeName) {
	testkit.Until(c.t, "all agents know each other's versions", func() error {
		_, err := c.api.PutIngestion(c.t.Context(), "gate", wire.IngestionSpec{Camera: &wire.IngestCamera{URL: c.server.URL(), Node: node}})
		return err
	})
}

// awaitFrames waits until the camera streams on another node than former, and returns that node.
// It checks that no picture comes twice, and that the first one after a move has restarted.
func (c *networkCamera) awaitFrames(former wire.NodeName) (node wire.NodeName) {
	must(c.t, testkit.TryEvery(200*time.Millisecond, 3*time.Minute, func() error {
		st, err := c.api.IngestStatus(c.t.Context(), "gate")
		if err != nil || len(st.Inputs) != 1 || st.Inputs[0].Camera.State != wire.CameraStreaming || st.Inputs[0].Camera.Node == former || st.Inputs[0].Trouble != "" {
			return fmt.Errorf("the inputs are %+v: %v", st.Inputs, err)
		}
		node = st.Inputs[0].Camera.Node
		return nil
	}))
	ctx, cancel := context.WithTimeout(c.t.Context(), 3*time.Minute)
	defer cancel()
	since := time.Now()
	consumer, err := c.api.Consume(ctx, client.Consume{Sources: []string{"gate"}, Group: "viewer", KeepLast: 1000})
	must(c.t, err)
	defer consumer.Close()

	hasRestarted := false
	for f, err := range consumer.All() {
		must(c.t, err)
		n := videotest.Number(c.t, "64x36", f.Data)
		hasRestarted = hasRestarted || (f.Restarted && n > c.last)
		if c.last >= 0 && n > c.last+1 && f.Dropped == 0 && !f.Restarted {
			c.t.Errorf("got picture %d after %d, want it with restarted or dropped", n, c.last)
		}
		if n <= c.last && f.Deliveries == 1 {
			c.t.Fatalf("picture %d comes after %d", n, c.last)
		}
		if c.last = n; f.Time.After(since.Add(time.Second)) {
			break
		}
	}

	if former != "" && !hasRestarted {
		c.t.Errorf("got no frame with restarted after the move from %s, want one", former)
	}
	return node
}

func TestCameraRunsOnPinnedNodeOrOwner(t *testing.T) {
	t.Parallel()
	c := newNetworkCamera(t)
	cluster, err := c.api.Cluster(t.Context(), "any")
	must(t, err)
	owner, pin := cluster.Status.Owner, wire.NodeName("node-1")
	if pin == owner {
		pin = "node-2"
	}
	if c.set(pin); c.awaitFrames("") != pin {
		t.Fatalf("it does not run on %s", pin)
	}
	if c.set(""); c.awaitFrames(pin) != owner {
		t.Fatalf("it does not run on %s, which owns its cluster", owner)
	}
	if testkit.SoakLength(t) > 0 { // a takeover begins only after half a minute
		c.agents[owner[len(owner)-1]-'0'].PowerOff()
		c.awaitFrames(owner)
	}
}
