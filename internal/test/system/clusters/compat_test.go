package clusters

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func killForwarders(p *agenttest.Agent) {
	for _, pid := range p.ForwarderPIDs() {
		syscall.Kill(pid, syscall.SIGKILL)
	}
}

// readyCluster creates a cluster on node-1.
func readyCluster(p *agenttest.Agent, name string, replicas int) {
	p.T.Helper()
	p.Post("/cluster/createCluster", fmt.Sprintf(`{"clusterName": %q, "nodeTag": "node-1", "replicas": %d, "quorum": 1, "enableMetrics": false}`, name, replicas))
	awaitReplicas(p, name, replicas)
}

func awaitReplicas(p *agenttest.Agent, name string, n int) {
	p.T.Helper()
	testkit.Eventually(p.T, func() error {
		info := p.Post("/cluster/getClusterInfo", `{"clusterName": "`+name+`"}`).(map[string]any)
		if info["state"] != "ready" || len(info["clusterPods"].([]any)) != n {
			return fmt.Errorf("%v", info)
		}
		return nil
	})
}

// nodeEntry is the first entry of getMapping.
func nodeEntry(p *agenttest.Agent, source string) (e wire.NodeEntry) {
	p.T.Helper()
	text, _ := json.Marshal(p.Post("/routing/getMapping", `{"sourceId": "`+source+`"}`).(map[string]any)["framedbNodes"].([]any)[0])
	if err := json.Unmarshal(text, &e); err != nil {
		p.T.Fatal(err)
	}
	return e
}

func serviceOf(e wire.NodeEntry) string {
	return net.JoinHostPort(e.ServiceName, strconv.Itoa(e.RedisPort))
}

func awaitSocket(p *agenttest.Agent, name string, ok bool) {
	p.T.Helper()
	testkit.Eventually(p.T, func() error {
		if _, err := os.Stat(p.RedisSocket(name)); (err == nil) != ok {
			return fmt.Errorf("%s.sock is present: %v", name, !ok)
		}
		return nil
	})
}

// plainClient behaves like redis-py: it knows one address, and keeps its connection
// until that breaks, whatever Redis answers. go-redis reconnects after READONLY,
// which would hide faults.
type plainClient struct {
	t              testing.TB
	addr, password string
	conn           net.Conn
}

func newPlainClient(p *agenttest.Agent, addr string) *plainClient {
	c := &plainClient{t: p.T, addr: addr, password: p.Password()}
	p.T.Cleanup(c.close)
	return c
}

func (c *plainClient) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// do sends a command whose reply is one line.
func (c *plainClient) do(command string) (reply string, err error) {
	if c.conn == nil {
		network := "tcp"
		if filepath.IsAbs(c.addr) {
			network = "unix"
		}
		if c.conn, err = net.Dial(network, c.addr); err != nil {
			return "", err
		}
		if _, err := c.do("AUTH " + c.password); err != nil {
			return "", err
		}
	}
	c.conn.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprint(c.conn, command, "\r\n")
	for b := make([]byte, 1); !strings.HasSuffix(reply, "\r\n"); reply += string(b) {
		if _, err := c.conn.Read(b); err != nil {
			c.close()
			return "", err
		}
	}
	return strings.TrimSpace(reply), nil
}

// retryUntil repeats a command until its reply begins with want.
func (c *plainClient) retryUntil(command, want string) {
	c.t.Helper()
	testkit.Eventually(c.t, func() error {
		if got, err := c.do(command); !strings.HasPrefix(got, want) {
			return fmt.Errorf("%s at %s: got %q, %v; want %s", command, c.addr, got, err, want)
		}
		return nil
	})
}

func (c *plainClient) putFrame(n int) {
	c.t.Helper()
	c.retryUntil(fmt.Sprintf("MSET cam?0?0__%d__1x1 pixels ref__cam?0?0__%[1]d 1", n), "+OK")
}

func (c *plainClient) readFrame(n int) {
	c.t.Helper()
	c.retryUntil(fmt.Sprintf("STRLEN cam?0?0__%d__1x1", n), ":6")
}

