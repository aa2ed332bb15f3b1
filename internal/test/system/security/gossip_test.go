package security

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// storeFrames writes n keys to cluster c. It returns the cluster's owner and a function that
// counts the remaining keys.
func storeFrames(a *agenttest.Deployment, n int) (owner int, left func() int64) {
	a.T.Helper()
	a.Agents[0].Post("/cluster/createCluster", `{"clusterName": "c", "nodeTag": "node-1", "replicas": 1, "quorum": 1, "enableMetrics": false}`)
	testkit.Eventually(a.T, func() error { return a.Agents[0].CheckPhase("c", "ready") })
	_, row := a.Agents[0].Call(http.MethodGet, "/v1/clusters/c", "")
	if _, err := fmt.Sscanf(fmt.Sprint(row["status"].(map[string]any)["owner"]), "n%d", &owner); err != nil {
		a.T.Fatal(err)
	}
	owner--
	p := a.Agents[owner]
	rdb := redis.NewClient(&redis.Options{Network: "unix", Addr: p.RedisSocket("node-1"), Password: p.Password()})
	a.T.Cleanup(func() { rdb.Close() })
	var keys []string
	for i := range n {
		keys = append(keys, fmt.Sprint("frame-", i))
		if err := rdb.Set(a.T.Context(), keys[i], "frame", 0).Err(); err != nil {
			a.T.Fatal(err)
		}
	}
	return owner, func() int64 { return rdb.Exists(a.T.Context(), keys...).Val() }
}

// awaitStatusText waits until an agent's status contains the given text.
func awaitStatusText(a *agenttest.Deployment, i int, desc string) {
	a.T.Helper()
	testkit.Eventually(a.T, func() error {
		if _, answer := a.Agents[i].Call(http.MethodGet, "/v1/status", ""); !strings.Contains(fmt.Sprint(answer), desc) {
			return fmt.Errorf("n%d does not say %q: %v", i+1, desc, answer)
		}
		return nil
	})
}

// The isolated agent keeps its cluster and frames, because Raft still reaches it.
func TestAgentThatGossipMissesKeepsItsCluster(t *testing.T) {
	t.Parallel()
	s := agenttest.NewDeployment(t, 3)
	s.StartReady()
	owner, left := storeFrames(s, 20)

	// Nobody knows its new port, and it knows none of theirs.
	isolated := s.Agents[owner]
	isolated.MustStop()
	isolated.Env = []string{"FRAMEDB_GOSSIP_BIND=" + isolated.Host + ":5012", "FRAMEDB_JOIN=" + isolated.Host + ":5012"}
	isolated.StartReady()

	leader := (owner + 1) % 3
	testkit.Eventually(t, func() error {
		s.Agents[leader].Call(http.MethodPost, "/v1/raft/transfer", fmt.Sprintf(`{"to": "n%d"}`, leader+1))
		if _, raft := s.Agents[leader].Call(http.MethodGet, "/v1/raft", ""); raft["leader"] != fmt.Sprint("n", leader+1) {
			return fmt.Errorf("n%d does not lead: %v", leader+1, raft)
		}
		return nil
	})
	awaitStatusText(s, leader, fmt.Sprintf("gossip misses agent n%d, which Raft reaches", owner+1))
	if n := left(); n != 20 {
		t.Errorf("%d of 20 frames are left", n)
	}
	_, row := s.Agents[leader].Call(http.MethodGet, "/v1/clusters/c", "")
	if got := row["status"].(map[string]any); got["owner"] != fmt.Sprint("n", owner+1) {
		t.Errorf("another agent took over: %v", got)
	}
}
