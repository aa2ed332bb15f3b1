package httpapi_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/raftstore/state"
)

func TestRoutesShowNoGoodNewsOfADeadOwner(t *testing.T) {
	var isDown atomic.Bool
	a := newAPI(t, func(cfg *httpapiConfig) {
		cfg.Members = func() []wire.Member {
			return []wire.Member{{Name: "n1", Tags: []wire.NodeTag{"node-1"}, Alive: !isDown.Load()}, {Name: "n2", Alive: true, Leader: true}}
		}
	})
	a.post("/v1/clusters", `{"name":"alpha","node_tag":"node-1","replicas":1,"quorum":1}`).want(t, 201)
	a.post("/v1/buckets", `{"name":"corpus"}`).want(t, 201)
	isDown.Store(true)

	answers := map[string]string{"getClusterInfo": a.post("/cluster/getClusterInfo", `{"clusterName":"alpha"}`).want(t, 200).body}
	for _, path := range []string{
		"/v1/status", "/v1/clusters", "/v1/clusters/alpha", "/v1/instances", "/v1/instances/corpus", "/v1/storage", "/v1/storage/corpus",
		"/v1/buckets", "/v1/buckets/corpus", "/framedb/instances", "/framedb/instances/alpha",
		"/framedb/persistent-instances", "/framedb/persistent-instances/corpus",
	} {
		answers[path] = a.get(path).want(t, 200).body
	}

	for route, body := range answers {
		isGood := strings.Contains(body, `:"ready"`) || strings.Contains(body, `:"healthy"`)
		if isGood || !strings.Contains(body, `"reason":"node n1 does not answer"`) {
			t.Errorf("%s: got %s, want an unknown state with the dead node", route, body)
		}
	}

	isDown.Store(false)
	if got := decoded[wire.Cluster](t, a.get("/v1/clusters/alpha")).Status; got.Phase != wire.PhaseReady || got.ReadyMembers != 1 {
		t.Errorf("got %+v after the node's return, want the stored state", got)
	}
}

// Redis outlives its agent, and a live owner sees that. Without a leader, it cannot report what it sees.
func TestMemberOfADeadAgentIsKnownOnlyWithALeader(t *testing.T) {
	var hasLeader atomic.Bool
	a := newAPI(t, func(cfg *httpapiConfig) {
		cfg.Members = func() []wire.Member {
			return []wire.Member{{Name: "n1", Tags: []wire.NodeTag{"node-1"}, Alive: true, Leader: hasLeader.Load()}, {Name: "n2"}}
		}
	})
	a.post("/v1/clusters", `{"name":"alpha","node_tag":"node-1","replicas":2,"quorum":1}`).want(t, 201)

	v := a.store.View()
	row, _ := v.Cluster("alpha")
	members := []wire.Instance{*v.InstancesOf("alpha")[0], *v.InstancesOf("alpha")[1]}
	members[1].Node = "n2"
	a.store.must(t, state.ReportCluster{Name: "alpha", Status: row.Status, Instances: members})

	for leads, want := range map[bool]wire.Health{true: wire.HealthHealthy, false: findings.HealthUnknown} {
		hasLeader.Store(leads)
		got := decoded[[]wire.Resolved](t, a.get("/v1/instances"))
		if got[0].Health != wire.HealthHealthy || got[1].Health != want {
			t.Errorf("with a leader: %v: got %+v, want healthy and %s", leads, got, want)
		}
	}
}
