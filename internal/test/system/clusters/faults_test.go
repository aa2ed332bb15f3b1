package clusters

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

const createC = `{"clusterName": "c", "nodeTag": "node-1", "replicas": 3, "quorum": 2, "enableMetrics": false}`

func TestRestartRecoversState(t *testing.T) {
	t.Parallel()
	p := agenttest.New(t)
	free := net.JoinHostPort(p.Host, "0") // like a user's single agent, it has other ports after each start
	p.Env = []string{"FRAMEDB_RAFT_BIND=" + free, "FRAMEDB_GOSSIP_BIND=" + free}
	p.StartReady()
	p.Post("/cluster/createCluster", createC)
	p.Post("/routing/createMapping", `{"sourceId": "s", "nodeTag": "node-1"}`)
	master := redis.NewClient(&redis.Options{Network: "unix", Addr: p.RedisSocket("node-1"), Password: p.Password()})
	defer master.Close()
	if err := master.Set(context.Background(), "s?0?0__1__1x1", "frame", 0).Err(); err != nil {
		t.Fatal(err)
	}
	pids := p.PIDs("redis")
	for _, end := range []struct {
		method string
		do     func()
	}{{"SIGTERM", p.MustStop}, {"kill -9", p.Kill}} {
		end.do()
		p.StartReady()
		if now := p.PIDs("redis"); !slices.Equal(now, pids) {
			t.Errorf("after %s Redis runs as %v, was %v", end.method, now, pids)
		}
		m := p.Post("/routing/getMapping", `{"sourceId": "s"}`).(map[string]any)
		if fmt.Sprint(m["nodeTags"]) != "[node-1]" {
			t.Errorf("after %s the mapping is %v", end.method, m)
		}
		if got, err := master.Get(context.Background(), "s?0?0__1__1x1").Result(); got != "frame" {
			t.Errorf("after %s the frame is %q, %v", end.method, got, err)
		}
		p.Post("/routing/updateMapping", `{"sourceId": "s", "nodeTag": "node-1"}`)
		testkit.Eventually(t, func() error { return p.CheckPhase("c", "ready") })
	}
}

// TestAgentKillDuringCreateAndRemove kills it at many points of a create and of a
// remove; afterwards the store and the processes must agree.
func TestAgentKillDuringCreateAndRemove(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	for i := range 6 {
		after := time.Duration(20+i*i*40) * time.Millisecond
		killDuring(p, after, "/cluster/createCluster", createC)
		p.StartReady()
		awaitProcessesMatch(t, p, "create", after)
		if _, answer := p.Call(http.MethodGet, "/v1/clusters/c", ""); answer["code"] == "not_found" {
			p.Post("/cluster/createCluster", createC)
		}
		killDuring(p, after/2, "/cluster/removeCluster", `{"clusterName": "c"}`)
		p.StartReady()
		awaitProcessesMatch(t, p, "remove", after/2)
		if _, answer := p.Call(http.MethodGet, "/v1/clusters/c", ""); answer["code"] != "not_found" {
			p.Post("/cluster/removeCluster", `{"clusterName": "c"}`)
		}
	}
}

// killDuring sends a request and kills the agent shortly afterwards. It ignores the
// response.
func killDuring(p *agenttest.Agent, after time.Duration, path, body string) {
	p.T.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		res, err := http.Post("http://"+p.Addr()+path, "application/json", strings.NewReader(body))
		if err == nil {
			res.Body.Close()
		}
	}()
	<-time.After(after)
	p.Kill()
	<-done
}

