package ingest

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/ingest/watch"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// hookedBackend lets a test act around each put.
type hookedBackend struct {
	objects.Backend
	before, after func(objects.Key) error
}

func (b *hookedBackend) Put(ctx context.Context, key objects.Key, src *objects.Source, opts objects.PutOptions) (objects.Info, error) {
	if b.before != nil {
		if err := b.before(key); err != nil {
			return objects.Info{}, err
		}
	}

	info, err := b.Backend.Put(ctx, key, src, opts)
	if err == nil && b.after != nil {
		err = b.after(key)
	}
	return info, err
}

// dataFixture is a directory whose files go into a bucket.
type dataFixture struct {
	*dirFixture
	bucket *buckettest.Bucket
	hooks  *hookedBackend
}

// modified is the time of all files, and suffix is what it adds to a key.
var modified = time.Date(2026, 1, 31, 10, 0, 0, 0, time.UTC)

const suffix = "~20260131T100000.000000000"

func newDataFixture(t *testing.T, db *mysqltest.Server, in Input) *dataFixture {
	in.Target, in.Subfolders = "archive", true
	w := &dataFixture{dirFixture: newDirFixture(t, in, nil), bucket: buckettest.New(t, db)}
	w.hooks = &hookedBackend{Backend: w.bucket.Backend}
	w.Store = objects.New(w.hooks)
	w.LinkFolders = func() []string { return []string{"linked/"} }
	return w
}

// add renames a file into the directory.
func (w *dataFixture) add(name, content string) {
	w.t.Helper()
	w.write(".new", []byte(content), 0)
	from, to := filepath.Join(w.path, ".new"), filepath.Join(w.path, name)

	err := errors.Join(os.Chtimes(from, modified, modified), os.MkdirAll(filepath.Dir(to), 0o700), os.Rename(from, to))
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *dataFixture) put(key objects.Key, content string) {
	w.t.Helper()
	if _, err := w.Store.Put(w.t.Context(), key, strings.NewReader(content), objects.PutOptions{}); err != nil {
		w.t.Fatal(err)
	}
}

func (w *dataFixture) files() (names []string) {
	filepath.WalkDir(w.path, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			names = append(names, strings.TrimPrefix(path, w.path+"/"))
		}
		return nil
	})
	return names
}

// fetchUntil fetches until exactly these files are left, in the order of their names.
func (w *dataFixture) fetchUntil(left ...string) {
	w.t.Helper()
	w.eventually("the files are dealt with", func() error {
		w.clock.add(watch.Quiet)
		_, err := w.fetch(w.t.Context())
		if got := w.files(); !slices.Equal(got, left) {
			return errors.Join(err, errors.New("got the files "+strings.Join(got, ", ")))
		}
		return nil
	})
}

func (w *dataFixture) wantObjects(want map[string]string) {
	w.t.Helper()
	page, err := w.Store.List(w.t.Context(), objects.ListOptions{})
	got := map[string]string{}
	for _, info := range page.Objects {
		got[string(info.Key)], _ = object(w.Store, string(info.Key))
	}

	if err != nil || !maps.Equal(got, want) {
		w.t.Errorf("got %.80q and %v, want %.80q", got, err, want)
	}
}

func TestDataInput(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	db := mysqltest.Start(t)

	for name, test := range map[string]func(*dataFixture){
		"stores any file under its path":         testDataStoresAnyFile,
		"waits for writers that come back":       testDataWaitsForWriters,
		"replaces no object":                     testDataReplacesNoObject,
		"replaces no object that comes late":     testDataReplacesNoLateObject,
		"stores a file once after a lost answer": testDataStoresOnce,
		"trusts no expiring or damaged object":   testDataDistrustsObjects,
		"renews an object under a rule":          testDataRenewsUnderRule,
		"stores no file that changes":            testDataSkipsChangingFile,
		"keeps a file that is replaced":          testDataKeepsReplacedFile,
		"moves unusable names to bad":            testDataRefusesNames,
		"waits for its target":                   testDataWaits,
		"goes on beside a damaged row":           testDataPassesDamagedRow,
	} {
		t.Run(name, func(t *testing.T) { test(newDataFixture(t, db, Input{})) })
	}

	t.Run("moves files to done", func(t *testing.T) {
		w := newDataFixture(t, db, Input{After: AfterMove})
		w.routes.set(source, Settings{TTL: time.Hour.Milliseconds()})
		w.add("a/b.txt", "text")
		w.fetchUntil("done/a/b.txt")

		if got, err := w.Store.Stat(t.Context(), "a/b.txt"); err != nil || got.Expires.IsZero() {
			t.Errorf("got %+v and %v, want an object with the ingestion's TTL", got, err)
		}
	})
}

