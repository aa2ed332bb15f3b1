package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func (a *api) wantMetrics(lines ...string) {
	a.t.Helper()
	page := a.get("/metrics").want(a.t, 200).body
	for _, line := range lines {
		if !strings.Contains(page, "\n"+line+"\n") {
			a.t.Errorf("got no line %s, want it", line)
		}
	}
}

func TestInstanceMetricsCountRESTRequests(t *testing.T) {
	t.Parallel()
	a, _ := withRedis(t, 1)
	const objects = "/v1/framedbs/real/objects"
	a.do("PUT", objects+"/a", "0123456789").want(t, 201)
	a.do("PUT", "/v1/framedbs/real-redis-node-0/objects/b", "01234").want(t, 201)
	a.do("PUT", objects+"/c", "", wire.HeaderCopySource, "real/a").want(t, 201)
	a.do("GET", objects+"/a", "", "Range", "bytes=0-3").want(t, 206)
	a.get(objects+"/missing").want(t, 404)
	many := a.post("/v1/framedbs/real/get-many", `{"keys":["a","b"]}`).want(t, 200)
	a.do("DELETE", objects+"/a", "").want(t, 204)

	const cluster = `framedb_id="real",kind="memory"`
	a.wantMetrics(
		`framedb_build_info{node="n1",version="v1.2.3"} 1`,
		`framedb_instance_requests_total{api="rest",`+cluster+`,operation="put"} 2`,
		`framedb_instance_requests_total{api="rest",`+cluster+`,operation="copy"} 1`,
		`framedb_instance_requests_total{api="rest",`+cluster+`,operation="delete"} 1`,
		`framedb_instance_request_seconds_count{api="rest",`+cluster+`,operation="get"} 2`,
		`framedb_instance_received_bytes_total{api="rest",`+cluster+`,operation="put"} 15`,
		`framedb_instance_sent_bytes_total{api="rest",`+cluster+`,operation="get"} 4`,
		`framedb_instance_sent_bytes_total{api="rest",`+cluster+`,operation="get_many"} `+fmt.Sprint(len(many.body)),
		`framedb_instance_errors_total{api="rest",fault="client",`+cluster+`,operation="get"} 1`,
		`framedb_instance_errors_total{api="rest",fault="server",`+cluster+`,operation="get"} 0`,
	)
}

func TestInstanceMetricsNameOnlyExistingInstances(t *testing.T) {
	a, _, _ := withTokens(t, tokenFile)
	a.populate()
	for _, id := range []string{"alpha", "stranger-1", "stranger%00", "stranger%FF"} {
		a.get("/v1/framedbs/"+id+"/objects/a").want(t, 401)
	}
	a.wantMetrics(
		`framedb_instance_requests_total{api="rest",framedb_id="(unknown)",kind="unknown",operation="get"} 3`,
		`framedb_instance_requests_total{api="rest",framedb_id="alpha",kind="memory",operation="get"} 1`,
	)

	a.do("DELETE", "/v1/clusters/alpha", "", "Authorization", "Bearer "+adminToken).want(t, 200)
	for line := range strings.Lines(a.get("/metrics").body) {
		if strings.Contains(line, "alpha") || strings.Contains(line, "stranger") {
			t.Fatalf("got %s, want no series of a removed or unknown instance", line)
		}
	}
}

func TestTrafficNamesAgentsThatLackTheRoute(t *testing.T) {
	older := httptest.NewServer(http.NotFoundHandler())
	defer older.Close()
	a := newAPI(t, func(cfg *httpapiConfig) {
		cfg.Members = func() []wire.Member {
			return []wire.Member{{Name: "n1", Alive: true}, {Name: "older", Alive: true, Address: older.Listener.Addr().String()}, {Name: "dead"}}
		}
	})

	if got := a.get("/v1/traffic").want(t, 200).body; !strings.Contains(got, `"uncounted":["older"]`) || strings.Count(got, `"node"`) != 1 {
		t.Errorf("got %s, want the totals of n1, and the older agent as uncounted", got)
	}
}

// wantTotals checks a part of this agent's totals.
func (a *api) wantTotals(want string) {
	a.t.Helper()
	if got := a.get("/v1/traffic/node").want(a.t, 200).body; !strings.Contains(got, want) {
		a.t.Errorf("got %s, want %s", got, want)
	}
}

func TestTrafficLeavesTheBytesOfClustersToRedis(t *testing.T) {
	t.Parallel()
	a, _ := withRedis(t, 1)
	a.do("PUT", "/v1/framedbs/real/objects/a", "0123456789").want(t, 201)
	a.get("/v1/framedbs/real/objects/a").want(t, 200)

	a.wantTotals(`"requests":2,"received_bytes":0,"sent_bytes":0}`)
}

func TestTrafficCountsTheBytesOfADatabase(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := withObjects(t)
	upload := uploadOf("a", "0123456789")
	a.post("/v1/framedbs/corpus/put-many", upload).want(t, 200)
	archive := a.get("/v1/framedbs/corpus/tar").want(t, 200).body

	a.wantTotals(fmt.Sprintf(`"requests":2,"received_bytes":%d,"sent_bytes":%d}`, len(upload), len(archive)))
}

func TestUnreachableClusterHasNoUsageOrTraffic(t *testing.T) {
	t.Parallel()
	a := newAPI(t)
	a.store.applied = nil
	a.store.must(t, state.CreateClusters{Names: []wire.ClusterName{"alpha"}, Spec: wire.ClusterSpec{NodeTag: "node-1", Replicas: 1, Quorum: 1}})
	a.store.must(t, state.ReportCluster{Name: "alpha", Status: wire.ClusterStatus{Phase: wire.PhaseReady, ObservedGeneration: 1}, Instances: []wire.Instance{{
		ID: "alpha-redis-node-0", Kind: wire.KindMemory, Cluster: "alpha", NodeTag: "node-1", Node: "n1",
		Role: wire.RoleMaster, Health: wire.HealthHealthy, Host: "127.0.0.1", Port: 1, SentinelPort: 1, // nobody answers there
	}}})

	a.get("/v1/clusters/absent/usage").want(t, 404)
	if got := a.get("/v1/clusters/alpha/usage").want(t, 200).body; !strings.Contains(got, `"unreachable"`) {
		t.Errorf("got %s, want an unreachable member", got)
	}
	if got := a.get("/v1/traffic").want(t, 200).body; strings.Count(got, `"run"`) != 1 {
		t.Errorf("got %s, want only the agent's totals", got)
	}
}

// brokenWriter accepts a status, but no body.
type brokenWriter struct{ http.ResponseWriter }

func (brokenWriter) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestInstanceMetricsCountAFailureAfterTheStatus(t *testing.T) {
	t.Parallel()
	a, _ := withRedis(t, 1)
	const object = "/v1/framedbs/real/objects/a"
	a.do("PUT", object, "0123456789").want(t, 201)

	a.server.Handler().ServeHTTP(brokenWriter{httptest.NewRecorder()}, httptest.NewRequest("GET", "http://agent"+object, nil))
	a.wantMetrics(`framedb_instance_errors_total{api="rest",fault="server",framedb_id="real",kind="memory",operation="get"} 1`)
}
