package httpapi_test

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/prefetch"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

const (
	tarRecord = "SCHILY.xattr.user.framedb."
	zerosTar  = "/v1/framedbs/zeros/tar"
)

// untarred is what a tar has, up to its end or its first error.
type untarred struct {
	keys    []string
	data    map[string]string
	records map[string]map[string]string
	comment string
	err     error
}

func untar(r io.Reader) untarred {
	u := untarred{data: map[string]string{}, records: map[string]map[string]string{}}
	for in := tar.NewReader(r); ; {
		h, err := in.Next()
		if err == io.EOF {
			return u
		}
		var data []byte
		if err == nil {
			data, err = io.ReadAll(in)
		}
		if err != nil {
			u.err = err
			return u
		}

		if h.Typeflag == tar.TypeXGlobalHeader {
			u.comment = h.PAXRecords["comment"]
			continue
		}
		key := h.PAXRecords[tarRecord+"key"]
		u.keys, u.data[key], u.records[key] = append(u.keys, key), string(data), h.PAXRecords
	}
}

func (u untarred) want(t *testing.T, keys ...string) {
	t.Helper()
	if u.err != nil || !slices.Equal(u.keys, keys) {
		t.Errorf("got %q, %v, %s; want a complete tar of %q", u.keys, u.err, u.comment, keys)
	}
}

func (a *api) tar(path string) untarred {
	a.t.Helper()
	return untar(strings.NewReader(a.get(path).want(a.t, 200).body))
}

func putObject(t *testing.T, store *objects.Store, key, data string) {
	t.Helper()
	if _, err := store.Put(t.Context(), objects.Key(key), strings.NewReader(data), objects.PutOptions{}); err != nil {
		t.Fatal(err)
	}
}

// withBothKinds is an API with the cluster "real" and the persistent instance "corpus". It returns
// functions that store a value as another program does.
func withBothKinds(t *testing.T) (*api, map[wire.FrameDBID]func(key, data string) error) {
	s := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
	a, cluster := withRedis(t, 1)
	name, db := database(t, s)
	a.persistent("corpus", s, name)

	return a, map[wire.FrameDBID]func(key, data string) error{
		"real": func(key, data string) error { return cluster.Master().Client().Set(t.Context(), key, data, 0).Err() },
		"corpus": func(key, data string) error {
			_, err := db.Exec("REPLACE INTO data_table (`key`, data) VALUES (?, ?)", key, data)
			return err
		},
	}
}

