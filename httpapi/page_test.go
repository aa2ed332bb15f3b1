package httpapi_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

const asBrowser = "text/html,application/xhtml+xml,*/*;q=0.8"

// Browsers get the page at /, with a policy that lets nothing in from elsewhere.
func TestBrowsersGetThePage(t *testing.T) {
	a := newAPI(t)
	r := a.do("GET", "/", "", "Accept", asBrowser).want(t, 200)
	if !strings.HasPrefix(r.header.Get("Content-Type"), "text/html") || !strings.Contains(r.body, "<title>FrameDB</title>") {
		t.Errorf("got %s: %.200s", r.header.Get("Content-Type"), r.body)
	}
	policy := r.header.Get("Content-Security-Policy")
	for _, part := range []string{"default-src 'none'", "script-src 'self'", "frame-ancestors 'none'", "require-trusted-types-for 'script'"} {
		if !strings.Contains(policy, part) {
			t.Errorf("the policy lacks %s: %s", part, policy)
		}
	}
	if strings.Contains(policy, "unsafe") || strings.Contains(r.body, "<script>") || strings.Contains(r.body, "style=") {
		t.Error("the page has inline scripts or styles")
	}
	a.do("GET", "/", "", "Accept", asBrowser, "If-None-Match", r.header.Get("ETag")).want(t, http.StatusNotModified)
}

// Every file that the page references, directly or indirectly, exists.
func TestPageFilesAreServed(t *testing.T) {
	a := newAPI(t)
	kinds := map[string]string{".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}
	seen, total := map[string]bool{}, 0
	var visit func(text, folder string)
	visit = func(text, folder string) {
		for _, quoted := range strings.FieldsFunc(text, func(r rune) bool { return r == '"' || r == '\'' }) {
			i := strings.LastIndex(quoted, ".")
			if i < 0 || kinds[quoted[i:]] == "" || strings.ContainsAny(quoted, " \n") {
				continue
			}
			path := folder + strings.TrimPrefix(quoted, "./")
			if seen[path] {
				continue
			}
			seen[path] = true
			r := a.get(path).want(t, 200)
			if got := r.header.Get("Content-Type"); !strings.HasPrefix(got, kinds[quoted[i:]]) && !strings.Contains(got, "javascript") {
				t.Errorf("%s is %s", path, got)
			}
			total += len(a.do("GET", path, "", "Accept-Encoding", "gzip, br").want(t, 200).body)
			if strings.HasSuffix(path, ".js") {
				visit(r.body, "/page/")
			}
		}
	}
	visit(a.do("GET", "/", "", "Accept", asBrowser).body, "/")
	if len(seen) < 8 || total > 100_000 {
		t.Errorf("the page has %d files, which take %d bytes to send: it should load quickly", len(seen), total)
	}
}

// Scripts are served without indentation and comment lines, which would change a string that spans lines.
func TestPageScriptsKeepEachStringOnOneLine(t *testing.T) {
	names, _ := filepath.Glob("page/*.js")
	if len(names) == 0 {
		t.Fatal("got no scripts, want some")
	}

	for _, name := range names {
		script, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for i, line := range strings.Split(string(script), "\n") {
			if strings.Count(line, "`")%2 != 0 || strings.HasSuffix(line, `\`) {
				t.Errorf("%s:%d: got an open string, want it to end on its line", name, i+1)
			}
		}
	}
}

// Clients other than browsers still get 404.
func TestPageIsHiddenFromNonBrowsers(t *testing.T) {
	a := newAPI(t)
	for _, accept := range []string{"", "*/*", "application/json"} {
		a.do("GET", "/", "", "Accept", accept).refused(t, wire.CodeNotFound, "")
	}
	a.do("POST", "/", "", "Accept", asBrowser).refused(t, wire.CodeNotFound, "")
	for _, path := range []string{"/page", "/page/", "/page/index.html", "/page/../page.go", "/page/none.js"} {
		a.do("GET", path, "", "Accept", asBrowser).refused(t, wire.CodeNotFound, "")
	}
}
