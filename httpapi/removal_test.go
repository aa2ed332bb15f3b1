package httpapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/cameras/api/groupapi"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

func TestEveryRouteThatChoosesAClusterAvoidsOneThatEvicts(t *testing.T) {
	for _, c := range []struct {
		method, path, body string
		source             wire.SourceID
	}{
		{"DELETE", "/v1/clusters/from", "", "gate"},
		{"DELETE", "/v1/nodes/n2", "", "gate"},
		{"POST", "/cluster/removeCluster", `{"clusterName":"from"}`, "gate"},
		{"POST", "/routing/reassignInstance", `{"nodeTag":"node-1","framedb":"from"}`, "gate"},
		{"POST", "/routing/reassignSource", `{"nodeTag":"node-1","framedb":"from","sourceId":"gate"}`, "gate"},
		{"POST", "/routing/createMapping", `{"nodeTag":"node-1","sourceId":"new","metadata":{"groups":true}}`, "new"},
	} {
		a := newAPI(t, func(cfg *httpapi.Config) {
			cfg.GiveUpNode = func(_ context.Context, _ wire.NodeName, clearing placement.Clearing) error {
				return clearing("from")
			}
		})
		a.store.must(t, state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"node-1"}}})
		a.store.must(t, state.RegisterNode{Node: wire.Node{Name: "n2"}})
		for name, policy := range map[wire.ClusterName]string{"evicts": "allkeys-lru", "from": "", "keeps": ""} {
			spec := wire.ClusterSpec{NodeTag: "node-1", Replicas: 1, Quorum: 1, MaxMemory: 1 << 30, MaxMemoryPolicy: policy}
			a.store.must(t, state.CreateClusters{Names: []wire.ClusterName{name}, Spec: spec})
			a.store.report(name)
		}
		a.store.must(t, state.CreateMapping{Source: "gate", NodeTag: "node-1", Cluster: "from", Metadata: json.RawMessage(`{"groups":true}`)})

		answer := a.do(c.method, c.path, c.body).want(t, 200)
		if m, _ := a.store.View().Mapping(c.source, "node-1"); m.Cluster != "keeps" {
			t.Errorf("%s: got the source on %s, want it on keeps", c.path, m.Cluster)
		}
		if c.path == "/v1/clusters/from" && len(decoded[wire.RemovedCluster](t, answer).Moved) != 1 {
			t.Errorf("got %s, want one source as moved", answer.body)
		}
	}
}

func TestDrainOfADeadNodeMarksItsClusters(t *testing.T) {
	for _, c := range []struct {
		node wire.NodeName
		want bool
	}{{"n2", true}, {"n1", false}} {
		a := newAPI(t)
		a.store.applied = nil
		a.store.must(t, state.RegisterNode{Node: wire.Node{Name: c.node, Tags: []wire.NodeTag{"site"}}})
		a.store.must(t, state.CreateClusters{Names: []wire.ClusterName{"c"}, Spec: wire.ClusterSpec{NodeTag: "site", Replicas: 1, Quorum: 1}})
		a.store.must(t, state.AssignOwner{Item: state.Item{Cluster: "c"}, Owner: c.node})

		a.do("PUT", "/v1/nodes/"+string(c.node)+"/drain", `{"draining":true}`).want(t, 200)
		if row, _ := a.store.View().Cluster("c"); row.Status.DownAtDrain != c.want {
			t.Errorf("%+v: got the mark %v", c, row.Status.DownAtDrain)
		}
	}
}

// callingRaft notes on which node the camera gate is when it is told to stop.
type callingRaft struct {
	*raft
	*store
	stoppedOn []wire.NodeName
}

func (r *callingRaft) Call(_ context.Context, to wire.NodeName, request []byte) ([]byte, error) {
	if row, _ := r.View().Ingestion("gate"); bytes.Contains(request, []byte(`"stop"`)) && r.View().CameraNode(row) == to {
		r.stoppedOn = append(r.stoppedOn, to)
	}
	return []byte("{}"), nil
}

func TestEveryRouteThatMovesACameraStopsItFirst(t *testing.T) {
	for _, c := range []struct{ method, path, body string }{
		{"POST", "/routing/reassignInstance", `{"nodeTag":"site","framedb":"on-n1"}`},
		{"POST", "/routing/reassignSource", `{"nodeTag":"site","framedb":"on-n2","sourceId":"gate"}`},
	} {
		var calls *callingRaft
		a := newAPI(t, func(cfg *httpapi.Config) {
			calls = &callingRaft{raft: cfg.Raft.(*raft), store: cfg.Store.(*store)}
			cfg.Raft, cfg.Consumers = calls, cfg.Groups.(groupapi.Consumers)
		})
		a.store.applied = nil
		for node, name := range map[wire.NodeName]wire.ClusterName{"n1": "on-n1", "n2": "on-n2"} {
			a.store.must(t, state.RegisterNode{Node: wire.Node{Name: node, Tags: []wire.NodeTag{"site"}}})
			a.store.must(t, state.CreateClusters{Names: []wire.ClusterName{name}, Spec: wire.ClusterSpec{NodeTag: "site", Replicas: 1, Quorum: 1}})
			a.store.must(t, state.AssignOwner{Item: state.Item{Cluster: name}, Owner: node})
		}
		a.store.must(t, state.CreateMapping{Source: "gate", NodeTag: "site", Cluster: "on-n1"})
		a.store.must(t, state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9/main"}}})

		a.do(c.method, c.path, c.body).want(t, 200)
		if len(calls.stoppedOn) != 1 {
			t.Errorf("%s: got stops on %v, want one on n1 before the move", c.path, calls.stoppedOn)
		}
	}
}

// A client repeats a request whose agent is slow to answer, also when that has succeeded.
func TestNodeRemovalCanBeRepeatedWithItsKey(t *testing.T) {
	a := newAPI(t)
	a.store.must(t, state.RegisterNode{Node: wire.Node{Name: "gone"}})

	for range 2 {
		a.do("DELETE", "/v1/nodes/gone", "", wire.HeaderRequestID, "first").want(t, 200)
	}
	a.do("DELETE", "/v1/nodes/gone", "", wire.HeaderRequestID, "second").want(t, 404)
}
