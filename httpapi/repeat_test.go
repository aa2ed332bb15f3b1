package httpapi_test

import (
	"regexp"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

var routeParameter = regexp.MustCompile(`:(\w+)`)

// takesKey reports whether the document promises that a request may be repeated.
func (c contract) takesKey(e endpoint) bool {
	item := c.doc.Paths.Value(routeParameter.ReplaceAllString(e.route, "{$1}"))
	if item == nil || item.GetOperation(e.method) == nil {
		return false
	}
	return item.GetOperation(e.method).Parameters.GetByInAndName("header", wire.HeaderRequestID) != nil
}

// repeat sends a request twice with one key.
func (a *api) repeat(method, path, body string) {
	a.t.Helper()
	first := a.do(method, path, body, wire.HeaderRequestID, method+path)
	if first.status >= 300 {
		a.t.Fatalf("%s %s: got %d %s, want success", method, path, first.status, first.body)
	}

	if again := a.do(method, path, body, wire.HeaderRequestID, method+path); again.status != first.status {
		a.t.Errorf("%s %s: got %d %s for the repetition, want %d", method, path, again.status, again.body, first.status)
	}
}

func TestEachRouteWithAKeyAnswersARepetitionAlike(t *testing.T) {
	t.Parallel()
	c := newContract(t, newAPI(t))
	for _, e := range endpoints() {
		if succeeds := e.status > 0 && e.status < 300; succeeds && c.takesKey(e) {
			t.Run(e.String(), func(t *testing.T) { newAPI(t).populate().repeat(e.method, e.path, e.body) })
		}
	}
}

func TestBucketRoutesAnswerARepetitionAlike(t *testing.T) {
	t.Parallel()
	for _, body := range []string{`{"name":"b"}`, `{"name":"b","node_tag":"node-1","each_node":true}`} {
		a := newAPI(t)
		a.repeat("POST", "/v1/buckets", body)
		a.repeat("PATCH", "/v1/buckets/b", `{"size":"2Gi"}`)
		a.repeat("DELETE", "/v1/buckets/b", "")
	}

	for _, path := range []string{"/v1/buckets/b", "/v1/storage/b"} {
		a := newAPI(t)
		a.post("/v1/buckets", `{"name":"b"}`).want(t, 201)
		a.repeat("DELETE", path+"?keep_data=true", "")
	}
}

// Without a key, the second request names the cluster that the source should leave.
func TestReassignSourceMovesOnceUnderOneKey(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	a.repeat("POST", "/routing/reassignSource", `{"sourceId":"cam-1","nodeTag":"node-1","framedb":"beta"}`)

	if m, _ := a.store.View().Mapping("cam-1", "node-1"); m == nil || m.Cluster != "beta" {
		t.Errorf("got %+v, want the source on beta", m)
	}
}
