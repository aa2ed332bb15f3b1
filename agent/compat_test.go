package agent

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

	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/client/wire"
)

// forwardersEnv makes an agent of the tests run forwarders, as the real one does.
const forwardersEnv = "FRAMEDB_TEST_FORWARDERS"

// withForwarders prepares an agent whose clusters get stable addresses.
func withForwarders(t *testing.T) *proc {
	p := newProc(t)
	p.env = []string{forwardersEnv + "=1"}
	return p
}

func (p *proc) forwarders() []int {
	return slices.DeleteFunc(p.pidsOf(""), func(pid int) bool {
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		return !strings.Contains(string(line), "forwarder.conf")
	})
}

func (p *proc) killForwarders() {
	for _, pid := range p.forwarders() {
		syscall.Kill(pid, syscall.SIGKILL)
	}
}

// readyCluster creates a cluster on node-1.
func (p *proc) readyCluster(name string, replicas int) {
	p.t.Helper()
	p.post("/cluster/createCluster", fmt.Sprintf(`{"clusterName": %q, "nodeTag": "node-1", "replicas": %d, "quorum": 1, "enableMetrics": false}`, name, replicas))
	p.awaitReplicas(name, replicas)
}

func (p *proc) awaitReplicas(name string, n int) {
	p.t.Helper()
	eventually(p.t, func() error {
		info := p.post("/cluster/getClusterInfo", `{"clusterName": "`+name+`"}`).(map[string]any)
		if info["state"] != "ready" || len(info["clusterPods"].([]any)) != n {
			return fmt.Errorf("%v", info)
		}
		return nil
	})
}

// nodeEntry is the first entry of getMapping.
func (p *proc) nodeEntry(source string) (e wire.NodeEntry) {
	p.t.Helper()
	text, _ := json.Marshal(p.post("/routing/getMapping", `{"sourceId": "`+source+`"}`).(map[string]any)["framedbNodes"].([]any)[0])
	if err := json.Unmarshal(text, &e); err != nil {
		p.t.Fatal(err)
	}
	return e
}

func serviceOf(e wire.NodeEntry) string {
	return net.JoinHostPort(e.ServiceName, strconv.Itoa(e.RedisPort))
}

func (p *proc) redisSocket(name string) string {
	return filepath.Join(p.dir, datadir.SocketsDir, name+".sock")
}

func (p *proc) awaitSocket(name string, ok bool) {
	p.t.Helper()
	eventually(p.t, func() error {
		if _, err := os.Stat(p.redisSocket(name)); (err == nil) != ok {
			return fmt.Errorf("%s.sock is present: %v", name, !ok)
		}
		return nil
	})
}

// plainClient behaves like redis-py: it knows one address, and keeps its connection
// until that breaks, whatever Redis answers. go-redis reconnects after READONLY,
// which would hide faults.
type plainClient struct {
	t              *testing.T
	addr, password string
	conn           net.Conn
}