func testDataStoresAnyFile(w *dataFixture) {
	want := map[string]string{
		"notes.md": "---\ntitle: x\n", "empty": "", "day 1/ä.png": string(picture()) + "trailer", "day 1/clip.mp4": strings.Repeat("video", 1<<18),
	}
	for name, content := range want {
		w.add(name, content)
	}

	w.fetchUntil()
	w.wantObjects(want)
	if got, _ := w.Store.Stat(w.t.Context(), "day 1/ä.png"); got.ContentType != "image/png" {
		w.t.Errorf("got the type %q, want image/png", got.ContentType)
	}
}

// Each writer has closed its file, and comes back just before the file would be taken.
func testDataWaitsForWriters(w *dataFixture) {
	w.write("scan.pdf", nil, 0)
	w.write("rows.jsonl", []byte("1\n"), 0)
	w.write("clip.mp4.5dA1c09B", []byte("video"), 0)
	for _, pause := range []time.Duration{0, watch.Quiet - 1} {
		w.clock.add(pause)
		if n, err := w.fetch(w.t.Context()); n > 0 || err != nil {
			w.t.Fatalf("after %v: got %d files taken and %v, want none", pause, n, err)
		}
	}
	if got := w.Status().Skipped; len(got) > 0 {
		w.t.Errorf("got %v, want no file to count as skipped yet", got)
	}

	w.write("scan.pdf", []byte("pages"), 0)
	w.write("rows.jsonl", []byte("2\n"), os.O_APPEND)
	if err := os.Rename(w.dir.Path("clip.mp4.5dA1c09B"), w.dir.Path("clip.mp4")); err != nil {
		w.t.Fatal(err)
	}

	w.fetchUntil()
	w.wantObjects(map[string]string{"scan.pdf": "pages", "rows.jsonl": "1\n2\n", "clip.mp4": "video"})
}

func testDataReplacesNoObject(w *dataFixture) {
	for _, content := range []string{"one", "two", "six", "two", "one"} {
		w.add("a.txt", content)
		w.fetchUntil()
	}
	w.wantObjects(map[string]string{"a.txt": "one", "a" + suffix + ".txt": "two", "a~20260131T100000.000000001.txt": "six"})
}

func testDataReplacesNoLateObject(w *dataFixture) {
	w.add("a", "file")
	w.hooks.before = func(key objects.Key) error {
		w.hooks.before = nil
		_, err := w.Store.Put(w.t.Context(), key, strings.NewReader("other"), objects.PutOptions{})
		return err
	}

	w.fetchUntil()
	w.wantObjects(map[string]string{"a": "other", "a" + suffix: "file"})
}

func testDataStoresOnce(w *dataFixture) {
	w.hooks.after = func(objects.Key) error { return wire.Errorf(wire.CodeOutcomeUnknown, "no answer") }
	for _, content := range []string{"one", "two"} {
		w.add("a.txt", content)
		w.fetchUntil()
	}
	w.wantObjects(map[string]string{"a.txt": "one", "a" + suffix + ".txt": "two"})
}

func testDataDistrustsObjects(w *dataFixture) {
	content := strings.Repeat("x", 1<<20)
	for key, ttl := range map[objects.Key]time.Duration{"expiring": time.Hour, "damaged": 0} {
		if _, err := w.Store.Put(w.t.Context(), key, strings.NewReader(content), objects.PutOptions{TTL: ttl}); err != nil {
			w.t.Fatal(err)
		}
		w.add(string(key), content)
	}
	w.bucket.Damage(w.t, "damaged")

	w.fetchUntil()
	for _, key := range []string{"expiring", "damaged"} {
		if got, err := object(w.Store, key+suffix); got != content {
			w.t.Errorf("%s: got %d bytes and %v, want a second copy", key, len(got), err)
		}
	}
}

func testDataSkipsChangingFile(w *dataFixture) {
	w.add("log", "first")
	w.hooks.before = func(objects.Key) error {
		w.hooks.before = nil
		w.write("log", []byte(" second"), os.O_APPEND)
		return nil
	}

	w.fetchUntil()
	w.wantObjects(map[string]string{"log": "first second"})
}

// The new file has the size and the time of the old one.
func testDataKeepsReplacedFile(w *dataFixture) {
	w.add("a", "one")
	w.hooks.after = func(objects.Key) error {
		w.hooks.after = nil
		w.add("a", "two")
		return nil
	}

	w.fetchUntil()
	w.wantObjects(map[string]string{"a": "one", "a" + suffix: "two"})
}

