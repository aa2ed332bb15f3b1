package cli

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestObjectFoldersAreSynchronized(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a, cluster := apitest.StartRemote(t), redistest.StartCluster(t, 1)
	a.Cluster("hot", cluster)
	rdb := cluster.Master().Client()
	agent, err := url.Parse(a.URL)
	if err != nil {
		t.Fatal(err)
	}
	var requests atomic.Int64 // for single objects below many/, and streams of puts
	proxy := httputil.NewSingleHostReverseProxy(agent)
	addr := serveOn(t, &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/objects/many/") || strings.HasSuffix(r.URL.Path, "/put-many") {
			requests.Add(1)
		}
		proxy.ServeHTTP(w, r)
	})})
	stage := func(t *testing.T) objectFixture { return objectFixture{T: t, addr: addr} }

	t.Run("only what differs is transferred", func(t *testing.T) {
		s, dir, back := stage(t), t.TempDir(), t.TempDir()
		for i := range 100 {
			clitest.Write(t, filepath.Join(dir, fmt.Sprint(i)), []byte("old"))
		}
		commands := [][]string{{"put", "hot/many/", dir}, {"get", "hot/many/", back}, {"cp", "hot/many/", "hot/copy/"}}
		for _, args := range commands {
			s.ok(args...)
		}
		clitest.Write(t, filepath.Join(dir, "7"), []byte("new"))
		requests.Store(0)
		for _, args := range commands {
			if o := s.ok(args...); !strings.HasPrefix(o.Stdout, "1 object ") || !strings.Contains(o.Stdout, "99 there already") {
				t.Errorf("%s: %s", args[0], o.Stdout)
			}
		}
		if got := read(t, filepath.Join(back, "7")); requests.Load() != 2 || string(got) != "new" { // a stream and a GET
			t.Errorf("%d requests for single objects; the file has %q", requests.Load(), got)
		}
	})

	t.Run("a stale listing", func(t *testing.T) {
		s, back := stage(t), t.TempDir()
		s.ok("put", "hot/stale/a", clitest.Write(t, filepath.Join(t.TempDir(), "a"), []byte("old")))
		rdb.Set(t.Context(), "stale/a", "new", 0)
		s.ok("get", "hot/stale/", back)
		if files, _ := os.ReadDir(back); len(files) != 1 || string(read(t, filepath.Join(back, "a"))) != "new" {
			t.Errorf("the directory has %v", files)
		}
	})

	t.Run("links", func(t *testing.T) {
		s, cache := stage(t), t.TempDir()
		clitest.Write(t, filepath.Join(cache, "blobs", "4f2a"), []byte("weights"))
		dir := filepath.Join(cache, "snapshot")
		if err := errors.Join(os.Mkdir(dir, 0o755), os.Symlink("../blobs/4f2a", filepath.Join(dir, "model.bin"))); err != nil {
			t.Fatal(err)
		}
		s.ok("put", "hot/model/", dir)
		if o := s.ok("get", "hot/model/model.bin", "-"); o.Stdout != "weights" {
			t.Errorf("the object has %q", o.Stdout)
		}
		if err := errors.Join(os.Symlink("missing", filepath.Join(dir, "dangling")), os.Symlink("..", filepath.Join(dir, "loop")),
			syscall.Mkfifo(filepath.Join(dir, "pipe"), 0o600)); err != nil {
			t.Fatal(err)
		}
		o := s.run("put", "hot/model/", dir)
		for _, want := range []string{"3 of 4 objects failed", "model/dangling", "model/loop", "model/pipe"} {
			if o.Code == 0 || !strings.Contains(o.Stderr, want) {
				t.Errorf("exit %d, want a failure with %q: %s", o.Code, want, o.Stderr)
			}
		}
	})

	t.Run("empty objects as directories", func(t *testing.T) {
		s, back := stage(t), t.TempDir()
		rdb.MSet(t.Context(), "arrow/", "", "arrow/empty/", "", "arrow/year=1/", "", "arrow/year=1/0.parquet", "rows")
		if o := s.ok("get", "hot/arrow/", back); string(read(t, filepath.Join(back, "year=1", "0.parquet"))) != "rows" {
			t.Errorf("get: %s", o.Stdout)
		}
		if st, err := os.Stat(filepath.Join(back, "empty")); err != nil || !st.IsDir() {
			t.Errorf("the empty directory: %v", err)
		}
		s.ok("cp", "hot/arrow/", "hot/")
	})

	t.Run("frames are left alone", func(t *testing.T) {
		s := stage(t)
		const frame, count = "cam?0?0__1__8x8", "ref__cam?0?0__1"
		rdb.MSet(t.Context(), frame, "pixels", count, "1")
		rdb.HSet(t.Context(), "framedb:object:many/1", "size", "?")
		if o := s.ok("ls", "hot/"); strings.Contains(o.Stdout, frame) || !strings.Contains(o.Stdout, "damaged") {
			t.Errorf("ls: %s", o.Stdout)
		}
		s.ok("rm", "-r", "hot/")
		if o := s.ok("ls", "hot/", "--frames"); strings.Count(o.Stdout, "\n") != 3 || rdb.Exists(t.Context(), frame, count).Val() != 2 {
			t.Errorf("left: %s", o.Stdout)
		}
	})
}
