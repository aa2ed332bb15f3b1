package httpapi_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestBucketGoesToAnEphemeralOrControlPlaneNodeOnlyWhenNamed(t *testing.T) {
	for desc, node := range map[string]wire.Node{"ephemeral": {Ephemeral: true}, "control plane": {ControlPlane: true}} {
		t.Run(desc, func(t *testing.T) {
			a := onKubernetes(t)
			node.Name, node.Address, node.Tags = "n1", "127.0.0.1:1", []wire.NodeTag{"gpu"} // it gets the requests
			a.mustPropose(state.RegisterNode{Node: node})

			a.post("/v1/buckets?wait=0s", `{"name": "any"}`)
			a.post("/v1/buckets?wait=0s", `{"name": "set", "each_node": true}`)
			a.post("/v1/buckets?wait=0s", `{"name": "named", "node": "n1"}`)
			a.post("/v1/buckets", `{"name": "b", "node_tag": "gpu"}`).refused(t, wire.CodeNoLiveNode, "node")
			a.post("/v1/buckets", `{"name": "b", "node_tag": "gpu", "each_node": true}`).refused(t, wire.CodeNoLiveNode, "node")

			buckets := a.store.View().PersistentInstances()
			if len(buckets) != 3 {
				t.Fatalf("got %s, want three buckets", a.engines())
			}
			for _, b := range buckets {
				if (b.Bodies.Node == "n1") != (b.ID == "named") {
					t.Errorf("got %s on %s, want only the named bucket on n1", b.ID, b.Bodies.Node)
				}
			}
		})
	}
}
