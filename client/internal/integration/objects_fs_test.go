package integration

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// oddKeys returns keys with characters that mean something in a URL or in a pattern of Redis.
func oddKeys() []string {
	return []string{"a b/c d.txt", "a b/100%.txt", "a b/%41", "what?/x#y", "café/é+ü", "[*]/x"}
}

type randomAccessFile interface {
	fs.File
	io.ReaderAt
	io.Seeker
}

func openFile(t *testing.T, s *objects.Store, name string) randomAccessFile {
	t.Helper()
	f, err := s.FS(t.Context()).Open(name)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { f.Close() })
	return f.(randomAccessFile)
}

func testFSPassesFstest(t *testing.T, s *objects.Store) {
	if err := fstest.TestFS(s.FS(t.Context())); err != nil {
		t.Errorf("without objects: %v", err)
	}

	// As keys, "d.txt" sorts before "d/", and as names after "d".
	keys := append(oddKeys(), "d/e/f", "d.txt", "ends with a space /x")
	putKeys(t, s, keys...)
	putBytes(t, s, "marker/", nil)
	putBytes(t, s, "empty", nil)
	putBytes(t, s, "large", testkit.Noise("a", largeFile))

	// For a GlobFS, fstest makes an invalid pattern of the name "[*]". testFSShowsALink has it check Glob.
	type withoutGlob interface {
		fs.ReadDirFS
		fs.ReadFileFS
		fs.StatFS
	}
	files := struct{ withoutGlob }{s.FS(t.Context()).(withoutGlob)}

	if err := fstest.TestFS(files, append(keys, "empty", "large", "marker")...); err != nil {
		t.Error(err)
	}
}

func testFSShowsALink(t *testing.T, a *apitest.API, database *mysqltest.Server) {
	origin := linktest.NewOrigin(t)
	origin.WriteAll(map[string]string{"a b.txt": "one", "2024/large": string(testkit.Noise("a", largeFile))})
	a.Bucket("linked", database)
	a.Link("linked", "photos/", origin.Path)

	files := objectsOf(t, a.Client(), "linked").FS(t.Context())
	if err := fstest.TestFS(files, "photos/a b.txt", "photos/2024/large"); err != nil {
		t.Error(err)
	}
}

func testFSReportsHiddenKeys(t *testing.T, s *objects.Store) {
	putKeys(t, s, "/absolute", "a//b", "marker/", "d/both", "d/both/hidden", "plain/file")
	files := s.FS(t.Context())

	var visited, failed []string
	fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, err error) error {
		if errors.Is(err, wire.ErrConflict) {
			failed = append(failed, name)
		} else {
			visited = append(visited, name)
		}
		return nil
	})
	if want := []string{".", "a", "d", "marker"}; !slices.Equal(failed, want) {
		t.Errorf("got ErrConflict for %q, want it for %q", failed, want)
	}
	if want := []string{".", "a", "d", "d/both", "marker", "plain", "plain/file"}; !slices.Equal(visited, want) {
		t.Errorf("got %q from a walk that ignores errors, want %q", visited, want)
	}

	for _, n := range []int{-1, 1} {
		dir, err := files.Open("d")
		if err != nil {
			t.Fatal(err)
		}

		entries, err := dir.(fs.ReadDirFile).ReadDir(n)
		if n > 0 && err == nil {
			_, err = dir.(fs.ReadDirFile).ReadDir(n)
		}
		if len(entries) != 1 || !strings.Contains(fmt.Sprint(err), `"d/both/"`) {
			t.Errorf("ReadDir(%d): got %v and %v, want one file and an error that names d/both/", n, entries, err)
		}
	}

	if got, err := fs.Glob(files, "d/*/*"); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("got the matches %q and %v, want ErrConflict", got, err)
	}
	for _, pattern := range []string{"plain/*/*", "missing/*"} {
		if got, err := fs.Glob(files, pattern); got != nil || err != nil {
			t.Errorf("%s: got the matches %q and %v, want neither", pattern, got, err)
		}
	}

	for _, name := range []string{"/absolute", "a//b", "marker/"} {
		if _, err := files.Open(name); !errors.Is(err, fs.ErrInvalid) {
			t.Errorf("%q: got %v, want fs.ErrInvalid", name, err)
		}
	}
	if got, err := fs.ReadFile(files, "d/both/hidden"); string(got) != "d/both/hidden" {
		t.Errorf("got %q and %v, want the object in the hidden directory", got, err)
	}
}

func testFSReportsMissingFiles(t *testing.T, s *objects.Store) {
	putKeys(t, s, "folder/file")
	files := s.FS(t.Context())

	tooLong := strings.Repeat("x", objects.MaxKey)
	for _, name := range []string{"fold", "folder/file/x", "space ", "line\nbreak", "framedb:index", tooLong, tooLong + "x"} {
		_, ofOpen := files.Open(name)
		_, ofStat := fs.Stat(files, name)
		_, ofReadDir := fs.ReadDir(files, name)
		if !os.IsNotExist(ofOpen) || !os.IsNotExist(ofStat) || !os.IsNotExist(ofReadDir) {
			t.Errorf("%q: got %v, %v and %v; want fs.ErrNotExist", name, ofOpen, ofStat, ofReadDir)
		}
	}

	if _, err := fs.ReadDir(files, "folder/file"); err == nil {
		t.Error("got the entries of a file, want an error")
	}
	if _, err := fs.ReadFile(files, "folder"); err == nil {
		t.Error("got the bytes of a directory, want an error")
	}
}

func testFSReportsAMissingInstance(t *testing.T, c *client.Client) {
	files := storeThrough(c.Transport(), "nobody").FS(t.Context())
	for _, name := range []string{".", "a", "space "} {
		if _, err := files.Open(name); !errors.Is(err, wire.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%q: got %v, want ErrNotFound and not fs.ErrNotExist", name, err)
		}
	}
}

