package consumers

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// fixture is a deployment whose first agent owns its only cluster.
type fixture struct {
	agents []*agenttest.Agent
	db     *client.FrameDB
}

func newFixture(t *testing.T, agents int) *fixture {
	d := agenttest.NewDeployment(t, agents, agenttest.QuickSpill)
	for i, a := range d.Agents {
		a.Name = wire.NodeName(fmt.Sprint("node-", i))
		a.Env = []string{fmt.Sprint("FRAMEDB_NODE_TAG=any,tag-", i)}
	}
	d.StartReady()

	fx := &fixture{agents: d.Agents, db: d.Agents[0].Open()}
	spec := wire.ClusterSpec{NodeTag: "tag-0", Replicas: 1, Quorum: 1}
	_, err := fx.db.Client().CreateCluster(t.Context(), wire.CreateCluster{Name: "c", ClusterSpec: spec}, testkit.PollTimeout)
	must(t, err)
	return fx
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// connect returns a client that knows these addresses. The host node-N leads to that agent,
// as if it ran on another machine.
func (fx *fixture) connect(t *testing.T, addrs ...string) *client.Client {
	transport := &http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		var i int
		if _, err := fmt.Sscanf(addr, "node-%d:80", &i); err == nil {
			network, addr = "unix", fx.agents[i].Socket()
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}}
	c, err := client.New(client.Config{Addrs: addrs, AddrsOnly: true, RetryFor: testkit.PollTimeout, HTTPClient: &http.Client{Transport: transport}})
	must(t, err)
	t.Cleanup(func() { c.Close(); transport.CloseIdleConnections() })
	return c
}

// camera is a source with a group of the same name.
type camera struct {
	*fixture
	t    *testing.T
	name string
}

func (fx *fixture) camera(t *testing.T, name string) *camera {
	_, err := fx.db.Client().CreateMapping(t.Context(), wire.SourceID(name), wire.CreateMapping{NodeTag: "tag-0", Metadata: []byte(`{"groups":true,"ref_count":1}`)})
	must(t, err)
	cam := &camera{fx, t, name}
	cam.consume(t.Context(), fx.db.Client(), false).Close()
	return cam
}

func (c *camera) consume(ctx context.Context, via *client.Client, manualAck bool) *client.Consumer {
	c.t.Helper()
	consumer, err := via.Consume(ctx, client.Consume{Sources: []string{c.name}, Group: wire.GroupName(c.name), KeepLast: 100_000, ManualAck: manualAck})
	must(c.t, err)
	c.t.Cleanup(func() { consumer.Close() })
	return consumer
}

func (c *camera) put(n int, data []byte, opts frames.PutOptions) error {
	_, err := c.db.PutFrame(c.t.Context(), wire.NewFrameKey(wire.SourceID(c.name), 0, 0, uint64(n)), map[string][]byte{"8x8": data}, opts)
	return err
}

// write stores frames whose data is their number.
func (c *camera) write(numbers ...int) {
	c.t.Helper()
	for _, n := range numbers {
		must(c.t, c.put(n, fmt.Append(nil, n), frames.PutOptions{}))
	}
}

// next waits for a frame, which must have the given number.
func (c *camera) next(consumer *client.Consumer, n int) *client.Frame {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), testkit.PollTimeout)
	defer cancel()
	got, err := consumer.Take(ctx, 1)
	must(c.t, err)
	if string(got[0].Data) != fmt.Sprint(n) {
		c.t.Fatalf("got frame %s, want %d", got[0].Data, n)
	}
	return got[0]
}

// await waits until the camera's group, as via sees it, satisfies ok.
func (c *camera) await(via *client.Client, desc string, ok func(wire.Group) bool) {
	c.t.Helper()
	testkit.Until(c.t, desc, func() error {
		list, err := via.Groups(c.t.Context(), "")
		for _, g := range list.Groups {
			if len(g.Sources) == 1 && string(g.Sources[0].Source) == c.name && ok(g) {
				return nil
			}
		}
		return fmt.Errorf("%+v, %v", list.Groups, err)
	})
}

func (c *camera) awaitNoConsumer() {
	c.t.Helper()
	c.await(c.db.Client(), "the consumer has left", func(g wire.Group) bool { return len(g.Consumers) == 0 })
}
