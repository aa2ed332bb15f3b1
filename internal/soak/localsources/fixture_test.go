package localsources

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/leaktest"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

func TestMain(m *testing.M) {
	agenttest.RunCommand(agent.Version(), agent.AddCommands)
	leaktest.Main(m)
}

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
	name string
	db   *client.FrameDB
}

// newNode starts a deployment, or joins that of first as an agent that does not vote.
func newNode(t *testing.T, name string, first *node, env ...string) *node {
	password := filepath.Join(t.TempDir(), "password")
	must(t, os.WriteFile(password, []byte("local-sources"), 0o600))
	n := &node{name: name, Agent: agenttest.New(t, append(env, "FRAMEDB_NODE_NAME="+name, "FRAMEDB_NODE_TAG="+name,
		"FRAMEDB_PASSWORD_FILE="+password, "FRAMEDB_MAX_VOTERS=1", fmt.Sprint("FRAMEDB_SHARED_MEMORY_BYTES=", memory))...)}
	if first != nil {
		n.Env = append(n.Env, "FRAMEDB_EXPECT=0", "FRAMEDB_JOIN="+first.Gossip())
	}
	n.start(t)
	var err error
	n.db, err = client.Open(t.Context(), client.Config{Addrs: []string{"unix://" + n.Socket()}, AddrsOnly: true, RetryFor: polltest.Timeout})
	must(t, err)
	t.Cleanup(func() { n.db.Close() })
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
	ctx, cancel := context.WithTimeout(t.Context(), polltest.Timeout)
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
	polltest.Until(t, "cluster "+string(name), func() error { // the leader may not know the node's tag yet
		_, err := n.db.Client().CreateCluster(t.Context(), wire.CreateCluster{Name: name, ClusterSpec: spec}, polltest.Timeout)
		return err
	})
}

// catchUp waits until the node has the changes that another one has.
func (n *node) catchUp(t *testing.T, with *node) {
	t.Helper()
	want, err := with.db.Client().Status(t.Context())
	must(t, err)
	polltest.Until(t, n.name+" catches up", polltest.Holds(func() bool {
		status, _ := n.db.Client().Status(t.Context())
		return status.Index >= want.Index
	}))
}

// address returns the host and port of the REST API.
func (n *node) address(t *testing.T) string {
	t.Helper()
	nodes, err := n.db.Client().Nodes(t.Context())
	must(t, err)
	for _, other := range nodes {
		if string(other.Name) == n.name {
			return other.Address
		}
	}
	t.Fatalf("%s is not among %+v", n.name, nodes)
	return ""
}

// metric returns the value of framedb_shared_memory_<name>.
func (n *node) metric(t *testing.T, name string) int {
	t.Helper()
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	res, err := web.Get("http://" + n.address(t) + "/metrics")
	must(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	must(t, err)
	_, rest, _ := strings.Cut(string(text), "\nframedb_shared_memory_"+name+" ")
	line, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(line, 64)
	must(t, err)
	return int(value)
}

// awaitUse waits until frames take up at most so many bytes of shared memory.
func (n *node) awaitUse(t *testing.T, metric string, limit int) {
	t.Helper()
	polltest.Until(t, "shared memory is freed", func() error {
		if used := n.metric(t, metric); used > limit {
			return fmt.Errorf("%s is %d, want at most %d", metric, used, limit)
		}
		return nil
	})
}

// run runs a program that uses the node's agent, and returns its output.
func (n *node) run(t *testing.T, env string, line ...string) ([]byte, error) {
	cmd, stderr := exec.CommandContext(patient(t), line[0], line[1:]...), new(strings.Builder)
	cmd.Env, cmd.Stderr = append(agenttest.Environ(), "FRAMEDB_ADDR=unix://"+n.Socket(), env), stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, stderr)
	}
	return out, err
}

// clients are the programs of one version.
type clients struct{ tree, binary string }

func current() clients { return clients{"../../..", agenttest.Binary()} }

func (c clients) command(t *testing.T, at *node, args ...string) ([]byte, error) {
	return at.run(t, "", append([]string{c.binary}, args...)...)
}

// python runs a script that has the variables args, db and out.
func (c clients) python(t *testing.T, at *node, script string, args ...string) ([]byte, error) {
	const start = "import framedb, sys\nargs, db, out = sys.argv[1:], framedb.connect(retry_for=120), sys.stdout.buffer\n"
	return at.run(t, "PYTHONPATH="+filepath.Join(c.tree, "client/python/src"), append([]string{"python3", "-B", "-c", start + script}, args...)...)
}