func TestTarHasAFolderInKeyOrder(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a, writers := withBothKinds(t)
	for id, writeDirectly := range writers {
		store, route := a.cfg.Objects.Store(id), "/v1/framedbs/"+string(id)
		data := map[string]string{"f/": "", "f//x": "slashes", "f/large": string(testkit.Noise("large", prefetch.MaxObject+1))}
		for i := range 70 { // three pages, of which the first overflows its batch
			data[fmt.Sprintf("f/%02d", i)] = string(testkit.Noise(fmt.Sprint(i), i))
		}
		for i := range prefetch.MaxBytes/prefetch.MaxObject + 1 {
			data[fmt.Sprintf("f/%02d", i)] = string(testkit.Noise(fmt.Sprint(i), prefetch.MaxObject))
		}
		for key, content := range data {
			putObject(t, store, key, content)
		}
		putObject(t, store, "e", "before")
		putObject(t, store, "g", "after")

		data["f/ü"] = "text"
		a.do("PUT", route+"/objects/f/%C3%BC", "text", "Content-Type", "text/plain", "X-Framedb-Meta-Place", "Zürich").want(t, 201)
		for key, content := range map[string]string{"f/69": strings.Repeat("n", 69), "f/../x": "invalid", "cam?0?0__1__8x8": "a frame"} {
			if err := writeDirectly(key, content); err != nil {
				t.Fatal(err)
			}
		}
		data["f/69"] = strings.Repeat("n", 69)

		got, keys := a.tar(route+"/tar?prefix=f/"), slices.Sorted(maps.Keys(data))
		got.want(t, keys...)
		for key, want := range data {
			if got.data[key] != want || got.records[key][tarRecord+"checksum"] != sumOf(want) {
				t.Errorf("%s/%s: got %d other bytes or the records %v", id, key, len(got.data[key]), got.records[key])
			}
		}
		if r := got.records["f/ü"]; r[tarRecord+"content_type"] != "text/plain" || r[tarRecord+"user"] != `{"place":"Zürich"}` {
			t.Errorf("%s: got the records %v, want the type and the metadata", id, r)
		}

		a.tar(route+"/tar?prefix=f/&after=f/30&last=f/32").want(t, "f/31", "f/32")
		a.tar(route+"/tar?last=e").want(t, "e")
		a.tar(route + "/tar?prefix=none").want(t)

		var batch objects.Prefetched
		if _, err := store.ListSorted(t.Context(), objects.ListOptions{Prefix: "f/3", Prefetch: &batch}); err != nil || len(batch.Data) != 10 {
			t.Errorf("%s: a listing brings %d small objects along (%v), want 10", id, len(batch.Data), err)
		}
	}

	for _, field := range []string{"prefix", "after", "last", "crc32"} {
		a.get("/v1/framedbs/corpus/tar?"+field+"=%ff").refused(t, wire.CodeInvalidArgument, field)
	}
	a.get("/v1/framedbs/nothing/tar").refused(t, wire.CodeNotFound, "framedb_id")
	if n := a.server.TransferMemory(); n != 0 {
		t.Errorf("%d bytes are still reserved, want none", n)
	}
}

// scriptedFolder lists one key on each page. It has faults that a database cannot show at a chosen moment.
type scriptedFolder struct {
	zeros
	keys []string
	// open and list return the error for an object, and for the page after a key.
	open, list func(key string) error
}

func (f scriptedFolder) ListSorted(_ context.Context, opts objects.ListOptions) (objects.Page, error) {
	i := slices.Index(f.keys, opts.After) + 1
	page := objects.Page{Objects: []objects.Info{{Key: objects.Key(f.keys[i])}}}
	if i+1 < len(f.keys) {
		page.Next = f.keys[i]
	}
	return page, f.list(opts.After)
}

func (f scriptedFolder) Open(ctx context.Context, key objects.Key, opts objects.GetOptions) (objects.Object, error) {
	object, _ := f.zeros.Open(ctx, "one", opts)
	return renamedObject{object, key}, f.open(string(key))
}

type renamedObject struct {
	objects.Object
	key objects.Key
}

func (o renamedObject) Info() objects.Info {
	info := o.Object.Info()
	info.Key = o.key
	return info
}

func failAt(at string, err error) func(string) error {
	return func(key string) error {
		if key == at {
			return err
		}
		return nil
	}
}

func noFault(string) error { return nil }

func serveFolder(backend objects.Backend) func(*httpapiConfig) {
	return func(cfg *httpapiConfig) {
		cfg.Objects = &stores{by: map[wire.FrameDBID]*objects.Store{"zeros": objects.New(backend)}}
	}
}

// downloadTar returns the tar, and whether HTTP has reported a complete answer.
func downloadTar(t *testing.T, target, token string) (u untarred, complete bool) {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), "GET", target, nil)
	req.Close = true
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()

	body, err := io.ReadAll(res.Body)
	return untar(bytes.NewReader(body)), err == nil
}

