package s3_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestScriptsAndStylesStayWithTheirOrigin(t *testing.T) {
	t.Parallel()
	var open func(wire.FrameDBID) *objects.Store
	api := apitest.StartWith(t, func(cfg *httpapi.Config) { open = cfg.Objects.Store })
	api.Cluster("mem", redistest.StartCluster(t, 1))

	wantPolicy := func(url, want string, header ...string) http.Header {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		check(t, err)
		if header != nil {
			req.Header.Set(header[0], header[1])
		}
		res, err := http.DefaultClient.Do(req)
		check(t, err)
		res.Body.Close()

		if got := res.Header.Get("Cross-Origin-Resource-Policy"); got != want || res.StatusCode >= 400 {
			t.Errorf("%s %q, of type %q: got %d and the policy %q, want %q", url, header, res.Header.Get("Content-Type"), res.StatusCode, got, want)
		}
		return res.Header
	}

	for contentType, want := range map[string]string{
		"text/javascript; charset=utf-8": "same-origin",
		"application/x-ecmascript":       "same-origin",
		"TEXT/JScript":                   "same-origin",
		"text/plain, text/javascript":    "same-origin", // browsers take the last
		"text/css":                       "same-origin",
		"image/jpeg":                     "",
		"video/mp4":                      "",
		"":                               "",
	} {
		_, err := open("mem").Put(t.Context(), "a", strings.NewReader("secret = 1"), objects.PutOptions{ContentType: contentType})
		check(t, err)

		for _, url := range []string{api.URL + "/v1/framedbs/mem/objects/a", api.S3URL + "/mem/a"} {
			header := wantPolicy(url, want)
			if got := header.Get("X-Content-Type-Options"); got != "nosniff" {
				t.Errorf("%s: got %q, want nosniff", url, got)
			}
			wantPolicy(url, want, "Range", "bytes=0-5")
			wantPolicy(url, want, "If-None-Match", header.Get("ETag")) // a browser may have a copy without the policy
		}

		// In S3, the page can choose the type.
		wantPolicy(api.S3URL+"/mem/a?response-content-type=text/javascript", "same-origin")
	}
}
