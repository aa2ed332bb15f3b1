package client_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// call is a request that a fake agent got.
type call struct {
	method, uri, body string
	id                string
}

// fakeAgent serves its script in order and then repeats the last response. It simulates
// failures that real agents cannot be made to show.
type fakeAgent struct {
	*httptest.Server
	status wire.Status // served outside the script, like /readyz
	// unready answers /readyz, if not nil.
	unready http.HandlerFunc
	// isOlder makes /readyz omit the data format.
	isOlder atomic.Bool
	// staleness, in milliseconds, and index describe its state in each answer.
	staleness, index atomic.Int64
	// session answers /v1/session, if not nil.
	session http.HandlerFunc

	mu     sync.Mutex
	script []http.HandlerFunc // guarded by mu
	calls  []call             // guarded by mu
}

func newFakeAgent(t *testing.T, script ...http.HandlerFunc) *fakeAgent {
	t.Helper()
	f := &fakeAgent{script: script, status: wire.Status{Node: "node1"}}
	f.Server = proctest.Serve(t, f)
	return f
}

func (f *fakeAgent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if d := r.Header.Get(wire.HeaderDeployment); d != "" && f.status.Deployment != "" && d != f.status.Deployment {
		refuse(wire.CodeWrongDeployment, 0)(w, r)
		return
	}
	w.Header().Set(wire.HeaderStaleness, strconv.FormatInt(f.staleness.Load(), 10))
	if index := f.index.Load(); index > 0 {
		w.Header().Set(wire.HeaderIndex, strconv.FormatInt(index, 10))
	}
	switch r.URL.Path {
	case "/v1/session":
		if f.session != nil {
			f.session(w, r)
		}
		return
	case "/v1/status":
		ok(f.status)(w, r)
		return
	case "/readyz":
		if !f.isOlder.Load() {
			feature.Announce(w.Header())
		}
		w.Header().Set("Content-Type", "application/json")
		if f.unready != nil {
			f.unready(w, r)
			return
		}
		ok(wire.HealthReport{Status: "ready"})(w, r)
		return
	}
	body, _ := io.ReadAll(r.Body)
	f.mu.Lock()
	f.calls = append(f.calls, call{r.Method, r.URL.RequestURI(), string(body), r.Header.Get(wire.HeaderRequestID)})
	answer := f.script[0]
	if len(f.script) > 1 {
		f.script = f.script[1:]
	}
	f.mu.Unlock()
	answer(w, r)
}

func (f *fakeAgent) got() []call {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]call(nil), f.calls...)
}

func ok(v any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(v)
	}
}

func refuse(code wire.Code, retryAfter int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if retryAfter > 0 {
			w.Header().Set("Retry-After", strconv.Itoa(retryAfter))
		}
		w.WriteHeader(code.HTTPStatus())
		json.NewEncoder(w).Encode(wire.FailureOf(wire.Errorf(code, "as scripted")))
	}
}

// page responds like a server that is not an agent.
func page(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

// drop reads the request and closes the connection.
func drop(w http.ResponseWriter, _ *http.Request) {
	conn, _, err := w.(http.Hijacker).Hijack()
	if err == nil {
		conn.Close()
	}
}

// truncateBody closes the connection in the middle of the body.
func truncateBody(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Length", "100")
	io.WriteString(w, `{"name":"a"`)
}

// hang answers nothing until the client gives up.
func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// newClient makes a client that retries for a short time only.
func newClient(t *testing.T, cfg client.Config, agents ...*fakeAgent) *client.Client {
	t.Helper()
	for _, a := range agents {
		cfg.Addrs = append(cfg.Addrs, a.URL)
	}
	if cfg.RetryFor == 0 {
		cfg.RetryFor = 5 * time.Second
	}
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// deadAddr is an address at which nothing listens.
func deadAddr(t *testing.T) string {
	t.Helper()
	l := proctest.Listen(t)
	l.Close()
	return "http://" + l.Addr().String()
}