// awaitProcessesMatch waits until the running processes match the store.
func awaitProcessesMatch(t *testing.T, p *agenttest.Agent, phase string, after time.Duration) {
	t.Helper()
	testkit.Eventually(t, func() error {
		status, answer := p.Call(http.MethodGet, "/v1/clusters/c", "")
		pids := p.PIDs("redis")
		if status == http.StatusNotFound {
			pids = append(pids, p.ForwarderPIDs()...)
			left, _ := os.ReadDir(filepath.Join(p.Dir, "process"))
			left = slices.DeleteFunc(left, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), ".used-ports.json") })
			if len(pids) != 0 || len(left) != 0 {
				return fmt.Errorf("killed %v into %s: the store has nothing, but %d processes and %v are there", after, phase, len(pids), left)
			}
			return nil
		}
		if err := p.CheckPhase("c", "ready"); err != nil {
			return fmt.Errorf("killed %v into %s: %v", after, phase, err)
		}
		if len(pids) != 6 {
			return fmt.Errorf("killed %v into %s: %d processes for %v", after, phase, len(pids), answer["name"])
		}
		return nil
	})
}

// TestMasterKillKeepsAcknowledgedWrites writes with WAIT 1 while the master is killed.
// Acknowledged writes survive, and the mapping and the socket move to the new master.
func TestMasterKillKeepsAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	p := startWithoutForwarders(t) // so the mapping names the master itself
	p.Post("/cluster/createCluster", createC)
	p.Post("/routing/createMapping", `{"sourceId": "s", "nodeTag": "node-1"}`)
	before := p.Post("/discovery/getClusterMaster", `{"clusterName": "c"}`).(map[string]any)
	socket := p.RedisSocket("node-1")
	writer := redis.NewClient(&redis.Options{Network: "unix", Addr: socket, Password: p.Password(), MaxRetries: -1, PoolSize: 1})
	defer writer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Minute)
	defer cancel()

	acked := map[string]bool{}
	killed, after := false, 0
	for i := 0; after < 200; i++ {
		if ctx.Err() != nil {
			t.Fatalf("writing does not go on after the failover: %d acknowledged", len(acked))
		}
		if i >= 300 && !killed {
			killed = true
			syscall.Kill(serverPID(t, writer), syscall.SIGKILL)
		}
		key := fmt.Sprint("s?0?0__", i, "__1x1")
		if writeOnTwo(ctx, writer, key) {
			acked[key] = true
			if killed {
				after++
			}
		}
	}
	var now map[string]any
	testkit.Eventually(t, func() error {
		_, answer := p.Call(http.MethodPost, "/discovery/getClusterMaster", `{"clusterName": "c"}`)
		if now, _ = answer["result"].(map[string]any); now == nil || now["masterPort"] == before["masterPort"] {
			return fmt.Errorf("no new master: %v", answer)
		}
		return nil
	})
	// A fresh client: this one's pool repeats its last dial error for a while.
	reader := redis.NewClient(&redis.Options{Network: "unix", Addr: socket, Password: p.Password()})
	defer reader.Close()
	for key := range acked {
		if got, err := reader.Get(ctx, key).Result(); got != key {
			leads, _ := os.Readlink(socket)
			t.Fatalf("%s was acknowledged and is lost: %q %v; the socket leads to %s, the master is %v", key, got, err, leads, now)
		}
	}
	testkit.Eventually(t, func() error {
		m := p.Post("/routing/getMapping", `{"sourceId": "s"}`).(map[string]any)["framedbNodes"].([]any)[0].(map[string]any)
		if m["redisPort"] != now["masterPort"] {
			return fmt.Errorf("the mapping says port %v, the master has %v", m["redisPort"], now["masterPort"])
		}
		return p.CheckPhase("c", "ready")
	})
}

// writeOnTwo reports whether the master and a replica have the key.
func writeOnTwo(ctx context.Context, c *redis.Client, key string) bool {
	pipe := c.Pipeline()
	set := pipe.Set(ctx, key, key, 0)
	replicas := pipe.Do(ctx, "WAIT", 1, 500)
	_, err := pipe.Exec(ctx)
	n, _ := replicas.Int()
	return err == nil && set.Err() == nil && n >= 1
}

func serverPID(t *testing.T, c *redis.Client) int {
	t.Helper()
	info, err := c.Info(context.Background(), "server").Result()
	if err != nil {
		t.Fatal(err)
	}
	var pid int
	for line := range strings.Lines(info) {
		fmt.Sscanf(line, "process_id:%d", &pid)
	}
	return pid
}
