package httpapi_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func (a *api) register(name wire.NodeName, tag wire.NodeTag, memory int64) {
	a.t.Helper()
	a.store.must(a.t, state.RegisterNode{Node: wire.Node{Name: name, Tags: []wire.NodeTag{tag}, Driver: "process", Memory: memory}})
}

// TestNewClustersHaveMemoryLimit: a quarter of the smallest node of the tag, divided
// by the members. It is only known once every agent registers its memory.
func TestNewClustersHaveMemoryLimit(t *testing.T) {
	a := newAPI(t)
	create := func(body string, header ...string) wire.Cluster {
		t.Helper()
		return decoded[wire.Cluster](t, a.do("POST", "/v1/clusters", `{"node_tag":"node-1","quorum":1,`+body+`}`, header...).want(t, 201))
	}
	if c := create(`"name":"before","replicas":1`); c.MaxMemory != 0 || c.MaxMemoryDefault {
		t.Errorf("while the nodes' memory is not known: %+v", c)
	}
	for _, n := range a.store.View().Nodes() {
		a.register(n.Name, "node-1", 48<<30)
	}
	a.register("small", "node-1", 24<<30)
	a.register("other", "node-2", 1<<30)
	if c := create(`"name":"three","replicas":3`); c.MaxMemory != 2<<30 || !c.MaxMemoryDefault {
		t.Errorf("%+v", c)
	}
	if c := create(`"name":"asked","replicas":1,"max_memory":1073741824,"max_memory_default":true`); c.MaxMemory != 1<<30 || c.MaxMemoryDefault {
		t.Errorf("what was asked for: %+v", c)
	}
	first := create(`"name":"again","replicas":1`, "Idempotency-Key", "key-of-again")
	a.register("small", "node-1", 16<<30)
	if c := create(`"name":"again","replicas":1`, "Idempotency-Key", "key-of-again"); c.MaxMemory != first.MaxMemory {
		t.Errorf("a repetition has another bound: %+v, %+v", first, c)
	}
	none := decoded[wire.Cluster](t, a.do("PATCH", "/v1/clusters/three", `{"max_memory":0}`).want(t, 200))
	if none.MaxMemory != 0 || none.MaxMemoryDefault {
		t.Errorf("the bound that was removed: %+v", none)
	}
	if c := decoded[wire.Cluster](t, a.do("PATCH", "/v1/clusters/before", `{"quorum":1}`).want(t, 200)); c.MaxMemory != 0 {
		t.Errorf("a cluster of before: %+v", c)
	}
}