func testFSServesHTTP(t *testing.T, s *objects.Store) {
	video := testkit.Noise("a", largeFile)
	putBytes(t, s, "video", video)
	putKeys(t, s, oddKeys()...)

	get := func(name, ranges string) (int, string) {
		req := httptest.NewRequest(http.MethodGet, (&url.URL{Path: "/" + name}).String(), nil)
		req.Header.Set("Range", ranges)
		res := httptest.NewRecorder()
		http.FileServerFS(s.FS(t.Context())).ServeHTTP(res, req)
		return res.Code, res.Body.String()
	}

	for _, key := range oddKeys() {
		if code, got := get(key, "bytes=1-"); code != http.StatusPartialContent || got != key[1:] {
			t.Errorf("%q: got %d and %q, want 206 and %q", key, code, got, key[1:])
		}
	}
	for ranges, want := range map[string][]byte{"": video, "bytes=100000-100009": video[100_000:100_010], "bytes=-7": video[largeFile-7:]} {
		if code, got := get("video", ranges); got != string(want) {
			t.Errorf("%q: got %d and %d other bytes, want %d bytes", ranges, code, len(got), len(want))
		}
	}

	_, parts := get("video", "bytes=200000-200099,0-99")
	if !strings.Contains(parts, string(video[200_000:200_100])) || !strings.Contains(parts, string(video[:100])) {
		t.Errorf("got %q, want both ranges", parts)
	}
	if _, index := get("a b/", ""); !strings.Contains(index, `href="100%25.txt"`) {
		t.Errorf("got %q, want a link to 100%%.txt", index)
	}
	if code, _ := get("missing", ""); code != http.StatusNotFound {
		t.Errorf("got %d for a missing object, want 404", code)
	}
}

func testFileKeepsItsVersion(t *testing.T, s *objects.Store) {
	first := testkit.Noise("first", largeFile)
	for change, apply := range map[string]func(objects.Key){
		"replaced":  func(key objects.Key) { putBytes(t, s, key, testkit.Noise("second", largeFile)) },
		"shortened": func(key objects.Key) { putBytes(t, s, key, []byte("short")) },
		"deleted":   func(key objects.Key) { s.Delete(t.Context(), key, objects.Condition{}) },
	} {
		putBytes(t, s, "small", first[:1000])
		putBytes(t, s, "large", first)
		small, begun, untouched := openFile(t, s, "small"), openFile(t, s, "large"), openFile(t, s, "large")
		if _, err := io.CopyN(io.Discard, begun, 10); err != nil {
			t.Fatal(err)
		}

		apply("small")
		apply("large")

		if got, err := io.ReadAll(small); err != nil || !bytes.Equal(got, first[:1000]) {
			t.Errorf("%s: got %d bytes and %v from a small file, want its version", change, len(got), err)
		}
		if got, err := io.ReadAll(begun); err != nil || !bytes.Equal(got, first[10:]) {
			t.Errorf("%s: got %d bytes and %v from a running read, want its version", change, len(got), err)
		}

		_, ofRead := untouched.Read(make([]byte, 10))
		_, ofReadAt := untouched.ReadAt(make([]byte, 10), 1000)
		if !errors.Is(ofRead, wire.ErrConflict) || !errors.Is(ofReadAt, wire.ErrConflict) {
			t.Errorf("%s: got %v and %v, want ErrConflict", change, ofRead, ofReadAt)
		}
	}
}

func testFileIsClosedDuringReads(t *testing.T, s *objects.Store) {
	data := testkit.Noise("a", largeFile)
	putBytes(t, s, "large", data)
	f := openFile(t, s, "large")

	var begun, ended sync.WaitGroup
	for i := range 3 {
		begun.Add(1)
		ended.Go(func() {
			signal := sync.OnceFunc(begun.Done)
			defer signal()

			got := make([]byte, 100)
			for off := i * 1000; ; off = (off + len(got)) % largeFile {
				if _, err := f.ReadAt(got, int64(off)); err != nil {
					return
				}
				if !bytes.Equal(got, data[off:off+len(got)]) {
					t.Errorf("got other bytes at %d, want those of the object", off)
				}
				signal()
			}
		})
	}
	ended.Go(func() { io.Copy(io.Discard, f) })

	begun.Wait()
	f.Close()
	ended.Wait()

	if _, err := f.Read(make([]byte, 1)); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("got %v after Close, want fs.ErrClosed", err)
	}
}

func testFSTransfersLittle(t *testing.T, c *client.Client) {
	used := &meter{RoundTripper: c.Transport()}
	s := storeThrough(used, "corpus")
	defer deleteAll(t, s)

	const size = 1 << 20
	putBytes(t, s, "folder/large", testkit.Noise("a", size))
	putKeys(t, s, "folder/1", "folder/2", "folder/3")
	used.bytes.Store(0)

	f := openFile(t, s, "folder/large")
	for _, off := range []int64{size - 8, 500_000, 100} {
		f.ReadAt(make([]byte, 8), off)
	}
	if got := used.bytes.Load(); got != 24 {
		t.Errorf("got %d bytes for three scattered reads, want 24", got)
	}

	used.requests.Store(0)
	for off := int64(0); off < size; off += 4096 {
		f.ReadAt(make([]byte, 4096), off)
	}
	if got := used.requests.Load(); got != 5 {
		t.Errorf("got %d requests for adjacent reads, want 5", got)
	}

	used.requests.Store(0)
	keysOf(t, s, objects.ListOptions{Delimiter: "/", Limit: 1})
	if got := used.requests.Load(); got != 1 {
		t.Errorf("got %d requests to list one folder, want 1, whatever the folder has", got)
	}
}
