package buckets_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestStoreBucketPassesStoreSuite(t *testing.T) {
	testkit.Slow(t)
	database := buckettest.StartDatabase(t)

	suite := buckettest.SuiteOf(func(t testing.TB) (*objects.Store, objecttest.RawAccess) {
		b := newInStore(t, database, false)
		return b.ready(), b
	})
	suite.InHeap = true
	objecttest.Run(t, suite)
}

func isForBody(r *http.Request) bool { return !strings.HasSuffix(r.URL.Path, "/bucket") }

func readSection(ctx context.Context, store bodies.Store, s bodies.Section) ([]byte, error) {
	body, err := store.Open(ctx, s)
	if err != nil {
		return nil, err
	}
	defer body.Close()

	return io.ReadAll(body)
}

func TestStoreTellsAMissingBodyFromAMissingStore(t *testing.T) {
	t.Parallel()
	b := newInStore(t, nil, false)
	store, ctx := b.bare(), t.Context()
	b.s3.Write(s3Bucket, storePrefix+bodies.Name{1}.String(), []byte("short"))
	sections := []bodies.Section{
		{Name: bodies.Name{2}, Size: 9, Length: 9},
		{Name: bodies.Name{1}, Size: 9, Length: 9},
		{Name: bodies.Name{1}, Size: 9, Length: 2},
		{Name: bodies.Name{1}, Size: 9, Offset: 7, Length: 2},
	}

	for _, section := range sections {
		_, err := store.Open(ctx, section)
		buckettest.WantWords(t, err, wire.CodeCorrupt, "store ceph")
	}

	for _, change := range []func(){
		func() { b.s3.Write(s3Bucket, storeMarker, []byte("other")) },
		func() { b.s3.Remove(s3Bucket, storeMarker) },
	} {
		change()
		for _, section := range sections {
			_, err := store.Open(ctx, section)
			buckettest.WantWords(t, err, wire.CodeUnavailable, "not in store ceph")
		}
		buckettest.WantWords(t, store.Write(ctx, bodies.Name{3}, strings.NewReader("x"), 1), wire.CodeUnavailable, "not in store ceph")
		buckettest.WantWords(t, store.Remove(ctx, []bodies.Name{{1}}), wire.CodeUnavailable, "not in store ceph")
	}

	if got := b.keys(); len(got) != 1 {
		t.Errorf("got the keys %v, want only the short body", got)
	}
}

func TestStoreFaultsAreUnavailable(t *testing.T) {
	t.Parallel()
	status := func(code int) func(http.ResponseWriter) { return func(w http.ResponseWriter) { w.WriteHeader(code) } }
	sendRange := func(code int, span, text string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) {
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.Header().Set("Content-Range", span)
			w.WriteHeader(code)
			io.WriteString(w, text)
		}
	}

	for name, answer := range map[string]func(http.ResponseWriter){
		"500":               status(500),
		"a bare 404":        status(404),
		"an empty 200":      status(200),
		"no such bucket":    func(w http.ResponseWriter) { s3test.Refuse(w, 404, "NoSuchBucket", "") },
		"access denied":     func(w http.ResponseWriter) { s3test.Refuse(w, 403, "AccessDenied", "") },
		"another range":     sendRange(206, "bytes 0-1/6", "ab"),
		"the whole instead": sendRange(200, "", "abcdef"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newInStore(t, nil, true)
			store := b.bare()
			noError(t, store.Write(t.Context(), bodies.Name{1}, strings.NewReader("abcdef"), 6))

			// A put would wait for the store, so the third attempt ends it.
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var puts atomic.Int32
			b.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method == http.MethodPut && puts.Add(1) == 3 {
					cancel()
				}
				if isForBody(r) {
					answer(w)
				}
				return isForBody(r)
			})

			_, err := readSection(ctx, store, bodies.Section{Name: bodies.Name{1}, Size: 6, Offset: 2, Length: 2})
			buckettest.WantWords(t, err, wire.CodeUnavailable, "store ceph")
			if err := store.Write(ctx, bodies.Name{2}, strings.NewReader("x"), 1); !errors.Is(err, wire.ErrUnavailable) && !errors.Is(err, context.Canceled) {
				t.Errorf("write: got %v, want a failure", err)
			}
		})
	}
}