func testDataRefusesNames(w *dataFixture) {
	long := strings.Repeat("d", 200) + "/" + strings.Repeat("f", 100)
	var want []string
	stored := map[string]string{"results/embed.json": `{"format":"framedb-job-1"}`}
	w.put("results/embed.json", stored["results/embed.json"])

	segment := "recordings/gate/2026-12-25/10/00-07.120.ts"
	for _, name := range []string{long, "line\nbreak", "linked/a", segment, "results/embed/a", "results/embed.failed/a", "results/embed.json", "space "} {
		w.add(name, "x")
		want = append(want, "bad/"+name)
	}
	for _, name := range []string{"results.txt", "recordings/gate/talk.wav", "results/a", "results/run.json", "results/run/loss.csv"} {
		w.add(name, "{}")
		stored[name] = "{}"
	}

	w.fetchUntil(want...)
	w.wantObjects(stored)
	if got := w.Status().Refused; got != int64(len(want)) {
		w.t.Errorf("got %d refusals, want %d", got, len(want))
	}
}

func testDataWaits(w *dataFixture) {
	w.add("a-large", "large")
	w.add("b-small", "s")
	for _, code := range []wire.Code{wire.CodeUnavailable, wire.CodeForbidden, wire.CodeNotFound} {
		w.hooks.before = func(objects.Key) error { return wire.Errorf(code, "away") }
		w.eventually("the fetch fails", func() error {
			w.clock.add(watch.Quiet)
			if _, err := w.fetch(w.t.Context()); wire.CodeOf(err) != code {
				return errors.Join(errors.New("got another result"), err)
			}
			return nil
		})
	}

	w.hooks.before = func(key objects.Key) error {
		if key == "a-large" {
			return wire.Errorf(wire.CodeDiskFull, "full")
		}
		return nil
	}
	w.fetchUntil("a-large")
	if got := w.Status().Trouble; !errors.Is(got, wire.ErrDiskFull) {
		w.t.Errorf("got the trouble %v, want a full target", got)
	}

	w.hooks.before = nil
	w.clock.add(3 * fileRetryInterval)
	w.fetchUntil()
	w.wantObjects(map[string]string{"a-large": "large", "b-small": "s"})
	if got := w.Status().Trouble; got != nil {
		w.t.Errorf("got the trouble %v, want none", got)
	}
}

func testDataPassesDamagedRow(w *dataFixture) {
	w.add("a", "x")
	w.add("b", "y")
	w.hooks.before = func(key objects.Key) error {
		if key == "a" {
			return wire.Errorf(wire.CodeCorrupt, "damaged")
		}
		return nil
	}

	w.fetchUntil("a")
	w.wantObjects(map[string]string{"b": "y"})
}

func TestDataFileFollowsNoSymlink(t *testing.T) {
	root := t.TempDir()
	err := errors.Join(os.Mkdir(root+"/real", 0o700), os.WriteFile(root+"/real/a", nil, 0o600),
		os.Symlink("real", root+"/folder"), os.Symlink("a", root+"/real/b"))
	if err != nil {
		t.Fatal(err)
	}

	dir := watch.Open(watch.Config{Path: root})
	for name, want := range map[string]error{"real/a": nil, "folder/a": fs.ErrNotExist, "real/b": fs.ErrNotExist, "real": fs.ErrNotExist} {
		file, err := openDataFile(t.Context(), dir, watch.File{Name: name})
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
		if err == nil {
			file.close()
		}
	}
}

func testDataRenewsUnderRule(w *dataFixture) {
	w.Expiry = func() wire.ExpiryRules { return wire.ExpiryRules{{Folder: "raw/", AgeMS: 1000}} }
	w.put("raw/a.txt", "text")
	w.put("kept/a.txt", "text")
	ruled, other := w.bucket.NameOf(w.t, "raw/a.txt"), w.bucket.NameOf(w.t, "kept/a.txt")

	w.add("raw/a.txt", "text")
	w.add("kept/a.txt", "text")
	w.fetchUntil()

	w.wantObjects(map[string]string{"raw/a.txt": "text", "kept/a.txt": "text"})
	if w.bucket.NameOf(w.t, "raw/a.txt") == ruled || w.bucket.NameOf(w.t, "kept/a.txt") != other {
		w.t.Error("want a new version of raw/a.txt, and of no other object")
	}
}
