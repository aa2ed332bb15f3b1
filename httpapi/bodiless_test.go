package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestRoutesWithoutABodyRefuseOne(t *testing.T) {
	a := newAPI(t).populate()
	before := a.store.tables(t)

	for _, e := range endpoints() {
		takesBytes := e.method == http.MethodPut || e.route == "/v1/ingest/:source" || strings.HasSuffix(e.route, "/put-many")
		isForAgents := e.status == http.StatusForbidden
		if !e.v1() || e.body != "" || takesBytes || isForAgents || e.route == "/v1/events" {
			continue
		}

		r := a.call(e, `{"key":"llm/"}`)
		if r.status != http.StatusBadRequest || (e.method != http.MethodHead && !strings.Contains(r.body, "takes no body")) {
			t.Errorf("%s: got %d %.100s, want a refusal of the body", e, r.status, r.body)
		}
	}
	if a.store.tables(t) != before {
		t.Error("a refused request changed something")
	}

	a.post("/v1/clusters/alpha/sync", " {}\n").want(t, http.StatusOK)
	a.post("/v1/clusters/alpha/sync", "a=1").refused(t, wire.CodeInvalidArgument, "")
}