func TestStoreThatHangsIsUnavailable(t *testing.T) {
	t.Parallel()
	b := newInStore(t, nil, true)
	b.bare()
	store, err := b.service.StoreWithin(&b.row, 100*time.Millisecond)
	noError(t, err)

	ctx := t.Context()
	b.proxy.Fail(func(_ http.ResponseWriter, r *http.Request) bool {
		if isForBody(r) {
			<-ctx.Done()
		}
		return isForBody(r)
	})

	_, openErr := store.Open(ctx, bodies.Section{Size: 1, Length: 1})
	for _, err := range []error{openErr, store.Write(ctx, bodies.Name{}, strings.NewReader("x"), 1), store.Remove(ctx, []bodies.Name{{}})} {
		buckettest.WantWords(t, err, wire.CodeUnavailable, "has not answered")
	}
}

func TestStoreTakesPartsThroughFailures(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	b := newInStore(t, nil, true)
	store, ctx := b.bare(), t.Context()
	data := testkit.Noise("a", 2*s3client.PartSize+5) // the third part reuses the first one's buffer

	var puts, aborts atomic.Int32
	b.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodDelete && r.URL.Query().Has("uploadId") {
			aborts.Add(1)
		}

		fails := r.Method == http.MethodPut && puts.Add(1) == 2
		if fails {
			s3test.Refuse(w, 500, "InternalError", "")
		}
		return fails
	})

	noError(t, store.Write(ctx, bodies.Name{1}, bytes.NewReader(data), -1))
	if got := b.s3.Read(s3Bucket, storePrefix+bodies.Name{1}.String()); !bytes.Equal(got, data) {
		t.Errorf("got %d other bytes, want the %d that were written", len(got), len(data))
	}

	broken := io.MultiReader(bytes.NewReader(data[:s3client.PartSize]), iotest.ErrReader(io.ErrUnexpectedEOF))
	if err := store.Write(ctx, bodies.Name{2}, broken, -1); err != io.ErrUnexpectedEOF || aborts.Load() != 1 || len(b.keys()) != 2 {
		t.Errorf("got %v, %d aborts and the keys %v, want the reader's error, one abort and no new key", err, aborts.Load(), b.keys())
	}

	// An agent that dies leaves an upload behind. Only that of a dead body is aborted.
	client, err := s3client.New(s3client.Target{
		Name: "s3", Endpoint: b.s3.Endpoint, Bucket: s3Bucket, Insecure: true, AccessKeyFile: b.s3.AccessKeyFile, SecretKeyFile: b.s3.SecretKeyFile,
	}, 1)
	noError(t, err)
	defer client.Close()
	for _, name := range []bodies.Name{{3}, {4}} {
		_, err := client.Core.NewMultipartUpload(ctx, s3Bucket, storePrefix+name.String(), minio.PutObjectOptions{})
		noError(t, err)
	}

	noError(t, store.Remove(ctx, []bodies.Name{{1}, {3}}))
	if aborts.Load() != 2 || len(b.keys()) != 1 {
		t.Errorf("got %d aborts and the keys %v, want two and the marker", aborts.Load(), b.keys())
	}
}

func TestStoreIsCheckedAndProbed(t *testing.T) {
	t.Parallel()
	b := newInStore(t, nil, true)
	ctx := t.Context()

	noError(t, b.service.Stores().Check(ctx, "ceph"))
	buckettest.WantWords(t, b.service.Stores().Check(ctx, "nope"), wire.CodeInvalidArgument, "it has absent, ceph")
	buckettest.WantWords(t, b.service.Stores().Check(ctx, "absent"), wire.CodeInvalidArgument, "create it first")
	if got := b.keys(); len(got) != 0 {
		t.Errorf("got the keys %v, want none", got)
	}

	b.bare()
	b.s3.Kill()
	buckettest.WantWords(t, b.service.ProbeBucket(ctx, &b.row), wire.CodeUnavailable, "store ceph")

	b.row.Bodies.Store = "nope"
	_, err := b.service.Bucket(&b.row)
	buckettest.WantWords(t, err, wire.CodeUnavailable, `node n1 has no store "nope"`)
	buckettest.WantWords(t, b.service.ProbeBucket(ctx, &b.row), wire.CodeUnavailable, `node n1 has no store "nope"`)
}
