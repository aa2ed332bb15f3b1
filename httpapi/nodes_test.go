package httpapi_test

import (
	"context"
	"maps"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/control"
)

// kube is Kubernetes with the nodes n1, which has an agent, and n3, which has
// none.
type kube struct {
	nodes []control.KubeNode
	err   error
}

func newKube() *kube {
	return &kube{nodes: []control.KubeNode{
		{Name: "n1", Labels: map[string]string{"zone": "a"}, Info: map[string]string{"kubeletVersion": "v1.37.2"}, Address: "10.0.0.1", Hostname: "host1"},
		{Name: "n3", Labels: map[string]string{"framedb": "fast"}, Tag: "fast", Address: "10.0.0.3", Hostname: "host3"},
	}}
}

func (k *kube) Nodes(context.Context) ([]control.KubeNode, error) { return k.nodes, k.err }

func (k *kube) LabelNode(_ context.Context, name wire.NodeName, tag wire.NodeTag) (control.KubeNode, error) {
	for i := range k.nodes {
		n := &k.nodes[i]
		if n.Name != name {
			continue
		}
		n.Tag, n.Labels = tag, maps.Clone(n.Labels)
		n.Labels["framedb"] = string(tag)
		if tag == "" {
			delete(n.Labels, "framedb")
		}
		return *n, k.err
	}
	return control.KubeNode{}, wire.Errorf(wire.CodeNotFound, "Kubernetes has no node %q", name)
}

func (k *kube) PodsOn(_ context.Context, name wire.NodeName) ([]control.KubePod, error) {
	if name == "n1" {
		return []control.KubePod{{Name: "alpha-redis-node-0", IP: "172.16.0.9"}}, k.err
	}
	return nil, k.err
}

func TestNodeRoutesIncludeKubernetesNodes(t *testing.T) {
	k := newKube()
	a := newAPI(t, func(c *httpapi.Config) { c.Nodes = k }).populate()
	n1 := func(labels, tags string) string {
		return `{"labels":{` + labels + `},"node_info":{"agentVersion":"v1.2.3","driver":"process","kubeletVersion":"v1.37.2"},
			"ipv4Address":"10.0.0.1","hostname":"host1","name":"n1","nodeTags":[` + tags + `],"alive":true}`
	}
	n3 := func(labels, tags string) string {
		return `{"labels":{` + labels + `},"node_info":{},"ipv4Address":"10.0.0.3","hostname":"host3","name":"n3","nodeTags":[` + tags + `],"alive":false}`
	}
	sameJSON(t, a.get("/nodes/getNodes").want(t, 200).body,
		success(`[`+n1(`"zone":"a"`, `"node-1","node-a"`)+`,`+n3(`"framedb":"fast"`, `"fast"`)+`]`))

	// The store has the label at once, without waiting for the node's agent.
	sameJSON(t, a.post("/nodes/labelFramedbNode", `{"nodeName":"n1","framedbName":"slow"}`).want(t, 200).body,
		success(n1(`"zone":"a","framedb":"slow"`, `"node-1","node-a","slow"`)))
	if row, _ := a.store.View().Node("n1"); row.Label != "slow" {
		t.Errorf("the store has %q", row.Label)
	}
	sameJSON(t, a.post("/nodes/unlabelFramedbNode", `{"nodeName":"n1"}`).want(t, 200).body, success(n1(`"zone":"a"`, `"node-1","node-a"`)))
	sameJSON(t, a.post("/nodes/labelFramedbNode", `{"nodeName":"n3","framedbName":"slow"}`).want(t, 200).body, success(n3(`"framedb":"slow"`, `"slow"`)))
	if _, found := a.store.View().Node("n3"); found {
		t.Error("a node without an agent is in the store")
	}
	if k.nodes[1].Tag != "slow" {
		t.Errorf("Kubernetes has %q", k.nodes[1].Tag)
	}
	a.post("/nodes/labelFramedbNode", `{"nodeName":"n9","framedbName":"slow"}`).want(t, 404)

	sameJSON(t, a.post("/nodes/getFramedbPods", `{"nodeName":"n1"}`).want(t, 200).body, success(`[{"pod_name":"alpha-redis-node-0","ip":"172.16.0.9"}]`))
	sameJSON(t, a.post("/nodes/getFramedbPods", `{"nodeName":"n3"}`).want(t, 200).body, success(`[]`))
}

func TestV1LabelIsSetInKubernetes(t *testing.T) {
	k := newKube()
	a := newAPI(t, func(c *httpapi.Config) { c.Nodes = k }).populate()
	a.do("PUT", "/v1/nodes/n1/label", `{"label":"slow"}`).want(t, 200)
	if row, _ := a.store.View().Node("n1"); row.Label != "slow" || k.nodes[0].Tag != "slow" {
		t.Errorf("the store has %q, Kubernetes %q", row.Label, k.nodes[0].Tag)
	}
	a.do("PUT", "/v1/nodes/n3/label", `{"label":""}`).want(t, 200)
	if k.nodes[1].Tag != "" {
		t.Errorf("Kubernetes has %q", k.nodes[1].Tag)
	}
}

func TestNodeRoutesChangeNothingWhileKubernetesIsUnreachable(t *testing.T) {
	k := newKube()
	a := newAPI(t, func(c *httpapi.Config) { c.Nodes = k }).populate()
	before := a.store.tables(t)
	for _, err := range []error{wire.Errorf(wire.CodeUnavailable, "away"), context.DeadlineExceeded} {
		k.err = err
		a.get("/nodes/getNodes").refused(t, wire.CodeUnavailable, "")
		a.post("/nodes/getFramedbPods", `{"nodeName":"n1"}`).refused(t, wire.CodeUnavailable, "")
		a.post("/nodes/labelFramedbNode", `{"nodeName":"n1","framedbName":"slow"}`).refused(t, wire.CodeUnavailable, "")
	}
	if a.store.tables(t) != before {
		t.Error("the store was changed")
	}
}
