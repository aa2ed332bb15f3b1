package httpapi_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
)

// putIngestionFrom sets the ingestion of cam-1 as a caller with the given address.
func putIngestionFrom(a *api, from, spec string) answer {
	req := httptest.NewRequest("PUT", "/v1/ingestions/cam-1", strings.NewReader(spec))
	req.RemoteAddr, req.Host = from, "agent"
	req.Header.Set("Content-Type", "application/json")
	rec := httptest.NewRecorder()
	a.server.Handler().ServeHTTP(rec, req)
	return answer{rec.Code, rec.Header(), rec.Body.String()}
}

func TestCameraNeedsLocalCallerAndUpgradedAgents(t *testing.T) {
	older := []wire.NodeName{"n2"}
	a := newAPI(t, func(c *httpapi.Config) { c.Older = func() []wire.NodeName { return older } })
	const camera, local = `{"camera":{"url":"rtsp://127.0.0.1:9/secret","login":"u:secret"},"fps":5}`, "127.0.0.1:4000"
	for field, spec := range map[string]string{"camera": camera, "record": `{"record":{"instance":"disk"}}`} {
		r := putIngestionFrom(a, local, spec)
		if r.refused(t, wire.CodeConflict, field); !strings.Contains(r.body, "n2") {
			t.Errorf("the older agent is not named: %s", r.body)
		}
	}
	older = nil
	putIngestionFrom(a, "192.0.2.1:4000", camera).refused(t, wire.CodeForbidden, "camera")
	putIngestionFrom(a, local, `{"camera":{"url":"rtsp://127.0.0.1:9","node":"absent"}}`).refused(t, wire.CodeNotFound, "camera.node")
	for _, r := range []answer{putIngestionFrom(a, local, camera), a.get("/v1/ingestions/cam-1"), a.get("/v1/ingestions")} {
		if r.want(t, 200); !strings.Contains(r.body, `"rtsp://127.0.0.1:9/..."`) || strings.Contains(r.body, "secret") {
			t.Errorf("the response is %s", r.body)
		}
	}
}
