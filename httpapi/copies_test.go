package httpapi_test

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/raftstore/state"
)

// notedStorage is the answer to a change of a persistent instance.
type notedStorage struct {
	wire.PersistentInstance
	Notes []string `json:"notes"`
}

func TestSeveralTiKVAreRefusedWhereTheyKeepOneCopy(t *testing.T) {
	a := newAPI(t, func(cfg *httpapi.Config) { cfg.Driver = "process" })
	a.post("/v1/storage", `{"framedb_id":"drafts","node_tag":"node-1"}`).want(t, 201)

	before := a.store.tables(t)
	a.post("/v1/storage", `{"framedb_id":"new","node_tag":"node-1","replicas":{"tikv":3}}`).refused(t, wire.CodeInvalidArgument, "replicas.tikv")
	a.do("PATCH", "/v1/storage/drafts", `{"replicas":{"tikv":3}}`).refused(t, wire.CodeInvalidArgument, "replicas.tikv")
	if a.store.tables(t) != before {
		t.Error("got a changed store, want none after a refusal")
	}

	// An instance of an earlier version can still be changed.
	a.store.must(t, state.CreateStorage{ID: "former", Spec: wire.StorageSpec{NodeTag: "node-1", Replicas: wire.StorageReplicas{TiKV: 3}}})
	if got := a.do("PATCH", "/v1/storage/former", `{"storage_size":"20Gi"}`).want(t, 200).body; !strings.Contains(got, "--copies 3") {
		t.Errorf("got %s, want a note of its one copy", got)
	}
	a.do("PATCH", "/v1/storage/former", `{"replicas":{"tikv":1}}`).want(t, 200)
}
