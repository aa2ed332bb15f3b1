package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/raftstore/state"
)

// longNode has the length of a node's name on GKE.
const longNode = "gke-production-default-pool-1a2b3c4d-x9yz"

// onKubernetes returns an API whose two nodes have no tag, and memory for two databases each.
func onKubernetes(t *testing.T, change ...func(*httpapi.Config)) *api {
	t.Helper()
	a := newAPI(t, append(change, func(cfg *httpapi.Config) {
		cfg.Driver = "kubernetes"
		cfg.Members = func() []wire.Member { return []wire.Member{{Name: "n1", Alive: true}, {Name: longNode, Alive: true}} }
		cfg.CheckStorage = func(old, spec *wire.StorageSpec) error { return kubernetes.CheckStorageSpec("kubernetes", old, spec) }
		cfg.CheckPodDatabase = func(node wire.NodeName, existing int) error {
			if existing >= 2 {
				return wire.Errorf(wire.CodeConflict, "%s is full", node)
			}
			return nil
		}
	})...)

	a.store.applied = nil
	for _, n := range a.store.View().Nodes() {
		a.mustPropose(state.RemoveNode{Name: n.Name})
	}
	a.registerTags("n1")
	a.registerTags(longNode)
	return a
}

func (a *api) mustPropose(cmd state.Command) {
	a.t.Helper()
	if _, err := a.store.Propose(a.t.Context(), "", cmd); err != nil {
		a.t.Fatal(err)
	}
}

func (a *api) registerTags(name wire.NodeName, tags ...wire.NodeTag) {
	a.t.Helper()
	a.mustPropose(state.RegisterNode{Node: wire.Node{Name: name, Address: "127.0.0.1:1", Tags: tags}})
}

// engines lists each instance as ID:TAG:ENGINE.
func (a *api) engines() string {
	var all []string
	for _, p := range a.store.View().PersistentInstances() {
		all = append(all, fmt.Sprintf("%s:%s:%s", p.ID, p.NodeTag, p.Bodies.Engine))
	}
	return strings.Join(all, " ")
}

func TestBucketOnKubernetesNeedsNoTagAndNoOperator(t *testing.T) {
	a := onKubernetes(t)
	a.post("/v1/buckets?wait=0s", `{"name": "one"}`)
	a.post("/v1/buckets?wait=0s", `{"name": "set", "each_node": true}`)
	a.post("/v1/storage?wait=0s", `{"framedb_id": "far", "node_tag": "", "bodies": {}, "external": {"address": "db:1"}}`)

	a.post("/v1/buckets", `{"name": "third"}`).refused(t, wire.CodeConflict, "")
	a.post("/v1/buckets", `{"name": "more", "each_node": true}`).refused(t, wire.CodeConflict, "")
	a.post("/v1/buckets", `{"name": "b", "engine": "tidb"}`).refused(t, wire.CodeInvalidArgument, "node_tag")
	a.post("/v1/buckets", `{"name": "b", "engine": "mysql"}`).refused(t, wire.CodeInvalidArgument, "engine")
	a.post("/v1/buckets", `{"name": "b", "engine": "mariadb", "external": {"address": "db:1"}}`).refused(t, wire.CodeInvalidArgument, "engine")
	a.post("/v1/storage", `{"framedb_id": "plain"}`).refused(t, wire.CodeMissingField, "node_tag")
	a.do("PATCH", "/v1/storage/one", `{"kubernetes": {"tolerations": []}}`).refused(t, wire.CodeInvalidArgument, "kubernetes")

	got := a.engines()
	if !strings.HasPrefix(got, "far:: one::mariadb set-gke-") || !strings.HasSuffix(got, "::mariadb set-n1::mariadb") || len(strings.Fields(got)) != 4 {
		t.Errorf("got %s, want far, one and two members, with MariaDB unless they are external", got)
	}
	a.mustPropose(state.AssignOwner{Item: state.Item{Storage: "one"}, Owner: "n1"})
}

func TestBucketOnKubernetesGetsTiDBIfItAsksForIt(t *testing.T) {
	a := onKubernetes(t)
	a.registerTags("n1", "t")
	a.post("/v1/storage?wait=0s", `{"framedb_id": "a", "node_tag": "t", "bodies": {}}`)
	a.post("/v1/storage?wait=0s", `{"framedb_id": "b", "node_tag": "t", "bodies": {}, "replicas": {"tikv": 3}}`)
	a.post("/v1/storage?wait=0s", `{"framedb_id": "c", "node_tag": "t", "bodies": {}, "storage_size": "10Gi"}`)
	a.post("/v1/buckets?wait=0s", `{"name": "set", "each_node": true, "engine": "tidb"}`)
	if got, want := a.engines(), "a:t:mariadb b:t: c:t: set-n1:t:"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}

	a.registerTags(longNode, "t")
	a.post("/v1/buckets?wait=0s", `{"name": "set", "each_node": true}`)
	members := a.store.View().BucketsOf("set")
	if len(members) != 2 {
		t.Fatalf("got %s, want two members", a.engines())
	}
	for _, member := range members {
		if member.InAgentPod() || len(member.ID) > 37 {
			t.Errorf("got %s on %q, want TiDB and a name that it allows", member.ID, member.Bodies.Engine)
		}
	}
}

func TestStorageWithThreeTiKVGetsThreePD(t *testing.T) {
	for replicas, want := range map[string]int{`{"tikv":3}`: 3, `{"tikv":2}`: 1, `{"tikv":3,"pd":1}`: 1} {
		a := onKubernetes(t)
		a.registerTags("n1", "site")

		created := a.do("POST", "/v1/storage?wait=0s", `{"framedb_id":"rows","node_tag":"site","replicas":`+replicas+`}`)
		if p, found := a.store.View().Persistent("rows"); !found || p.Replicas.PD != want {
			t.Errorf("%s: got %+v after %v, want %d PD", replicas, p, created, want)
		}
	}
}
