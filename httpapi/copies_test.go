package httpapi_test

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
)

// notedStorage is the answer to a change of a persistent instance.
type notedStorage struct {
	wire.PersistentInstance
	Notes []string `json:"notes"`
}

func TestStorageSaysThatTheProcessDriverKeepsOneCopy(t *testing.T) {
	for driver, hasOneCopy := range map[string]bool{"process": true, "kubernetes": false} {
		a := newAPI(t, func(cfg *httpapi.Config) { cfg.Driver = driver }).populate()
		expect := func(r answer, want bool) {
			t.Helper()
			if got := strings.Contains(r.body, "one copy") && strings.Contains(r.body, "--copies 3"); got != want {
				t.Errorf("%s: got %s; want the note to be %v", driver, r.body, want)
			}
		}

		expect(a.post("/v1/storage", `{"framedb_id":"invoices","node_tag":"node-1","replicas":{"tikv":2}}`).want(t, 201), hasOneCopy)
		expect(a.do("PATCH", "/v1/storage/invoices", `{"replicas":{"tikv":3}}`).want(t, 200), hasOneCopy)
		expect(a.post("/v1/storage", `{"framedb_id":"drafts","node_tag":"node-1"}`).want(t, 201), false)
		if hasOneCopy {
			expect(a.do("PATCH", "/v1/storage/invoices", `{"replicas":{"tikv":1}}`).want(t, 200), false)
		}
	}
}
