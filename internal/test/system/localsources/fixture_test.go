package localsources

import (
	"context"
	"fmt"
	"strconv"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// Each agent has 64 MiB of shared memory, so local sources have room for 24 large frames and
// a tiny one.
const (
	memory       = 64 << 20
	small, large = 100 << 10, 2<<20 - 4<<10
	largeThatFit = 24
)

// node is an agent with a client that uses no other agent. Its name is also its tag, and the
// name of its first cluster.
type node struct {
	*agenttest.Agent
	deployment *agenttest.Deployment
	name       string
	db         *client.FrameDB
}

// newNode starts a deployment, or joins that of first as an agent that does not vote.
func newNode(t *testing.T, name string, first *node, env ...string) *node {
	n := &node{name: name}
	if first == nil {
		n.deployment = agenttest.NewDeployment(t, 1, agenttest.QuickSpill, "FRAMEDB_MAX_VOTERS=1", fmt.Sprint("FRAMEDB_SHARED_MEMORY_BYTES=", memory))
		n.Agent = n.deployment.Agents[0]
	} else {
		n.deployment = first.deployment
		n.Agent = n.deployment.Add("")
	}
	n.Name, n.Env = wire.NodeName(name), append(env, "FRAMEDB_NODE_TAG="+name)
	n.deployment.StartReady()

	n.db = n.Open()
	n.createCluster(t, wire.ClusterName(name), 1)
	return n
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// patient returns a context that ends if the test hangs.
func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
	t.Cleanup(cancel)
	return ctx
}

func (n *node) start(t *testing.T) {
	t.Helper()
	must(t, n.Start())
	must(t, n.WaitReady())
}

func (n *node) createCluster(t *testing.T, name wire.ClusterName, members int) {
	t.Helper()
	spec := wire.ClusterSpec{NodeTag: wire.NodeTag(n.name), Replicas: members, Quorum: members/2 + 1}
	testkit.Until(t, "cluster "+string(name), func() error { // the leader may not know the node's tag yet
		_, err := n.db.Client().CreateCluster(t.Context(), wire.CreateCluster{Name: name, ClusterSpec: spec}, testkit.PollTimeout)
		return err
	})
}

// catchUp waits until the node has the changes that another one has.
func (n *node) catchUp(t *testing.T, with *node) {
	t.Helper()
	want, err := with.db.Client().Status(t.Context())
	must(t, err)
	testkit.Until(t, n.name+" catches up", testkit.Holds(func() bool {
		status, _ := n.db.Client().Status(t.Context())
		return status.Index >= want.Index
	}))
}

// metric returns the value of framedb_shared_memory_<name>.
func (n *node) metric(t *testing.T, name string) int {
	t.Helper()
	value, err := strconv.ParseFloat(n.Metric("framedb_shared_memory_"+name), 64)
	must(t, err)
	return int(value)
}

// awaitUse waits until frames take up at most so many bytes of shared memory.
func (n *node) awaitUse(t *testing.T, metric string, limit int) {
	t.Helper()
	testkit.Until(t, "shared memory is freed", func() error {
		if used := n.metric(t, metric); used > limit {
			return fmt.Errorf("%s is %d, want at most %d", metric, used, limit)
		}
		return nil
	})
}

// run runs a program that uses the node's agent, and returns its output.
func (n *node) run(t *testing.T, env string, line ...string) ([]byte, error) {
	cmd := n.Command(patient(t), line[0], line[1:]...)
	cmd.Env = append(cmd.Env, env)
	return agenttest.Output(cmd)
}

func (n *node) command(t *testing.T, args ...string) ([]byte, error) {
	return n.run(t, "", append([]string{agenttest.Binary()}, args...)...)
}

// python runs a script that has the variables args, db and out.
func (n *node) python(t *testing.T, script string, args ...string) ([]byte, error) {
	const start = "import framedb, sys\nargs, db, out = sys.argv[1:], framedb.connect(retry_for=120), sys.stdout.buffer\n"
	return n.run(t, "PYTHONPATH="+agenttest.RepoPath(t, "client/python/src"), append([]string{"python3", "-B", "-c", start + script}, args...)...)
}
