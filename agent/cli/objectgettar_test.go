package cli

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// tarProxy stands before an agent, counts the downloads, and lets a test change the first tar.
type tarProxy struct {
	agent         *url.URL
	before        func()
	change        func(tar []byte) []byte
	old           bool // the agent has no tars
	tars, singles atomic.Int64
	sent          atomic.Int64 // objects in tars
}

func (p *tarProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !strings.HasSuffix(r.URL.Path, "/tar") {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/objects/") {
			p.singles.Add(1)
		}
		httputil.NewSingleHostReverseProxy(p.agent).ServeHTTP(w, r)
		return
	}
	if p.old {
		http.NotFound(w, r)
		return
	}

	first := p.tars.Add(1) == 1
	if first && p.before != nil {
		p.before()
	}
	res, err := http.Get(p.agent.String() + r.URL.RequestURI())
	if err != nil {
		panic(err)
	}
	defer res.Body.Close()

	body, _ := io.ReadAll(res.Body) // a failed tar ends with an error
	p.sent.Add(int64(bytes.Count(body, []byte("framedb.key="))))
	if first && p.change != nil {
		body = p.change(body)
	}
	w.Header().Set("Content-Type", res.Header.Get("Content-Type"))
	w.Write(body)
}

func TestObjectGetReadsAFolderFromTars(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a, cluster := apitest.StartRemote(t), redistest.StartCluster(t, 1)
	a.Cluster("hot", cluster)
	rdb := cluster.Master().Client()
	agent, err := url.Parse(a.URL)
	if err != nil {
		t.Fatal(err)
	}

	const count = 40
	name := func(i int) string { return fmt.Sprintf("%d/%d", i/10, i%10) }
	content := func(i int) string { return "content of " + name(i) }
	source := t.TempDir()
	for i := range count {
		clitest.Write(t, filepath.Join(source, name(i)), []byte(content(i)))
	}

	for label, c := range map[string]struct {
		proxy               *tarProxy
		present             int    // the first files are there already
		missing, stderr     string // a file that cannot arrive, and what is said about it
		tars, singles, sent int64
	}{
		"whole":   {proxy: &tarProxy{}, tars: 1, sent: count},
		"present": {proxy: &tarProxy{}, present: 25, tars: 1, sent: 15},
		"old":     {proxy: &tarProxy{old: true}, singles: count},
		"cut": {
			proxy: &tarProxy{change: func(tar []byte) []byte { return tar[:bytes.Index(tar, []byte(content(10)))+3] }},
			tars:  2, singles: 1, sent: count + 29,
		},
		"changed": {
			proxy: &tarProxy{change: func(tar []byte) []byte { return bytes.Replace(tar, []byte(content(10)), []byte(content(11)), 1) }},
			tars:  2, singles: 1, sent: count + 29,
		},
		"deleted": {
			proxy:   &tarProxy{before: func() { rdb.Del(t.Context(), "deleted/1/0") }},
			missing: "1/0", tars: 1, singles: 1, sent: count - 1,
		},
		"damaged": {
			proxy:   &tarProxy{before: func() { rdb.HSet(t.Context(), "framedb:object:damaged/1/0", "size", "?") }},
			missing: "1/0", stderr: "hot/damaged/1/0: ", tars: 2, singles: 1, sent: count - 1,
		},
	} {
		t.Run(label, func(t *testing.T) {
			c.proxy.agent = agent
			s, dir := objectFixture{T: t, addr: serveOn(t, &http.Server{Handler: c.proxy})}, t.TempDir()
			s.ok("put", "hot/"+label+"/", source)
			for i := range c.present {
				clitest.Write(t, filepath.Join(dir, name(i)), []byte(content(i)))
			}

			o := s.run("get", "hot/"+label+"/", dir)
			if (o.Code == 0) != (c.stderr == "") || !strings.Contains(o.Stderr, c.stderr) {
				t.Errorf("got exit %d with %q, want the complaint %q", o.Code, o.Stderr, c.stderr)
			}
			for i := range count {
				got, err := os.ReadFile(filepath.Join(dir, name(i)))
				if (name(i) == c.missing) != (err != nil) || (err == nil && string(got) != content(i)) {
					t.Errorf("%s: got %q, %v", name(i), got, err)
				}
			}

			got := [3]int64{c.proxy.tars.Load(), c.proxy.singles.Load(), c.proxy.sent.Load()}
			if want := [3]int64{c.tars, c.singles, c.sent}; got != want {
				t.Errorf("tars, single gets and objects in tars: got %v, want %v", got, want)
			}
		})
	}
}
