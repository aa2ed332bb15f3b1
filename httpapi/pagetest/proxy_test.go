package pagetest

import (
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"

	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// behindFaultyProxy returns the address of the page behind a proxy with a path prefix. The first
// request for each URL of the API gets 503, and the second one a response that breaks off.
func (n *node) behindFaultyProxy() string {
	n.t.Helper()
	target, err := url.Parse(n.url())
	if err != nil {
		n.t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorLog = log.New(io.Discard, "", 0) // the page cancels requests
	var mu sync.Mutex
	attempts := map[string]int{}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		attempts[r.RequestURI]++
		attempt := attempts[r.RequestURI]
		mu.Unlock()
		switch {
		case attempt > 2 || !strings.HasPrefix(r.URL.Path, "/v1/"):
			proxy.ServeHTTP(w, r)
		case attempt == 1:
			http.Error(w, `{"code":"unavailable","message":"not yet"}`, http.StatusServiceUnavailable)
		default:
			w.Header().Set("Content-Length", "100")
			io.WriteString(w, "{")
		}
	})
	return proctest.Serve(n.t, http.StripPrefix("/tools/framedb", handler)).URL + "/tools/framedb/"
}
