package httpapi_test

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// pickyDriver refuses a priority class together with backup.
type pickyDriver struct{}

func (pickyDriver) Check(spec *wire.ClusterSpec) error {
	if spec.Backup && spec.Kubernetes.PriorityClass != "" {
		return wire.InField("backup", wire.Errorf(wire.CodeInvalidArgument, "unsupported"))
	}
	return nil
}

func TestKubernetesSettingsRequireDriverSupport(t *testing.T) {
	a := newAPI(t, func(c *httpapiConfig) { c.Specs = pickyDriver{} })
	const create, high = `{"node_tag":"node-1","replicas":1,"quorum":1,`, `"kubernetes":{"priority_class":"high","tolerations":[{"key":"a"}]}}`
	patch := func(body string) answer { return a.do("PATCH", "/v1/clusters/old", body) }
	a.do("POST", "/v1/clusters", create+`"name":"old"}`).want(t, 201)

	a.do("POST", "/v1/clusters", create+`"name":"new","backup":true,`+high).refused(t, wire.CodeInvalidArgument, "backup")
	patch(`{"kubernetes":{"priority":"high"}}`).refused(t, wire.CodeUnknownField, "kubernetes.priority")
	for range 2 {
		if c := decoded[wire.Cluster](t, patch("{"+high).want(t, 200)); c.Generation != 2 {
			t.Errorf("generation %d, want 2", c.Generation)
		}
	}
	patch(`{"backup":true}`).refused(t, wire.CodeInvalidArgument, "backup")

	if c := decoded[wire.Cluster](t, patch(`{"replicas":2}`).want(t, 200)); c.Kubernetes.PriorityClass != "high" {
		t.Errorf("another change dropped the settings: %+v", c)
	}
	if c := decoded[wire.Cluster](t, patch(`{"kubernetes":{}}`).want(t, 200)); !c.Kubernetes.IsZero() {
		t.Errorf("the settings remain: %+v", c)
	}
}

func TestStoragePodsRequireDriverSupport(t *testing.T) {
	a := newAPI(t, func(c *httpapiConfig) {
		c.CheckStorage = func(old, spec *wire.StorageSpec) error {
			if old != nil && spec.Replicas.PD < old.Replicas.PD {
				return wire.InField("replicas.pd", wire.Errorf(wire.CodeInvalidArgument, "too few"))
			}
			return nil
		}
	})
	const pods = `"kubernetes":{"resources":{"tikv":{"cpu":4}}}}`
	patch := func(body string) answer { return a.do("PATCH", "/v1/storage/disk?wait=0s", body) }
	a.do("POST", "/v1/storage?wait=0s", `{"framedb_id":"disk","node_tag":"node-1","replicas":{"pd":3}}`)
	before := a.store.tables(t)
	patch(`{"replicas":{"pd":2}}`).refused(t, wire.CodeInvalidArgument, "replicas.pd")
	if a.store.tables(t) != before || strings.Contains(before, "kubernetes") {
		t.Errorf("the store has changed, or holds the field: %s", a.store.tables(t))
	}
	if p := decoded[notedStorage](t, patch("{"+pods)); string(p.Kubernetes.Resources) != `{"tikv":{"cpu":4}}` {
		t.Errorf("the settings were not stored: %+v", p)
	}
	if p := decoded[notedStorage](t, patch(`{"kubernetes":{}}`)); !p.Kubernetes.IsZero() || p.Generation != 3 {
		t.Errorf("the settings remain: %+v", p)
	}
}

func TestExternalFallbacksAreStored(t *testing.T) {
	a := newAPI(t)
	const several = `"external":{"address":"a:4000","fallbacks":"b:4000"}}`
	a.do("POST", "/v1/storage", `{"framedb_id":"disk","node_tag":"node-1","external":{"address":"a:4000"}}`).want(t, 201)

	if p := decoded[wire.PersistentInstance](t, a.do("PATCH", "/v1/storage/disk?wait=0s", "{"+several)); p.External.Fallbacks != "b:4000" {
		t.Errorf("got %+v, want the fallback b:4000", p.External)
	}
}

func TestAcrossNodesNeedsThreeNodes(t *testing.T) {
	a := newAPI(t, func(c *httpapiConfig) { c.Specs = pickyDriver{} })
	create := func(members string) answer {
		return a.do("POST", "/v1/clusters", `{"name":"wide","node_tag":"node-1","across_nodes":true,`+members+`}`)
	}
	create(`"replicas":2,"quorum":1`).refused(t, wire.CodeInvalidArgument, "replicas")
	create(`"replicas":3,"quorum":2`).refused(t, wire.CodeNoLiveNode, "across_nodes")
	a.do("POST", "/v1/clusters", `{"name":"old","node_tag":"node-1","replicas":3,"quorum":2}`).want(t, 201)
	a.do("PATCH", "/v1/clusters/old", `{"across_nodes":true}`).refused(t, wire.CodeInvalidArgument, "across_nodes")
}

func TestClusterNodeNeedsAUsableNode(t *testing.T) {
	a := newAPI(t, func(c *httpapiConfig) { c.Specs = pickyDriver{} })
	create := func(node string) answer {
		return a.do("POST", "/v1/clusters", `{"name":"own","node_tag":"node-1","replicas":1,"quorum":1,"node":"`+node+`"}`)
	}

	create("N 1").refused(t, wire.CodeInvalidArgument, "node")
	create("n2").refused(t, wire.CodeNoLiveNode, "node")
	create("n9").refused(t, wire.CodeNoLiveNode, "node")

	if c := decoded[wire.Cluster](t, create("n1").want(t, 201)); c.Node != "n1" {
		t.Errorf("got the node %q, want n1", c.Node)
	}
	a.do("PATCH", "/v1/clusters/own", `{"node":"n2"}`).refused(t, wire.CodeUnknownField, "node")
}