func TestClientsWithOneAddressKeepWriting(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	readyCluster(p, "c", 1)
	p.Post("/routing/createMapping", `{"sourceId": "cam", "nodeTag": "node-1"}`)
	entry := nodeEntry(p, "cam")
	tcp := newPlainClient(p, serviceOf(entry))
	clients := []*plainClient{tcp, newPlainClient(p, p.RedisSocket("node-1")), newPlainClient(p, p.RedisSocket("_c"))}
	frames := 0
	allWrite := func(step string, members int) {
		t.Helper()
		t.Log(step)
		awaitReplicas(p, "c", members)
		for _, c := range clients {
			frames++
			c.putFrame(frames)
			c.retryUntil(fmt.Sprintf("WAIT %d 100", members-1), fmt.Sprintf(":%d", members-1))
			c.readFrame(1)
			tcp.readFrame(frames)
		}
		if now := nodeEntry(p, "cam"); serviceOf(now) != serviceOf(entry) || now.MasterIP != entry.ServiceName {
			t.Fatalf("the entry was %+v and is %+v", entry, now)
		}
	}
	allWrite("at the start", 1)
	testkit.Eventually(t, func() error {
		_, answer := p.Call(http.MethodPost, "/discovery/getMaster", `{"framedb_id": "c"}`)
		if master, _ := answer["result"].(map[string]any); master == nil || master["masterPort"] == float64(entry.RedisPort) {
			return fmt.Errorf("getMaster does not name the member itself: %v", answer)
		}
		return nil
	})

	p.Post("/replication/createReplication", `{"clusterId": "c", "replicas": 2}`)
	allWrite("after growing", 2)

	// A client that has landed on a replica is disconnected when it writes, and not before.
	first, second := newPlainClient(p, p.RedisSocket("c-redis-node-0")), newPlainClient(p, p.RedisSocket("c-redis-node-1"))
	stray := newPlainClient(p, second.addr)
	second.readFrame(1)
	stray.readFrame(1)
	stray.addr = tcp.addr
	stray.do("SET refused 1")
	p.Post("/cluster/synchronizeCluster", `{"clusterName": "c"}`)
	stray.putFrame(0)
	if _, err := second.do("PING"); err != nil {
		t.Errorf("a reader of the replica was disconnected: %v", err)
	}

	first.do("SHUTDOWN NOSAVE NOW")
	second.putFrame(0)
	allWrite("after the master died", 2)

	p.Post("/replication/createReplication", `{"clusterId": "c", "replicas": 1}`)
	allWrite("after shrinking, for which the master handed over", 1)
}

func TestStableAddressOutlivesAgentAndForwarder(t *testing.T) {
	t.Parallel()
	p := startWithoutForwarders(t) // the cluster is made without a forwarder, as by an older agent
	readyCluster(p, "c", 2)
	p.Post("/routing/createMapping", `{"sourceId": "cam", "nodeTag": "node-1"}`)
	direct := nodeEntry(p, "cam")
	updates := routingUpdates(p, serviceOf(direct))
	p.Kill()
	p.Env = nil
	p.StartReady()
	c := newPlainClient(p, serviceOf(updates(func(e wire.NodeEntry) bool { return e.RedisPort != direct.RedisPort })))
	c.putFrame(1)
	pids := p.ForwarderPIDs()

	t.Log("a failover without an agent")
	p.Kill()
	sentinel := newPlainClient(p, net.JoinHostPort(direct.ServiceIP, strconv.Itoa(direct.SentinelPort)))
	successor := newPlainClient(p, p.RedisSocket("c-redis-node-1"))
	sentinel.retryUntil("SENTINEL SET mymaster down-after-milliseconds 2000 failover-timeout 5000", "+OK")
	newPlainClient(p, p.RedisSocket("c-redis-node-0")).do("SHUTDOWN NOSAVE NOW")
	successor.putFrame(2)
	c.readFrame(2)
	c.putFrame(3)

	t.Log("the next agent adopts the forwarder, even without its pid file")
	pidFile := filepath.Join(p.ClusterDir("c"), "forwarder.pid")
	if err := os.Remove(pidFile); err != nil {
		t.Fatal(err)
	}
	p.StartReady()
	testkit.Eventually(t, func() error { _, err := os.Stat(pidFile); return err })
	if now := p.ForwarderPIDs(); len(now) != 1 || !slices.Equal(now, pids) {
		t.Errorf("the forwarders were %v and are %v", pids, now)
	}

	t.Log("a killed forwarder comes back on its port")
	killForwarders(p)
	c.close()
	p.Post("/cluster/synchronizeCluster", `{"clusterName": "c"}`)
	c.putFrame(4)

	p.Post("/cluster/removeCluster", `{"clusterName": "c"}`)
	testkit.Eventually(t, func() error {
		links, err := filepath.Glob(p.RedisSocket("*"))
		if left := p.ForwarderPIDs(); len(left)+len(links) > 0 {
			err = errors.Join(err, fmt.Errorf("forwarders %v and sockets %v are left", left, links))
		}
		return err
	})
}

