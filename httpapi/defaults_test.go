package httpapi_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestV1ChangesFailWhenTheirWaitRunsOut(t *testing.T) {
	for wait, fails := range map[string]bool{"?wait=1ms": true, "?wait=0": false} {
		a := newAPI(t)
		a.post("/v1/clusters", `{"name":"alpha","node_tag":"node-1","replicas":1,"quorum":1}`).want(t, 201)
		a.post("/v1/storage", `{"framedb_id":"rows","node_tag":"node-1"}`).want(t, 201)
		a.post("/v1/buckets", `{"name":"corpus"}`).want(t, 201)
		a.store.applied = nil // no owner works from here on

		for _, r := range []struct{ method, path, body string }{
			{"POST", "/v1/storage", `{"framedb_id":"new-rows","node_tag":"node-1"}`},
			{"POST", "/v1/buckets", `{"name":"new-bucket"}`},
			{"POST", "/v1/buckets", `{"name":"new-set","each_node":true}`},
			{"PATCH", "/v1/storage/rows", `{"storage_size":"1Gi"}`},
			{"PATCH", "/v1/buckets/corpus", `{"size":"1Gi"}`},
			{"DELETE", "/v1/storage/rows", ""},
			{"DELETE", "/v1/buckets/corpus", ""},
			{"DELETE", "/v1/clusters/alpha", ""},
		} {
			got := a.do(r.method, r.path+wait, r.body)
			if fails {
				got.refused(t, wire.CodeTimeout, "")
			} else if got.status >= 300 {
				t.Errorf("%s %s%s: got %s, want a success", r.method, r.path, wait, got.body)
			}
		}
	}
}

func TestSmallSizeInAStringNeedsAUnit(t *testing.T) {
	a := newAPI(t)
	a.post("/v1/storage", `{"framedb_id":"rows","node_tag":"node-1"}`).want(t, 201)
	a.post("/v1/buckets", `{"name":"corpus","size":"500B"}`).want(t, 201)

	before := a.store.tables(t)
	for _, r := range []struct{ method, path, body, field string }{
		{"POST", "/v1/buckets", `{"name":"new","size":"500"}`, "size"},
		{"PATCH", "/v1/buckets/corpus", `{"size":"600"}`, "size"},
		{"POST", "/v1/storage", `{"framedb_id":"new","node_tag":"node-1","storage_size":"500"}`, "storage_size"},
		{"POST", "/v1/storage", `{"framedb_id":"new","node_tag":"node-1","bodies":{"size":"500"}}`, "bodies.size"},
		{"PATCH", "/v1/storage/rows", `{"storage_size":"500"}`, "storage_size"},
		{"POST", "/framedb/persistent-instances", `{"framedb_id":"new","node_tag":"node-1","storageSize":"500"}`, "storageSize"},
	} {
		a.do(r.method, r.path, r.body).refused(t, wire.CodeInvalidArgument, r.field)
	}
	if a.store.tables(t) != before {
		t.Error("got a changed store, want none after a refusal")
	}

	a.do("PATCH", "/v1/buckets/corpus", `{"size":"1048576"}`).want(t, 200)
}
