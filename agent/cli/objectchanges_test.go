package cli

import (
	"bytes"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// inMemory returns a fixture whose commands reach the cluster mem through the agent.
func inMemory(t *testing.T) objectFixture {
	t.Parallel()
	a := apitest.StartRemote(t)
	a.Cluster("mem", redistest.StartCluster(t, 1))

	store, err := a.Client().Objects(t.Context(), "mem")
	if err != nil {
		t.Fatal(err)
	}
	return objectFixture{T: t, addr: a.URL, store: store}
}

func (s objectFixture) put(key objects.Key, data []byte) {
	if _, err := s.store.Put(s.Context(), key, bytes.NewReader(data), objects.PutOptions{}); err != nil {
		s.Error(err)
	}
}

func TestObjectCommandsRefuseAPrefixThatMatchesNothing(t *testing.T) {
	s := inMemory(t)
	s.ok("rm", "-r", "mem/")
	s.put("crops/1", []byte("x"))

	for _, line := range []string{"cp mem/corps/ mem/copy/", "mv mem/corps/ mem/copy/", "rm -r mem/crops/ mem/corps/", "get mem/corps/ " + t.TempDir()} {
		if o := s.run(strings.Fields(line)...); o.Code != command.ExitNotFound || !strings.Contains(o.Stderr, `"corps/"`) {
			t.Errorf("%s: got exit code %d and %q, want not_found", line, o.Code, o.Stderr)
		}
	}
	if got := s.list(""); len(got) != 1 {
		t.Errorf("got the keys %q, want crops/1", got)
	}
}

func TestObjectGetTakesOneVersionOfAChangingObject(t *testing.T) {
	s := inMemory(t)
	target, err := url.Parse(s.addr)
	if err != nil {
		t.Fatal(err)
	}

	// The object is replaced before each read, so no checksum that the command has seen is current.
	var version atomic.Int32
	contentOf := func(n int32) []byte { return bytes.Repeat([]byte{byte(n)}, 100+int(n)) }
	s.put("dir/o", contentOf(0))
	s.addr = serveOn(t, &http.Server{Handler: &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		if r.In.Method == http.MethodGet && strings.HasSuffix(r.In.URL.Path, "/objects/dir/o") {
			s.put("dir/o", contentOf(version.Add(1)))
		}
		r.SetURL(target)
	}}})

	for _, from := range []string{"mem/dir/o", "mem/dir/"} {
		dir := t.TempDir()
		s.ok("get", from, dir)

		if got, want := read(t, filepath.Join(dir, "o")), contentOf(version.Load()); !bytes.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", from, got, want)
		}
		if files, _ := os.ReadDir(dir); len(files) != 1 {
			t.Errorf("%s: got the files %v, want no partial download", from, files)
		}
	}
}

func TestObjectRemoveSaysThatAFolderEndsWithASlash(t *testing.T) {
	s := inMemory(t)
	s.put("data/1", []byte("x"))

	const hint = `end it with a slash, as in "mem/data/"`
	if o := s.run("rm", "-r", "mem/data"); o.Code != command.ExitNotFound || !strings.Contains(o.Stderr, hint) {
		t.Errorf("got exit code %d and %q, want not_found and %q", o.Code, o.Stderr, hint)
	}
	if got := s.list(""); len(got) != 1 {
		t.Errorf("got the keys %q, want data/1", got)
	}
}