// routingUpdates subscribes to the changes of source cam. The function that it
// returns waits for an entry that matches.
func routingUpdates(p *agenttest.Agent, addr string) func(func(wire.NodeEntry) bool) wire.NodeEntry {
	rdb := redis.NewClient(&redis.Options{Addr: addr, Password: p.Password(), ReadTimeout: time.Minute})
	ctx, cancel := context.WithTimeout(p.T.Context(), 5*time.Minute)
	sub := rdb.Subscribe(ctx, "cam__routing_updates")
	p.T.Cleanup(func() { cancel(); sub.Close(); rdb.Close() })
	if _, err := sub.Receive(ctx); err != nil {
		p.T.Fatal(err)
	}
	return func(matches func(wire.NodeEntry) bool) wire.NodeEntry {
		for {
			msg, err := sub.ReceiveMessage(ctx)
			if err != nil {
				p.T.Fatal(err)
			}
			var update struct{ Payload []wire.NodeEntry }
			if json.Unmarshal([]byte(msg.Payload), &update) == nil && matches(update.Payload[0]) {
				return update.Payload[0]
			}
		}
	}
}

func TestCompatClientsFollowSourceToSecondCluster(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	readyCluster(p, "cluster-alpha", 1)
	p.Post("/routing/createMapping", `{"sourceId": "cam", "nodeTag": "node-1"}`)
	established := newPlainClient(p, p.RedisSocket("node-1"))
	established.putFrame(1)
	updates := routingUpdates(p, serviceOf(nodeEntry(p, "cam")))

	t.Log("an unused cluster does not take the tag's socket")
	readyCluster(p, "aaa", 1)
	newPlainClient(p, p.RedisSocket("node-1")).readFrame(1)

	t.Log("a writer that hears of its move does not find the former cluster at the socket")
	p.Post("/routing/ressignSource", `{"sourceId": "cam", "nodeTag": "node-1", "framedb": "cluster-alpha"}`)
	moved := updates(func(e wire.NodeEntry) bool { return e.Cluster == "aaa" })
	newPlainClient(p, p.RedisSocket("node-1")).putFrame(2)
	newPlainClient(p, serviceOf(moved)).readFrame(2)
	if now := nodeEntry(p, "cam"); serviceOf(now) != serviceOf(moved) {
		t.Errorf("the message says %+v, getMapping %+v", moved, now)
	}

	t.Log("with two clusters in use, only the clusters have sockets")
	p.Post("/routing/createMapping", `{"sourceId": "other", "nodeTag": "node-1"}`)
	awaitSocket(p, "node-1", false)
	newPlainClient(p, p.RedisSocket("_cluster-alpha")).readFrame(1)
	newPlainClient(p, p.RedisSocket("_aaa")).readFrame(2)
	established.readFrame(1)
	if _, status := p.Call(http.MethodGet, "/v1/status", ""); fmt.Sprint(status["shared_tags"]) != "[node-1]" {
		t.Errorf("status: %v", status)
	}
	p.Post("/routing/removeMapping", `{"sourceId": "other", "nodeTag": "node-1"}`)
	awaitSocket(p, "node-1", true)
}
