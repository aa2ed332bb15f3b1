package pagetest

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestForeignPagesNeitherRunNorReadObjects(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var storeOf func(wire.FrameDBID) *objects.Store
	api := apitest.StartWith(t, func(cfg *httpapi.Config) { storeOf = cfg.Objects.Store })
	api.Cluster("mem", redistest.StartCluster(t, 1))
	_, err := storeOf("mem").Put(t.Context(), "a.js", strings.NewReader("window.secret = 1"), objects.PutOptions{ContentType: "text/javascript"})
	if err != nil {
		t.Fatal(err)
	}

	site := proctest.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "<html><body>another site") }))
	b := open(t, 800, 600, "--host-resolver-rules=MAP rebound.test 127.0.0.1")
	b.expectsProblems = true

	for _, url := range []string{api.URL + "/v1/framedbs/mem/objects/a.js", api.S3URL + "/mem/a.js"} {
		b.call("Page.navigate", map[string]any{"url": site.URL}, nil)
		b.waitForText("body", "another site")
		b.eval(fmt.Sprintf(`new Promise((done) => document.body.append(Object.assign(document.createElement('script'),
			{src: %q, onload: () => done(), onerror: () => done()})))`, url))
		if b.eval("'secret' in window") != false {
			t.Errorf("another site has run %s", url)
		}

		// The browser now takes the agent for the site's own server, as after DNS rebinding.
		b.call("Page.navigate", map[string]any{"url": strings.Replace(url, "127.0.0.1", "rebound.test", 1)}, nil)
		b.waitUntil("the agent has answered", "location.hostname === 'rebound.test' && document.readyState === 'complete'")
		if got := fmt.Sprint(b.eval("document.documentElement.textContent")); !strings.Contains(got, "page_host") {
			t.Errorf("got %q under an unknown host name, want a refusal", got)
		}
	}
}
