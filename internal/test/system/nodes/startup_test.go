package nodes

import (
	"bytes"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestStartupErrorsNameRemedy(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	running := agenttest.New(t)
	running.StartReady()
	cases := []struct {
		name string
		args []string
		env  []string
		want string
	}{
		{"port taken", []string{"--listen", taken.Addr().String()}, nil, "--listen"},
		{"two agents on one directory", []string{"--data-dir", running.Dir}, nil, "another agent runs on"},
		{"redis-server is missing", nil, []string{"FRAMEDB_REDIS_SERVER=/nonexistent/redis-server"}, "install"},
		{"directory is a file", []string{"--data-dir", "/dev/null"}, nil, "data_dir"},
		{"unknown key", nil, []string{"FRAMEDB_LISTN=x"}, "FRAMEDB_LISTN"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			p := agenttest.New(t)
			p.Env = c.env
			if reported := p.RunFailing(c.args...); !strings.Contains(reported, c.want) {
				t.Errorf("the agent says\n%s\nwhich lacks %q", reported, c.want)
			}
		})
	}
	if _, answer := running.Call(http.MethodGet, "/healthz", ""); answer["status"] != "ok" {
		t.Errorf("the first agent is hurt: %v", answer)
	}
}

// TestAgentStartsAndStopsInOrder reads the order off the log.
func TestAgentStartsAndStopsInOrder(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.DebugLog, "FRAMEDB_LOG_FORMAT=json")
	p.MustStop()
	want := []string{"data directory", "API tokens", "TCP listener", "unix listener", "locks of folders", "process driver", "Sentinel connections",
		"Raft store", "disk usage", "buckets", "objects", "last segments", "disk space", "object cache", "backup targets", "other disks", "bucket monitor",
		"shared memory", "ingest", "connections for local sources", "consumers", "gossip", "room for members", "free disk",
		"connections for placement", "trials of cameras", "actors", "database addresses",
		"clocks", "sizes", "REST API", "registration", "registration of the node's traits"}
	if got := loggedComponents(p, "started"); !slices.Equal(got, want) {
		t.Errorf("started in the order\n%v, want\n%v", got, want)
	}
	slices.Reverse(want)
	if got := loggedComponents(p, "stopping"); !slices.Equal(got, want) {
		t.Errorf("stopped in the order\n%v, want\n%v", got, want)
	}
	if _, err := os.Stat(p.Dir + "/agent.sock"); !os.IsNotExist(err) {
		t.Errorf("the socket is left: %v", err)
	}
}

// loggedComponents returns the components that were logged with msg, in order.
func loggedComponents(p *agenttest.Agent, msg string) []string {
	var parts []string
	for line := range bytes.Lines([]byte(p.Log.All())) {
		var entry struct{ Msg, Part string }
		if json.Unmarshal(line, &entry) == nil && entry.Msg == msg && entry.Part != "" {
			parts = append(parts, entry.Part)
		}
	}
	return parts
}

func TestAgentWarnsOfAnAnonymousRole(t *testing.T) {
	t.Parallel()
	for role, warns := range map[string]bool{"admin": true, "none": false} {
		p := agenttest.Start(t, "FRAMEDB_ANONYMOUS_ROLE="+role)
		p.MustStop()
		if warned := strings.Contains(p.Log.All(), "without a token"); warned != warns {
			t.Errorf("%s: warned %v, want %v", role, warned, warns)
		}
	}
}

// TestTemporaryAgentLeavesNothing runs `framedb agent --dev` without a data directory.
func TestTemporaryAgentLeavesNothing(t *testing.T) {
	t.Parallel()
	p := agenttest.New(t)
	p.Env = []string{"TMPDIR=" + p.Dir}
	p.StartReady("--data-dir", "")
	p.Post("/cluster/createCluster", `{"clusterName": "c", "nodeTag": "node-1", "replicas": 3, "quorum": 2, "enableMetrics": false}`)
	p.MustStop()
	if left, _ := os.ReadDir(p.Dir); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
	if pids := p.PIDs(""); len(pids) != 0 {
		t.Errorf("got the processes %v, want none left", pids)
	}
}

// With the port 0, other agents and clients need the port that the system has chosen.
func TestAgentRegistersTheFreePortOfItsAPI(t *testing.T) {
	t.Parallel()
	p := agenttest.New(t)
	p.StartReady("--listen", p.Host+":0")

	nodes, err := p.Client().Nodes(t.Context())
	if err != nil || len(nodes) != 1 {
		t.Fatalf("got the nodes %+v, %v; want one", nodes, err)
	}

	api, err := client.New(client.Config{Addrs: []string{nodes[0].Address}, AddrsOnly: true, RetryFor: -1})
	agenttest.Must(t, err)
	defer api.Close()
	if err := api.Ping(t.Context()); err != nil {
		t.Errorf("got %v at the registered address, want an answer", err)
	}
}
