package httpapi_test

import (
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/httpapi"
)

const chromeAgent = "Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0.0.0"

// askAt sends a request with any Host to a listener of the test, and returns the status and the start of the body.
func askAt(t *testing.T, l net.Listener, host, method, path string, header ...string) (status int, body string) {
	t.Helper()
	req := httptest.NewRequest(method, "http://"+host+path, nil)
	req.RequestURI = ""
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}

	transport := &http.Transport{DisableKeepAlives: true, DisableCompression: true}
	transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, l.Addr().Network(), l.Addr().String())
	}
	res, err := transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()

	if res.StatusCode != http.StatusForbidden { // it may be a stream without an end
		return res.StatusCode, ""
	}
	text, _ := io.ReadAll(res.Body)
	return res.StatusCode, string(text)
}

// localListeners serves the API on loopback and on a unix socket, and S3 on loopback.
func (a *api) localListeners(t *testing.T) (tcp, socket, s3 net.Listener) {
	t.Helper()
	listen := func(network, address string, serve func(net.Listener) error) net.Listener {
		l, err := net.Listen(network, address)
		if err != nil {
			t.Fatal(err)
		}
		go serve(l) // ends with the server
		return l
	}

	dir, err := os.MkdirTemp("", "f") // socket paths must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })

	return listen("tcp", "127.0.0.1:0", a.server.Serve), listen("unix", filepath.Join(dir, "s"), a.server.Serve),
		listen("tcp", "127.0.0.1:0", a.server.ServeS3)
}

// Over plain HTTP, a page that reads from its own origin sends neither Origin nor Sec-Fetch-Site.
func TestReboundReadsAreRefusedOnEveryRoute(t *testing.T) {
	t.Parallel()
	a := newAPI(t)
	tcp, socket, s3 := a.localListeners(t)
	wantRefusal := func(l net.Listener, method, path string) {
		t.Helper()
		status, body := askAt(t, l, "rebound.example:5000", method, path, "User-Agent", chromeAgent, "Accept", "text/html")
		if status != http.StatusForbidden || (method != http.MethodHead && !strings.Contains(body, "page_host")) {
			t.Errorf("%s %s on %s: got %d %q, want 403 with the remedy", method, path, l.Addr(), status, body)
		}
	}

	routes := append(slices.Collect(maps.Keys(a.server.Roles())), "GET /", "GET /page/dom.js", "GET /unknown")
	parameter := regexp.MustCompile(`[:*]\w+`)
	for _, route := range routes {
		method, path, _ := strings.Cut(route, " ")
		wantRefusal(tcp, method, parameter.ReplaceAllString(path, "x"))
	}

	wantRefusal(socket, "GET", "/v1/clusters")
	for _, path := range []string{"/", "/corpus?list-type=2", "/corpus/a.txt"} {
		wantRefusal(s3, "GET", path)
	}
}

func TestUnknownHostsAreRefusedOnlyToBrowsers(t *testing.T) {
	t.Parallel()
	a := newAPI(t, func(cfg *httpapi.Config) { cfg.PageHosts = []string{"frames.example"} })
	tcp, socket, s3 := a.localListeners(t)

	const unknown, agent, language, encoding = "other.example:5000", "User-Agent", "Accept-Language", "Accept-Encoding"
	browser := []string{agent, chromeAgent, language, "en-US,en;q=0.9", encoding, "gzip, deflate"}
	for name, c := range map[string]struct {
		host   string
		header []string
		want   int
	}{
		"a browser":                      {unknown, browser, 403},
		"a script that names a program":  {unknown, []string{agent, "curl/8.5.0", language, "*", encoding, "gzip, deflate"}, 403},
		"a script that empties headers":  {unknown, []string{agent, "x", language, "", encoding, "identity"}, 403},
		"port-forward, and compose":      {"127.0.0.1:5000", browser, 200},
		"an SSH tunnel":                  {"localhost:8080", browser, 200},
		"a proxy that page_host names":   {"frames.example", browser, 200},
		"curl":                           {unknown, []string{agent, "curl/8.5.0"}, 200},
		"Go":                             {unknown, []string{encoding, "gzip"}, 200},
		"Python's requests":              {unknown, []string{agent, "python-requests/2.32.3", encoding, "gzip, deflate"}, 200},
		"Node.js":                        {unknown, []string{agent, "node", language, "*", encoding, "gzip, deflate", "Sec-Fetch-Mode", "cors"}, 200},
		"PowerShell":                     {unknown, []string{agent, "Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4.0"}, 200},
		"a program that sets a language": {unknown, []string{agent, "tool/1", language, "de", encoding, "gzip"}, 200},
	} {
		for l, path := range map[net.Listener]string{tcp: "/v1/clusters", socket: "/v1/clusters", s3: "/"} {
			if got, body := askAt(t, l, c.host, "GET", path, c.header...); got != c.want {
				t.Errorf("%s on %s: got %d %q, want %d", name, l.Addr(), got, body, c.want)
			}
		}
	}

	// Pages in a network show pictures from agents under any name.
	a.doAt(unknown, "GET", "/v1/clusters", "", browser...).want(t, 200)
}

// The agent's own user needs no token on the socket, to which SSH can forward a port.
func TestUnknownHostsNeedATokenInBrowsers(t *testing.T) {
	t.Parallel()
	a, _, _ := withTokens(t, "ada admin "+adminToken+"\n")
	tcp, socket, _ := a.localListeners(t)

	if got, _ := askAt(t, tcp, "proxy.example", "GET", "/v1/clusters", "User-Agent", chromeAgent, "Authorization", "Bearer "+adminToken); got != 200 {
		t.Errorf("got %d with a token, want 200", got)
	}
	if got, _ := askAt(t, socket, "proxy.example", "GET", "/v1/clusters", "User-Agent", chromeAgent); got != 403 {
		t.Errorf("got %d on the socket, want 403", got)
	}
}

// Without this header, a script tag runs bytes of the type application/octet-stream.
func TestConsumedFramesAreNotSniffed(t *testing.T) {
	t.Parallel()
	a := newAPI(t, func(cfg *httpapi.Config) { cfg.Consumers = idleConsumers{} })

	if got := a.get("/v1/consume?source=cam&count=1").want(t, 200).header.Get("X-Content-Type-Options"); got != "nosniff" {
		t.Errorf("got %q, want nosniff", got)
	}
}
