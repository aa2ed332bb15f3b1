package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/framedb/framedb/httpapi"
)

func TestProfilesAnswerAdminsOnTheSocket(t *testing.T) {
	a, _, _ := withTokens(t, tokenFile)
	a.do("GET", "/debug/pprof/heap", "", "Authorization", "Bearer "+adminToken).want(t, 404)

	const gzipMagic = "\x1f\x8b"
	owner, other := os.Getuid(), os.Getuid()+1
	for _, c := range []struct {
		user        int
		token, path string
		status      int
		begins      string
	}{
		{owner, "", "", 200, "profile\ntrace\nallocs\n"},
		{owner, "", "/", 200, "profile\n"},
		{owner, "", "/goroutine?debug=1", 200, "goroutine profile:"},
		{owner, "", "/profile?seconds=1", 200, gzipMagic},
		{owner, "", "/trace?seconds=11", 400, ""},
		{owner, "", "/cmdline", 404, ""},
		{other, adminToken, "/heap", 200, gzipMagic},
		{other, writerToken, "/heap", 403, ""},
		{other, "", "/heap", 401, ""},
	} {
		req := httptest.NewRequestWithContext(httpapi.AsUser(t.Context(), c.user), "GET", "/debug/pprof"+c.path, nil)
		if c.token != "" {
			req.Header.Set("Authorization", "Bearer "+c.token)
		}

		got := httptest.NewRecorder()
		a.server.Handler().ServeHTTP(got, req)
		if got.Code != c.status || !strings.HasPrefix(got.Body.String(), c.begins) {
			t.Errorf("%s with the token %q: got %d %.80q, want %d %q", req.URL, c.token, got.Code, got.Body, c.status, c.begins)
		}
	}
}

func TestProfilesStayOffTheDefaultMux(t *testing.T) {
	if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest("GET", "/debug/pprof/", nil)); pattern != "" {
		t.Errorf("got the pattern %s, want none", pattern)
	}
}