func TestTarTellsWhyItEndsEarly(t *testing.T) {
	t.Parallel()
	keys := []string{"a", "b", "c"}
	for name, c := range map[string]struct {
		folder  scriptedFolder
		comment string
	}{
		"a damaged object":   {scriptedFolder{open: failAt("b", wire.ErrCorrupt), list: noFault}, `"code":"corrupt".*"key":"b"`},
		"a removed instance": {scriptedFolder{open: failAt("b", wire.InField("framedb_id", wire.ErrNotFound)), list: noFault}, `"code":"not_found"`},
		"a lost database":    {scriptedFolder{open: noFault, list: failAt("a", wire.ErrUnavailable)}, `"code":"unavailable"`},
	} {
		c.folder.keys = keys
		got, complete := downloadTar(t, newAPI(t, serveFolder(c.folder)).tcp()+zerosTar, "")
		if complete || got.err == nil || !slices.Equal(got.keys, keys[:1]) || !regexp.MustCompile(c.comment).MatchString(got.comment) {
			t.Errorf("%s: got %q, %v, %s, complete: %v; want a, and a failure with %s", name, got.keys, got.err, got.comment, complete, c.comment)
		}
	}

	deleted := scriptedFolder{keys: keys, open: failAt("b", wire.ErrNotFound), list: noFault}
	newAPI(t, serveFolder(deleted)).tar(zerosTar).want(t, "a", "c")
}

func TestTarChecksTheTokenForEachKey(t *testing.T) {
	t.Parallel()
	const mine, theirs = "recordings/cam/2026-01-01/00/00-00.000.ts", "recordings/vault/2026-01-01/00/00-00.000.ts"
	tokens := newNarrowTokens(t)
	var revoke atomic.Bool
	folder := scriptedFolder{keys: []string{"a", mine, theirs, "z"}, open: noFault, list: func(after string) error {
		if after == "a" && revoke.Load() {
			tokens.grant("reader", "instances=other")
		}
		return nil
	}}
	a := newAPI(t, tokens.configure, serveFolder(folder))
	tokens.grant("reader", "instances=zeros sources=cam")

	got, _ := downloadTar(t, a.tcp()+zerosTar, narrowToken)
	got.want(t, "a", mine, "z")

	revoke.Store(true)
	if got, complete := downloadTar(t, a.tcp()+zerosTar, narrowToken); complete || len(got.keys) != 1 {
		t.Errorf("with a token that is revoked after the first object: got %q, complete: %v; want only that object", got.keys, complete)
	}
}

// ListSorted lists the one large object.
func (zeros) ListSorted(context.Context, objects.ListOptions) (objects.Page, error) {
	return objects.Page{Objects: []objects.Info{{Key: "zeros", Size: zeroSize}}}, nil
}

func TestTarHasTheLimitsOfATransfer(t *testing.T) {
	withZeros(t, func(t *testing.T, a *api, dial func() net.Conn, _ zeros) {
		release := a.server.TakeTransferMemory()
		a.get(zerosTar).want(t, 429).refused(t, wire.CodeOverloaded, "")
		release()

		stalled := dial()
		defer stalled.Close()
		send(t, stalled, "GET /v1/framedbs/zeros/tar HTTP/1.1\r\nHost: a\r\n\r\n")
		synctest.Wait()
		if a.server.TransferMemory() == 0 {
			t.Error("a tar in progress has reserved no memory")
		}

		<-time.After(61 * time.Second)
		if n := a.server.TransferMemory(); n != 0 {
			t.Errorf("a client that has stalled for a minute holds %d bytes, want none", n)
		}
	})
}

func TestTarOfABucketEndsInADamagedBody(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := apitest.Start(t)
	files := a.Bucket("corpus", mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0"))
	store := objects.New(rest(t, a.URL, "corpus"))
	large := string(testkit.Noise("large", 3<<20))
	putObject(t, store, "a", "small")
	putObject(t, store, "b", large)
	putObject(t, store, "c", "small")

	target := a.URL + "/v1/framedbs/corpus/tar"
	got, _ := downloadTar(t, target, "")
	got.want(t, "a", "b", "c")
	if got.data["a"] != "small" || got.data["b"] != large {
		t.Error("got other bytes than were stored")
	}

	files.Damage(t, "b")
	if got, complete := downloadTar(t, target, ""); complete || got.err == nil || !slices.Equal(got.keys, []string{"a"}) {
		t.Errorf("got %q, %v, complete: %v; want a, and a failure", got.keys, got.err, complete)
	}
	got, _ = downloadTar(t, target+"?after=b", "")
	got.want(t, "c")
}
