package fleet

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

const (
	tag    = "site"
	nodes  = 5
	voters = 3
	fps    = 3
	// keepAll is more frames than a camera has in the test.
	keepAll = 10_000
)

// groups are a plain group, and two stages with a group behind them. Each has a program on each node.
var groups = []wire.CreateGroup{
	{Name: "plain", Sources: []string{"camera-*"}, KeepLast: keepAll},
	{Name: "detector", Sources: []string{"camera-*"}, KeepLast: keepAll, Forward: true},
	{Name: "tracker", Sources: []string{"detector.*"}, KeepLast: keepAll, Forward: true},
	{Name: "alarms", Sources: []string{"tracker.*"}, KeepLast: keepAll},
}

// fleet follows the recipe for several servers: one tag, a cluster on each node, and placed cameras.
// The operator uses the first node, which never fails.
type fleet struct {
	t       *testing.T
	nodes   []*node
	cameras []wire.SourceID
	books   *books
}

type node struct {
	*agenttest.Agent
	api          *client.Client
	ffmpeg       string // its own link to the program
	stopPrograms func()
}

func startFleet(t *testing.T) *fleet {
	f := &fleet{t: t, books: &books{byID: map[string]*frame{}, died: map[wire.SourceID]time.Time{}, hung: map[wire.SourceID]time.Time{}}}
	url := videotest.NewCamera(t, videotest.Spec{Frames: 60 * fps, FPS: fps}, "").URL()

	d := agenttest.NewDeployment(t, nodes, agenttest.QuickSpill, "FRAMEDB_NODE_TAG="+tag, fmt.Sprint("FRAMEDB_MAX_VOTERS=", voters))
	d.Env = append(d.Env, "FRAMEDB_JOIN="+d.Agents[0].Gossip()) // they learn of the others by gossip
	ffmpeg, err := exec.LookPath("ffmpeg")
	f.must(err)
	for _, a := range d.Agents {
		link := filepath.Join(t.TempDir(), "ffmpeg")
		f.must(os.Symlink(ffmpeg, link))
		a.Env = append(a.Env, "FRAMEDB_FFMPEG="+link)
		f.nodes = append(f.nodes, &node{Agent: a, api: a.Client(), ffmpeg: link})
	}
	d.StartReady()
	f.awaitVoters()
	f.framedb("cluster create cameras --node-tag %s --each-node", tag)

	for _, g := range groups {
		_, err := f.api().CreateGroup(t.Context(), g)
		f.must(err)
	}
	for i, n := range f.nodes {
		camera := wire.SourceID(fmt.Sprint("camera-", i+1))
		f.framedb("source map %s --node-tag %s --groups --placed", camera, tag)
		f.framedb("ingestion set %s --camera %s", camera, url)
		f.cameras = append(f.cameras, camera)
		f.startPrograms(n)
	}
	return f
}

// start starts the agents of nodes again, and then their programs.
func (f *fleet) start(list ...*node) {
	for _, n := range list {
		f.must(n.Start())
	}
	for _, n := range list {
		f.must(n.WaitReady())
	}
	for _, n := range list {
		f.startPrograms(n)
	}
}

// startPrograms starts a consumer of each group on a node.
func (f *fleet) startPrograms(n *node) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	n.stopPrograms = func() {
		cancel()
		running.Wait()
	}
	f.t.Cleanup(n.stopPrograms)

	for _, g := range groups {
		running.Go(func() {
			if err := f.consume(ctx, n, g); ctx.Err() == nil {
				f.t.Errorf("the program of %s on %s has ended: %v", g.Name, n.Name, err)
			}
		})
	}
}

func (f *fleet) consume(ctx context.Context, n *node, g wire.CreateGroup) error {
	consumer, err := n.api.Consume(ctx, client.Consume{Group: g.Name, Sources: g.Sources, KeepLast: g.KeepLast, Forward: g.Forward})
	if err != nil {
		return err
	}
	defer consumer.Close()

	for got, err := range consumer.All() {
		if err != nil {
			return err
		}
		if err := f.books.record(g.Name, n.Name, got); err != nil {
			f.t.Errorf("%s on %s: %v", g.Name, n.Name, err)
		}

		if g.Forward {
			if err := got.Forward(ctx, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *fleet) api() *client.Client { return f.nodes[0].api }

// framedb runs a command, which must succeed.
func (f *fleet) framedb(format string, args ...any) {
	f.t.Helper()
	f.nodes[0].Framedb(fmt.Sprintf(format, args...), 0)
}

// camerasOn returns the cameras that are mapped to a node's cluster.
func (f *fleet) camerasOn(n *node) (cameras []wire.SourceID) {
	for _, camera := range f.cameras {
		source, err := f.api().Source(f.t.Context(), camera)
		f.must(err)
		if source.Routes[0].Mapping.Cluster == "cameras-"+wire.ClusterName(n.Name) {
			cameras = append(cameras, camera)
		}
	}
	return cameras
}

// awaitVoters waits until all nodes are alive and three of them vote. It returns the voters
// other than the first node.
func (f *fleet) awaitVoters() (list []*node) {
	f.until("all nodes are alive", func() error {
		status, err := f.api().Status(f.t.Context())
		if err != nil {
			return err
		}

		var voting []wire.NodeName
		for _, m := range status.Members {
			if m.Voter {
				voting = append(voting, m.Name)
			}
		}
		if len(voting) != voters || wire.UsableNodes(status.Members, tag) < nodes {
			return fmt.Errorf("got the members %+v", status.Members)
		}

		list = slices.DeleteFunc(slices.Clone(f.nodes[1:]), func(n *node) bool { return !slices.Contains(voting, n.Name) })
		return nil
	})
	return list
}

// awaitClusters waits until each cluster is ready on its own node, and answers.
func (f *fleet) awaitClusters() {
	f.awaitVoters()
	f.until("the clusters are ready", func() error {
		status, err := f.api().Status(f.t.Context())
		if err != nil {
			return err
		}

		for _, c := range status.Clusters {
			if c.Status.Owner != c.Node || c.Status.Phase != wire.PhaseReady {
				return fmt.Errorf("%s: got %+v", c.Name, c.Status)
			}
			if _, err := f.api().Topology(f.t.Context(), c.Name); err != nil {
				return err
			}
		}
		return nil
	})
}

func (f *fleet) until(desc string, check func() error) {
	f.t.Helper()
	if err := testkit.TryEvery(100*time.Millisecond, testkit.PollTimeout, check); err != nil {
		f.t.Fatalf("%s: %v", desc, err)
	}
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}
