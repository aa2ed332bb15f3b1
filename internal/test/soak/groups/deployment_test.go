package groups

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// The near tag has two clusters, between which sources move. The far tag has second copies.
const (
	near wire.NodeTag = "near"
	far  wire.NodeTag = "far"

	replicated wire.ClusterName = "replicated"
	single     wire.ClusterName = "single"
	remote     wire.ClusterName = "remote"
)

var clusterSpecs = map[wire.ClusterName]wire.ClusterSpec{
	replicated: {NodeTag: near, Replicas: 3, Quorum: 2},
	single:     {NodeTag: near, Replicas: 1, Quorum: 1},
	remote:     {NodeTag: far, Replicas: 1, Quorum: 1},
}

// node is an agent with a client that uses no other agent.
type node struct {
	*agenttest.Agent
	api *client.Client
	tag wire.NodeTag
}

// deployment is three agents and three clusters. The first agent owns the clusters of the near
// tag, the second that of the far tag, and the third none, unless the clusters are pinned.
type deployment struct {
	t        *trace
	nodes    []*node
	agents   *agenttest.Deployment
	clusters map[wire.ClusterName]*frames.Cluster
	pinned   map[wire.ClusterName]wire.NodeName // the nodes of clusters, if a tag has several
	cleanup  func(func())                       // of the test that started the deployment; t may be a subtest
	release  string                             // the command of the latest release, which writes frames too
}

// newDeployment starts agents with further settings.
func newDeployment(t *testing.T, env ...string) *deployment {
	d := &deployment{}
	d.start(t, []wire.NodeTag{near, far, "spare"}, env...)
	return d
}

// start starts an agent for each tag, and the clusters.
func (d *deployment) start(t *testing.T, tags []wire.NodeTag, env ...string) {
	_, d.release = agenttest.Release(t) // groups would expire while a scenario waits for the build
	d.t, d.cleanup = newTrace(t), t.Cleanup
	d.clusters = map[wire.ClusterName]*frames.Cluster{}

	d.agents = agenttest.NewDeployment(t, len(tags), append(env, agenttest.QuickSpill)...)
	for i, a := range d.agents.Agents {
		a.Name = wire.NodeName(fmt.Sprint("node-", i))
		a.Env = []string{"FRAMEDB_NODE_TAG=" + string(tags[i])}
		d.nodes = append(d.nodes, &node{Agent: a, api: a.Client(), tag: tags[i]})
	}
	d.startAll()

	for name := range clusterSpecs {
		d.createCluster(name)
	}
	for name := range clusterSpecs {
		d.connect(name)
	}
}

func (d *deployment) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *deployment) running() []*node {
	return slices.DeleteFunc(slices.Clone(d.nodes), func(n *node) bool { return !n.Running() })
}

func (d *deployment) api() *client.Client { return d.running()[0].api }

// startAll starts the agents that are down, and waits until all have the same configuration.
func (d *deployment) startAll() {
	d.t.Helper()
	d.must(d.agents.Start())
}

// catchUp waits until each running agent has all changes that any of them has.
func (d *deployment) catchUp() {
	d.t.Helper()
	d.must(d.agents.CatchUp())
}

func (d *deployment) createCluster(name wire.ClusterName) {
	d.t.Helper()
	spec := clusterSpecs[name]
	spec.Node = d.pinned[name]
	_, err := d.api().CreateCluster(d.t.Context(), wire.CreateCluster{Name: name, ClusterSpec: spec}, 0)
	d.must(err)
}

// connect waits for a cluster and opens a direct connection. It finds the cluster through a
// source without groups that is always mapped to it.
func (d *deployment) connect(name wire.ClusterName) {
	d.t.Helper()
	d.waitReady(name)
	_, err := d.api().CreateMapping(d.t.Context(), anchor(name), wire.CreateMapping{NodeTag: clusterSpecs[name].NodeTag, Cluster: name})
	d.must(err)
	d.catchUp()
	db, err := client.Open(d.t.Context(), agenttest.Config(d.agents.Agents...))
	d.must(err)
	d.cleanup(func() { db.Close() })
	d.clusters[name], _, err = db.Cluster(d.t.Context(), anchor(name))
	d.must(err)
}

func anchor(name wire.ClusterName) wire.SourceID { return wire.SourceID("anchor-" + name) }

func (d *deployment) waitReady(name wire.ClusterName) {
	d.t.Helper()
	testkit.Until(d.t, "cluster "+string(name)+" is ready", func() error {
		c, err := d.api().Cluster(d.t.Context(), name)
		if err == nil && c.Status.Phase != wire.PhaseReady {
			err = fmt.Errorf("it is %s: %s", c.Status.Phase, c.Status.Reason)
		}
		return err
	})
}

// onMaster calls f with the cluster's master until it succeeds.
func (d *deployment) onMaster(name wire.ClusterName, desc string, f func(context.Context, *redis.Client) error) {
	d.t.Helper()
	testkit.Until(d.t, desc+" on "+string(name), func() error {
		rdb, err := d.clusters[name].Redis(d.t.Context())
		if err != nil {
			return err
		}
		return f(d.t.Context(), rdb)
	})
}

// replicate waits until both replicas have everything, so that a failover loses nothing.
func (d *deployment) replicate() {
	d.t.Helper()
	testkit.Until(d.t, "the replicas have everything", func() error {
		return d.clusters[replicated].Put(d.t.Context(), []frames.Pair{{Key: "fence", Value: []byte("x")}}, frames.PutOptions{Replicas: 2})
	})
}

// info returns a number from INFO.
func info(ctx context.Context, rdb *redis.Client, field string) (int, error) {
	text, err := rdb.Info(ctx).Result()
	for line := range strings.Lines(text) {
		if value, ok := strings.CutPrefix(line, field+":"); ok {
			return strconv.Atoi(strings.TrimSpace(value))
		}
	}
	return 0, errors.Join(err, fmt.Errorf("INFO has no field %s", field))
}

func (d *deployment) masterPID(name wire.ClusterName) (pid int) {
	d.t.Helper()
	d.onMaster(name, "INFO", func(ctx context.Context, rdb *redis.Client) (err error) {
		pid, err = info(ctx, rdb, "process_id")
		return err
	})
	return pid
}

// command returns a command that uses the given agent. It is killed if it hangs.
func (d *deployment) command(n *node, program string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(d.t.Context(), testkit.PollTimeout)
	d.t.Cleanup(cancel)
	return n.Command(ctx, program, args...)
}
