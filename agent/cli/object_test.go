package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/agent/cli/storage"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/transfer/reststore"
)

// objectFixture runs object commands against real databases.
type objectFixture struct {
	*testing.T
	addr  string
	store *objects.Store // of corpus
	in    io.Reader
	bars  bool // stderr is a terminal
}

func (s objectFixture) run(args ...string) clitest.Outcome {
	s.Helper()
	return s.runIn(s.Context(), args...)
}

func (s objectFixture) runIn(ctx context.Context, args ...string) clitest.Outcome {
	s.Helper()
	var out, errOut bytes.Buffer
	root := newRoot(&command.App{Program: "framedb", Terminal: func(f any) bool { return s.bars && f == any(&errOut) }}, "v1")
	root.SetArgs(append([]string{"--addr", s.addr, "object"}, args...))
	root.SetOut(&out)
	root.SetErr(&errOut)
	root.SetIn(s.in)
	return clitest.Outcome{Code: Execute(ctx, root), Stdout: out.String(), Stderr: errOut.String()}
}

// ok runs a command that has to succeed.
func (s objectFixture) ok(args ...string) clitest.Outcome {
	s.Helper()
	o := s.run(args...)
	if o.Code != 0 {
		s.Fatalf("%v: exit %d: %s%s", args, o.Code, o.Stdout, o.Stderr)
	}
	return o
}

func (s objectFixture) list(prefix string) (keys []objects.Key) {
	s.Helper()
	list, _, err := objectdir.List(s.Context(), s.store, prefix, -1, objects.Info.IsFrame)
	if err != nil {
		s.Fatal(err)
	}
	for _, o := range list {
		keys = append(keys, o.Key)
	}
	return keys
}