func (p *proc) plainClient(addr string) *plainClient {
	c := &plainClient{t: p.t, addr: addr, password: p.password()}
	p.t.Cleanup(c.close)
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
	eventually(c.t, func() error {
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
	p := withForwarders(t)
	p.startReady()
	p.readyCluster("c", 1)
	p.post("/routing/createMapping", `{"sourceId": "cam", "nodeTag": "node-1"}`)
	entry := p.nodeEntry("cam")
	tcp := p.plainClient(serviceOf(entry))
	clients := []*plainClient{tcp, p.plainClient(p.redisSocket("node-1")), p.plainClient(p.redisSocket("_c"))}
	frames := 0
	allWrite := func(step string, members int) {
		t.Helper()
		t.Log(step)
		p.awaitReplicas("c", members)
		for _, c := range clients {
			frames++
			c.putFrame(frames)
			c.retryUntil(fmt.Sprintf("WAIT %d 100", members-1), fmt.Sprintf(":%d", members-1))
			c.readFrame(1)
			tcp.readFrame(frames)
		}
		if now := p.nodeEntry("cam"); serviceOf(now) != serviceOf(entry) || now.MasterIP != entry.ServiceName {
			t.Fatalf("the entry was %+v and is %+v", entry, now)
		}
	}
	allWrite("at the start", 1)
	eventually(t, func() error {
		_, answer := p.call(http.MethodPost, "/discovery/getMaster", `{"framedb_id": "c"}`)
		if master, _ := answer["result"].(map[string]any); master == nil || master["masterPort"] == float64(entry.RedisPort) {
			return fmt.Errorf("getMaster does not name the member itself: %v", answer)
		}
		return nil
	})

	p.post("/replication/createReplication", `{"clusterId": "c", "replicas": 2}`)
	allWrite("after growing", 2)

	// A client that has landed on a replica is disconnected when it writes, and not before.
	first, second := p.plainClient(p.redisSocket("c-redis-node-0")), p.plainClient(p.redisSocket("c-redis-node-1"))
	stray := p.plainClient(second.addr)
	second.readFrame(1)
	stray.readFrame(1)
	stray.addr = tcp.addr
	stray.do("SET refused 1")
	p.post("/cluster/synchronizeCluster", `{"clusterName": "c"}`)
	stray.putFrame(0)
	if _, err := second.do("PING"); err != nil {
		t.Errorf("a reader of the replica was disconnected: %v", err)
	}

	first.do("SHUTDOWN NOSAVE NOW")
	second.putFrame(0)
	allWrite("after the master died", 2)

	p.post("/replication/createReplication", `{"clusterId": "c", "replicas": 1}`)
	allWrite("after shrinking, for which the master handed over", 1)
}

func TestStableAddressOutlivesAgentAndForwarder(t *testing.T) {
	t.Parallel()
	p := withForwarders(t)
	env := p.env
	p.env = nil // the cluster is made without a forwarder, as by an older agent
	p.startReady()
	p.readyCluster("c", 2)
	p.post("/routing/createMapping", `{"sourceId": "cam", "nodeTag": "node-1"}`)
	direct := p.nodeEntry("cam")
	updates := p.routingUpdates(serviceOf(direct))
	p.kill()
	p.env = env
	p.startReady()
	c := p.plainClient(serviceOf(updates(func(e wire.NodeEntry) bool { return e.RedisPort != direct.RedisPort })))
	c.putFrame(1)
	pids := p.forwarders()

	t.Log("a failover without an agent")
	p.kill()
	sentinel := p.plainClient(net.JoinHostPort(direct.ServiceIP, strconv.Itoa(direct.SentinelPort)))
	successor := p.plainClient(p.redisSocket("c-redis-node-1"))
	sentinel.retryUntil("SENTINEL SET mymaster down-after-milliseconds 2000 failover-timeout 5000", "+OK")
	p.plainClient(p.redisSocket("c-redis-node-0")).do("SHUTDOWN NOSAVE NOW")
	successor.putFrame(2)
	c.readFrame(2)
	c.putFrame(3)

	t.Log("the next agent adopts the forwarder, even without its pid file")
	pidFile := filepath.Join(p.dir, datadir.ProcessDir, "c", "forwarder.pid")
	if err := os.Remove(pidFile); err != nil {
		t.Fatal(err)
	}
	p.startReady()
	eventually(t, func() error { _, err := os.Stat(pidFile); return err })
	if now := p.forwarders(); len(now) != 1 || !slices.Equal(now, pids) {
		t.Errorf("the forwarders were %v and are %v", pids, now)
	}

	t.Log("a killed forwarder comes back on its port")
	p.killForwarders()
	c.close()
	p.post("/cluster/synchronizeCluster", `{"clusterName": "c"}`)
	c.putFrame(4)

	p.post("/cluster/removeCluster", `{"clusterName": "c"}`)
	eventually(t, func() error {
		links, err := filepath.Glob(p.redisSocket("*"))
		if left := p.forwarders(); len(left)+len(links) > 0 {
			err = errors.Join(err, fmt.Errorf("forwarders %v and sockets %v are left", left, links))
		}
		return err
	})
}

// routingUpdates subscribes to the changes of source cam. The function that it
// returns waits for an entry that matches.
func (p *proc) routingUpdates(addr string) func(func(wire.NodeEntry) bool) wire.NodeEntry {
	rdb := redis.NewClient(&redis.Options{Addr: addr, Password: p.password(), ReadTimeout: time.Minute})
	ctx, cancel := context.WithTimeout(p.t.Context(), 5*time.Minute)
	sub := rdb.Subscribe(ctx, "cam__routing_updates")
	p.t.Cleanup(func() { cancel(); sub.Close(); rdb.Close() })
	if _, err := sub.Receive(ctx); err != nil {
		p.t.Fatal(err)
	}
	return func(matches func(wire.NodeEntry) bool) wire.NodeEntry {
		for {
			msg, err := sub.ReceiveMessage(ctx)
			if err != nil {
				p.t.Fatal(err)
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
	p := withForwarders(t)
	p.startReady()
	p.readyCluster("cluster-alpha", 1)
	p.post("/routing/createMapping", `{"sourceId": "cam", "nodeTag": "node-1"}`)
	established := p.plainClient(p.redisSocket("node-1"))
	established.putFrame(1)
	updates := p.routingUpdates(serviceOf(p.nodeEntry("cam")))

	t.Log("an unused cluster does not take the tag's socket")
	p.readyCluster("aaa", 1)
	p.plainClient(p.redisSocket("node-1")).readFrame(1)

	t.Log("a writer that hears of its move does not find the former cluster at the socket")
	p.post("/routing/ressignSource", `{"sourceId": "cam", "nodeTag": "node-1", "framedb": "cluster-alpha"}`)
	moved := updates(func(e wire.NodeEntry) bool { return e.Cluster == "aaa" })
	p.plainClient(p.redisSocket("node-1")).putFrame(2)
	p.plainClient(serviceOf(moved)).readFrame(2)
	if now := p.nodeEntry("cam"); serviceOf(now) != serviceOf(moved) {
		t.Errorf("the message says %+v, getMapping %+v", moved, now)
	}

	t.Log("with two clusters in use, only the clusters have sockets")
	p.post("/routing/createMapping", `{"sourceId": "other", "nodeTag": "node-1"}`)
	p.awaitSocket("node-1", false)
	p.plainClient(p.redisSocket("_cluster-alpha")).readFrame(1)
	p.plainClient(p.redisSocket("_aaa")).readFrame(2)
	established.readFrame(1)
	if _, status := p.call(http.MethodGet, "/v1/status", ""); fmt.Sprint(status["shared_tags"]) != "[node-1]" {
		t.Errorf("status: %v", status)
	}
	p.post("/routing/removeMapping", `{"sourceId": "other", "nodeTag": "node-1"}`)
	p.awaitSocket("node-1", true)
}
