package cli

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// streamProxy stands before an agent, counts the uploads, and lets a test spoil the streams.
type streamProxy struct {
	agent            *url.URL
	change           func(stream []byte) []byte
	old              bool // the agent has no streams
	losesReceipts    bool
	streams, singles atomic.Int64
}

func (p *streamProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	forward := httputil.NewSingleHostReverseProxy(p.agent)
	if !strings.HasSuffix(r.URL.Path, "/put-many") {
		if r.Method == http.MethodPut {
			p.singles.Add(1)
		}
		forward.ServeHTTP(w, r)
		return
	}

	p.streams.Add(1)
	if p.old {
		http.NotFound(w, r)
		return
	}

	stream, _ := io.ReadAll(r.Body) // the agent would notice a short one
	if p.change != nil {
		stream = p.change(stream)
	}
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(stream)), int64(len(stream))
	r.Header.Del("Expect")
	if p.losesReceipts {
		forward.ServeHTTP(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	}
	forward.ServeHTTP(w, r)
}

func TestObjectPutSendsAFolderInStreams(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a, cluster := apitest.StartRemote(t), redistest.StartCluster(t, 1)
	a.Cluster("hot", cluster)
	agent, err := url.Parse(a.URL)
	if err != nil {
		t.Fatal(err)
	}

	const count = 20
	content := func(i int) string { return fmt.Sprintf("content of %02d", i) }
	cut := func(stream []byte) []byte { return stream[:bytes.Index(stream, []byte(content(15)))+3] }
	damage := func(stream []byte) []byte { return bytes.Replace(stream, []byte(content(15)), []byte(content(16)), 1) }

	for label, c := range map[string]struct {
		proxy          *streamProxy
		flags          []string
		extra          map[string]string // files
		stdout, stderr string
		singles        int64
		isMissing      bool // the file 15
	}{
		"whole":    {proxy: &streamProxy{}, stdout: "20 objects written"},
		"large":    {proxy: &streamProxy{}, extra: map[string]string{"large": strings.Repeat("l", 131073)}, stdout: "21 objects written", singles: 1},
		"old":      {proxy: &streamProxy{old: true}, flags: []string{"--if-absent"}, stdout: "20 objects written", singles: count},
		"cut":      {proxy: &streamProxy{change: cut}, stdout: "20 objects written", singles: 5},
		"lost":     {proxy: &streamProxy{losesReceipts: true}, stdout: "20 objects written", singles: count},
		"damaged":  {proxy: &streamProxy{change: damage}, stdout: "19 objects written", stderr: "hot/damaged/15: ", isMissing: true},
		"bad-name": {proxy: &streamProxy{}, extra: map[string]string{"bad ": "x"}, stdout: "20 objects written", stderr: "hot/bad-name/bad : "},
		"unknown": {
			proxy: &streamProxy{losesReceipts: true}, flags: []string{"--if-absent"},
			stdout: "0 objects written", stderr: "hot/unknown/19: it may or may not have been stored",
		},
	} {
		t.Run(label, func(t *testing.T) {
			c.proxy.agent = agent
			s, dir := objectFixture{T: t, addr: serveOn(t, &http.Server{Handler: c.proxy})}, t.TempDir()
			for i := range count {
				clitest.Write(t, filepath.Join(dir, fmt.Sprintf("%02d", i)), []byte(content(i)))
			}
			for name, text := range c.extra {
				clitest.Write(t, filepath.Join(dir, name), []byte(text))
			}

			o := s.run(append([]string{"put", "hot/" + label + "/", dir}, c.flags...)...)
			if (o.Code == 0) != (c.stderr == "") || !strings.Contains(o.Stderr, c.stderr) || !strings.HasPrefix(o.Stdout, c.stdout) {
				t.Errorf("got exit %d with %q and %q, want %q and %q", o.Code, o.Stdout, o.Stderr, c.stdout, c.stderr)
			}
			if streams, singles := c.proxy.streams.Load(), c.proxy.singles.Load(); streams != 1 || singles != c.singles {
				t.Errorf("got %d streams and %d single puts, want 1 and %d", streams, singles, c.singles)
			}

			for i := range count {
				got, err := cluster.Master().Client().Get(t.Context(), fmt.Sprintf("%s/%02d", label, i)).Result()
				if isMissing := c.isMissing && i == 15; isMissing != (err != nil) || (err == nil && got != content(i)) {
					t.Errorf("file %d: got %q, %v; want it missing: %v", i, got, err, isMissing)
				}
			}
		})
	}

	t.Run("again", func(t *testing.T) {
		proxy := &streamProxy{agent: agent}
		s, dir := objectFixture{T: t, addr: serveOn(t, &http.Server{Handler: proxy})}, t.TempDir()
		for i := range count {
			clitest.Write(t, filepath.Join(dir, fmt.Sprint(i, ".txt")), []byte(content(i)))
		}
		if o := s.run("put", "hot/again/", dir, "--meta", "Place=Zürich"); !strings.HasPrefix(o.Stdout, "0 objects written") {
			t.Errorf("got %q, want a bad name of metadata refused as for one file", o.Stdout)
		}
		s.ok("put", "hot/again/", dir, "--meta", "place=Zürich")

		clitest.Write(t, filepath.Join(dir, "3.txt"), []byte(content(4)))
		if got := s.ok("put", "hot/again/", dir, "--meta", "place=Zürich").Stdout; !strings.Contains(got, "1 object written, 13 B; 19 there already") {
			t.Errorf("got %q, want only the changed file written", got)
		}
		if got := s.ok("stat", "hot/again/3.txt").Stdout; !strings.Contains(got, "text/plain") || !strings.Contains(got, "Zürich") {
			t.Errorf("got %q, want the type and the metadata", got)
		}
	})
}
