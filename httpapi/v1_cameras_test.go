package httpapi_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// putIngestionFrom sets the ingestion of cam-1 as a caller with the given address.
func putIngestionFrom(a *api, from, spec string) answer {
	return requestFrom(a, from, "PUT", "/v1/ingestions/cam-1", spec)
}

func requestFrom(a *api, from, method, path, body string, header ...string) answer {
	req := httptest.NewRequest(method, path, strings.NewReader(body))
	req.RemoteAddr, req.Host = from, "agent"
	req.Header.Set("Content-Type", "application/json")
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}

	rec := httptest.NewRecorder()
	a.server.Handler().ServeHTTP(rec, req)
	return answer{rec.Code, rec.Header(), rec.Body.String()}
}

func TestCameraNeedsALocalCaller(t *testing.T) {
	a := newAPI(t)
	const camera, local = `{"camera":{"url":"rtsp://127.0.0.1:9/secret","login":"u:secret"},"fps":5}`, "127.0.0.1:4000"
	putIngestionFrom(a, "192.0.2.1:4000", camera).refused(t, wire.CodeForbidden, "camera")
	putIngestionFrom(a, local, `{"camera":{"url":"rtsp://127.0.0.1:9","node":"absent"}}`).refused(t, wire.CodeNotFound, "camera.node")
	for _, r := range []answer{putIngestionFrom(a, local, camera), a.get("/v1/ingestions/cam-1"), a.get("/v1/ingestions")} {
		if r.want(t, 200); !strings.Contains(r.body, `"rtsp://127.0.0.1:9/..."`) || strings.Contains(r.body, "secret") {
			t.Errorf("the response is %s", r.body)
		}
	}
}

func TestCameraKeepsItsAuthorityAndRotation(t *testing.T) {
	a := newAPI(t)
	const camera, local = `{"camera":{"url":"rtsps://127.0.0.1:9"`, "127.0.0.1:4000"
	const ca = `,"ca":"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"`
	if r := putIngestionFrom(a, local, camera+ca+`},"rotate":90}`).want(t, 200); !strings.Contains(r.body, "BEGIN CERTIFICATE") || !strings.Contains(r.body, `"rotate":90`) {
		t.Errorf("the response is %s", r.body)
	}
}

func TestCameraComparisonNeedsLocalCaller(t *testing.T) {
	a := newAPI(t)
	const path, local, same = "/v1/ingestions/cam-1/compare", "127.0.0.1:4000", `{"url":"rtsp://127.0.0.1:9/main","login":"u:p"}`
	putIngestionFrom(a, local, `{"camera":`+same+`}`).want(t, 200)
	requestFrom(a, "192.0.2.1:4000", "POST", path, same).refused(t, wire.CodeForbidden, "")
	for body, want := range map[string]string{
		same:                                    "true",
		`{"url":"rtsp://u:p@127.0.0.1:9/main"}`: "true",
		`{"url":"rtsp://u:q@127.0.0.1:9/main"}`: "false",
		`{"url":"rtsp://u:p@127.0.0.1:9/sub"}`:  "false",
		`{"url":"rtsp://127.0.0.1:9/main"}`:     "false",
	} {
		if r := requestFrom(a, local, "POST", path, body).want(t, 200); strings.TrimSpace(r.body) != `{"same":`+want+`}` {
			t.Errorf("%s: %s", body, r.body)
		}
	}
}