// onObjects runs a test twice: directly against the database, and through an agent that
// withholds the password.
func onObjects(t *testing.T, f func(t *testing.T, s objectFixture)) {
	for _, direct := range []bool{true, false} {
		t.Run(map[bool]string{true: "direct", false: "rest"}[direct], func(t *testing.T) {
			t.Parallel()
			start := apitest.StartRemote
			if direct {
				start = apitest.Start
			}
			a := start(t)
			a.Persistent("corpus", mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0"))
			a.Cluster("mem", redistest.StartCluster(t, 1))
			store, err := a.Client().Objects(t.Context(), "corpus")
			if err != nil {
				t.Fatal(err)
			}
			f(t, objectFixture{T: t, addr: a.URL, store: store})
		})
	}
}

func read(t *testing.T, file string) []byte {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func randomBytes(seed byte, n int) []byte { return testkit.Noise(fmt.Sprint(seed), n) }

func TestObjectCommandsTransferSingleObject(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	onObjects(t, func(t *testing.T, s objectFixture) {
		dir := t.TempDir()
		data := randomBytes(1, 9<<20)
		file := clitest.Write(t, filepath.Join(dir, "shot.png"), data)
		s.ok("put", "corpus/crops/7.png", file, "--meta", "camera=north,lens=50mm", "--ttl", "1h")
		info, err := s.store.Stat(t.Context(), "crops/7.png")
		if err != nil || info.ContentType != "image/png" || info.User["lens"] != "50mm" || info.Expires.IsZero() || info.Sum != objects.SumOf(data) {
			t.Errorf("stored %+v, %v", info, err)
		}
		var stat objects.Info
		if err := json.Unmarshal([]byte(s.ok("stat", "corpus/crops/7.png", "-o", "json").Stdout), &stat); err != nil || stat.Sum != info.Sum || !stat.Modified.Equal(info.Modified) || stat.User["camera"] != "north" {
			t.Errorf("stat %+v, %v", stat, err)
		}
		if o := s.ok("stat", "corpus/crops/7.png"); !strings.Contains(o.Stdout, "9 MiB (9437184 bytes)") || !strings.Contains(o.Stdout, "meta camera") {
			t.Errorf("stat: %s", o.Stdout)
		}
		if o := s.ok("get", "corpus/crops/7.png"); o.Stdout != string(data) {
			t.Errorf("get to stdout: %d bytes", len(o.Stdout))
		}
		back := filepath.Join(dir, "back")
		s.ok("get", "corpus/crops/7.png", back)
		if !bytes.Equal(read(t, back), data) {
			t.Error("get to a file: other bytes")
		}
		if o := s.ok("get", "corpus/crops/7.png", back); !strings.Contains(o.Stdout, "there already") {
			t.Errorf("get again: %s", o.Stdout)
		}
		s.ok("put", "corpus/crops/", file)
		s.ok("get", "corpus/crops/shot.png", dir)
		s.in = strings.NewReader("from stdin")
		s.ok("put", "corpus/stdin.txt")
		s.in = strings.NewReader("from stdin again")
		s.ok("put", "mem/stdin.txt", "-", "--content-type", "x/y")
		if got, info, err := s.store.ReadAll(t.Context(), "stdin.txt", 100); string(got) != "from stdin" || !strings.HasPrefix(info.ContentType, "text/plain") {
			t.Errorf("%q, %+v, %v", got, info, err)
		}
		if o := s.run("put", "corpus/stdin.txt", file, "--if-absent"); o.Code != command.ExitConflict {
			t.Errorf("put --if-absent: exit %d: %s", o.Code, o.Stderr)
		}
		s.ok("cp", "mem/stdin.txt", "corpus/copied/")
		if got, info, err := s.store.ReadAll(t.Context(), "copied/stdin.txt", 100); string(got) != "from stdin again" || info.ContentType != "x/y" {
			t.Errorf("%q, %+v, %v", got, info, err)
		}
		if o := s.ok("ls", "corpus/c"); !strings.Contains(o.Stdout, "crops/7.png") || strings.Contains(o.Stdout, "\nstdin.txt") {
			t.Errorf("ls: %s", o.Stdout)
		}
		if o := s.ok("ls", "corpus", "--limit", "2"); !strings.Contains(o.Stderr, "the list is truncated") || strings.Count(o.Stdout, "\n") != 3 {
			t.Errorf("ls --limit 2: %s%s", o.Stdout, o.Stderr)
		}
		if o := s.ok("rm", "corpus/copied/stdin.txt"); o.Stdout != "corpus/copied/stdin.txt  deleted\n" {
			t.Errorf("rm: %s", o.Stdout)
		}
		s.ok("rm", "corpus/stdin.txt")
		if o := s.run("rm", "corpus/stdin.txt"); o.Code != command.ExitNotFound {
			t.Errorf("rm again: exit %d: %s", o.Code, o.Stderr)
		}
		if o := s.run("rm", "corpus/crops/7.png", "corpus/none"); o.Code != command.ExitNotFound || !strings.Contains(o.Stderr, "corpus/none") {
			t.Errorf("rm of one that is not there: exit %d: %s", o.Code, o.Stderr)
		}
		if got := fmt.Sprint(s.list("")); got != "[crops/shot.png]" {
			t.Errorf("left: %s", got)
		}
	})
}

func TestObjectCommandsTransferDirectories(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	onObjects(t, func(t *testing.T, s objectFixture) {
		dir, back := filepath.Join(t.TempDir(), "in"), filepath.Join(t.TempDir(), "out")
		files := map[string][]byte{"a.txt": []byte("a"), "sub/b.bin": randomBytes(2, 3<<20), "sub/deep/ü": {}, "large": randomBytes(3, 20<<20), "sub/ .x": []byte("x")}
		for name, data := range files {
			clitest.Write(t, filepath.Join(dir, name), data)
		}
		o := s.ok("put", "corpus/tree", dir, "--parallel", "3")
		if !strings.Contains(o.Stdout, "5 objects written, 23 MiB") {
			t.Errorf("put: %s%s", o.Stdout, o.Stderr)
		}
		clitest.Write(t, filepath.Join(dir, "a.txt"), []byte("b"))
		if o := s.ok("put", "corpus/tree/", dir); !strings.Contains(o.Stdout, "1 object written, 1 B; 4 there already") {
			t.Errorf("put again: %s", o.Stdout)
		}
		files["a.txt"] = []byte("b")
		var ended []storage.TransferResult
		if err := json.Unmarshal([]byte(s.ok("get", "corpus/tree/", back, "-o", "json").Stdout), &ended); err != nil || len(ended) != 5 {
			t.Errorf("get: %+v, %v", ended, err)
		}
		for name, data := range files {
			if !bytes.Equal(read(t, filepath.Join(back, name)), data) {
				t.Errorf("%s has other bytes", name)
			}
		}
		if o := s.ok("get", "corpus/tree/", back); !strings.Contains(o.Stdout, "0 objects read, 0 B; 5 there already") {
			t.Errorf("get again: %s", o.Stdout)
		}
		if o := s.ok("cp", "corpus/tree/", "mem/tree/"); !strings.Contains(o.Stdout, "5 objects copied") {
			t.Errorf("cp: %s", o.Stdout)
		}
		if o := s.ok("cp", "corpus/tree/", "mem/tree/"); !strings.Contains(o.Stdout, "5 there already") {
			t.Errorf("cp again: %s", o.Stdout)
		}
		clitest.Write(t, filepath.Join(dir, "a.txt"), []byte("c"))
		for _, args := range [][]string{{"put", "corpus/tree/", dir}, {"cp", "corpus/tree/", "mem/tree/"}, {"get", "corpus/tree/", back}} {
			if o := s.ok(args...); !strings.HasSuffix(o.Stdout, "; 4 there already; 1 replaced\n") {
				t.Errorf("%s over other bytes: got %q, want that it counts the replaced one", args[0], o.Stdout)
			}
		}
		if o := s.ok("rm", "-r", "corpus/tree/sub/"); o.Stdout != "3 objects deleted\n" {
			t.Errorf("rm -r: %s", o.Stdout)
		}
		if got := fmt.Sprint(s.list("")); got != "[tree/a.txt tree/large]" {
			t.Errorf("left: %s", got)
		}
		// One failure does not stop the other transfers.
		clitest.Write(t, filepath.Join(dir, "bad "), nil)
		o = s.run("put", "corpus/tree", dir)
		if o.Code != command.ExitUsage || !strings.Contains(o.Stderr, "1 of 6 objects failed") || !strings.Contains(o.Stderr, "tree/bad ") || len(s.list("")) != 5 {
			t.Errorf("put with a bad name: exit %d: %s%s", o.Code, o.Stdout, o.Stderr)
		}
		// A file where a directory has to be.
		if _, err := s.store.Put(t.Context(), "odd/a", strings.NewReader("1"), objects.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		for _, key := range []objects.Key{"odd/a/b", "odd/c/"} {
			if _, err := s.store.Put(t.Context(), key, strings.NewReader("2"), objects.PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		if o := s.run("get", "corpus/odd/", filepath.Join(back, "odd"), "--parallel", "1"); o.Code == 0 || !strings.Contains(o.Stderr, "2 of 3 objects failed") {
			t.Errorf("get of odd names: exit %d: %s%s", o.Code, o.Stdout, o.Stderr)
		}
	})
}

// Long transfers show their progress.
func TestObjectListPrintsTheFirstKeys(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := apitest.StartRemote(t)
	a.Cluster("mem", redistest.StartCluster(t, 1))
	s := objectFixture{T: t, addr: a.URL}

	store := objects.New(reststore.New(reststore.Config{Base: a.URL, HTTP: http.DefaultClient, ID: "mem"}))
	var keys []objects.Key
	for i := range 300 { // more than one step of a scan finds
		keys = append(keys, objects.Key(fmt.Sprintf("%03d", i)))
		if _, err := store.Put(t.Context(), keys[i], strings.NewReader("x"), objects.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}

	for _, limit := range []int{1, 3, 299, 300, 301} {
		o := s.ok("ls", "mem", "--limit", fmt.Sprint(limit), "-o", "json")
		var listed []objects.Info
		if err := json.Unmarshal([]byte(o.Stdout), &listed); err != nil {
			t.Fatal(err)
		}

		var got []objects.Key
		for _, info := range listed {
			got = append(got, info.Key)
		}
		if want := keys[:min(limit, len(keys))]; !slices.Equal(got, want) {
			t.Errorf("--limit %d: got %v, want %v", limit, got, want)
		}
		if got, want := strings.Contains(o.Stderr, "truncated"), limit < len(keys); got != want {
			t.Errorf("--limit %d: got the note %q, want a truncation: %v", limit, o.Stderr, want)
		}
	}

	s.ok("ls", "mem")
	for i := len(keys); i <= 1000; i++ {
		if _, err := store.Put(t.Context(), objects.Key(fmt.Sprint(i)), strings.NewReader("x"), objects.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if o := s.run("ls", "mem"); o.Code != command.ExitFailed || !strings.Contains(o.Stderr, "raise --limit") {
		t.Errorf("got exit code %d and %q beyond the default limit, want a failure", o.Code, o.Stderr)
	}
}

func TestObjectTransfersShowProgress(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	onObjects(t, func(t *testing.T, s objectFixture) {
		s.bars = true
		file := clitest.Write(t, filepath.Join(t.TempDir(), "a"), randomBytes(1, 20<<20))
		for _, c := range []struct{ args, bar string }{
			{"put corpus/a " + file, "/20 MiB "},
			{"get corpus/a " + file + "2", "/20 MiB "},
			{"cp corpus/a mem/a", "/20 MiB "},
			{"cp corpus/ mem/all/", "/20 MiB "},
			{"rm corpus/a mem/a", "/2 objects"},
		} {
			if o := s.ok(strings.Fields(c.args)...); !strings.Contains(o.Stderr, c.bar) {
				t.Errorf("%s: there is no %q in %q", c.args, c.bar, o.Stderr)
			}
		}
	})
}

// An interrupted get resumes, but only if the object is unchanged.
func TestObjectGetResumes(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := apitest.StartRemote(t)
	a.Persistent("corpus", mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0"))
	store, err := a.Client().Objects(t.Context(), "corpus")
	if err != nil {
		t.Fatal(err)
	}
	data, other := randomBytes(1, 24<<20), randomBytes(2, 24<<20)
	put := func(data []byte) objects.Info {
		info, err := store.Put(t.Context(), "o", bytes.NewReader(data), objects.PutOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return info
	}
	info := put(data)
	target, err := url.Parse(a.URL)
	if err != nil {
		t.Fatal(err)
	}
	var sent, limit atomic.Int64
	limit.Store(10 << 20)
	proxy := &http.Server{Handler: &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) },
		ModifyResponse: func(res *http.Response) error {
			if res.Request.Method == http.MethodGet && strings.Contains(res.Request.URL.Path, "/objects/") {
				res.Body = &truncatingBody{ReadCloser: res.Body, sent: &sent, limit: &limit}
			}
			return nil
		},
	}}
	base := serveOn(t, proxy)
	dir := t.TempDir()
	file := filepath.Join(dir, "o")
	s := objectFixture{T: t, addr: base}
	if o := s.run("get", "corpus/o", file); o.Code != command.ExitUnavailable {
		t.Fatalf("exit %d: %s%s", o.Code, o.Stdout, o.Stderr)
	}
	if st, err := os.Stat(storage.PartOf(file, info.Sum)); err != nil || st.Size() < 9<<20 {
		t.Fatalf("the part: %v", err)
	}
	before := sent.Load()
	limit.Store(1 << 40)
	s.ok("get", "corpus/o", file)
	if again := sent.Load() - before; again > int64(len(data))-9<<20 || !bytes.Equal(read(t, file), data) {
		t.Errorf("%d bytes were read when it went on", again)
	}
	// A different object does not reuse the partial download.
	os.Remove(file)
	clitest.Write(t, storage.PartOf(file, info.Sum), data[:5<<20])
	put(other)
	s.ok("get", "corpus/o", file)
	if !bytes.Equal(read(t, file), other) {
		t.Error("bytes of two objects")
	}
	// A damaged partial download is detected and deleted.
	os.Remove(file)
	part := clitest.Write(t, storage.PartOf(file, objects.SumOf(other)), randomBytes(3, 5<<20))
	if o := s.run("get", "corpus/o", file); o.Code != command.ExitFailed {
		t.Errorf("a damaged part: exit %d: %s%s", o.Code, o.Stdout, o.Stderr)
	}
	if _, err := os.Stat(part); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the damaged part: %v", err)
	}
	s.ok("get", "corpus/o", file)
	// A put of the directory skips partial downloads.
	clitest.Write(t, storage.PartOf(filepath.Join(dir, "x"), info.Sum), nil)
	s.store = store
	os.Remove(storage.PartOf(file, info.Sum))
	s.ok("put", "corpus/d", dir)
	if got := fmt.Sprint(s.list("d/")); got != "[d/o]" {
		t.Errorf("stored %s", got)
	}
}

// truncatingBody aborts a response after a total number of bytes.
type truncatingBody struct {
	io.ReadCloser
	sent, limit *atomic.Int64
}

func (c *truncatingBody) Read(p []byte) (int, error) {
	if c.sent.Load() >= c.limit.Load() {
		return 0, errors.New("cut")
	}
	n, err := c.ReadCloser.Read(p)
	c.sent.Add(int64(n))
	return n, err
}

func TestObjectKeysAreCompleted(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.On("GET /v1/framedbs/corpus/objects", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("prefix") != "cr" {
			t.Errorf("asked for %s", r.URL)
		}
		json.NewEncoder(w).Encode(objects.Page{Objects: []objects.Info{{Key: "crops/1"}, {Key: "crops/2"}, {Key: "crown"}}})
	})
	for args, want := range map[string]string{
		"get cam":       "cameras-redis-node-0/\ncameras-redis-node-1/\ncameras-redis-node-2/\n:6\n",
		"get corpus/cr": "corpus/crops/\ncorpus/crown\n:6\n",
		"get corpus/x ": ":0\n",
	} {
		o := clitest.Fixture{API: f}.Run(t, append([]string{"__complete", "object"}, strings.Split(args, " ")...)...)
		if o.Stdout != want {
			t.Errorf("%q: %q, want %q", args, o.Stdout, want)
		}
	}
}

// serveOn serves on a free port until the test ends.
func serveOn(t *testing.T, s *http.Server) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		s.Serve(l)
		close(done)
	}()
	t.Cleanup(func() {
		s.Close()
		<-done
	})
	return "http://" + l.Addr().String()
}
