package buckets_test

import (
	"bytes"
	"context"
	"io"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// bodySize is that of an object with a body, which takes several reads.
const bodySize = 600_000

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantErrorCode(t testing.TB, what string, err error, want wire.Code) {
	t.Helper()
	if got := wire.CodeOf(err); got != want {
		t.Errorf("%s: got %v, want the code %q", what, err, want)
	}
}

// putNoise stores an object whose bytes follow from its key.
func putNoise(ctx context.Context, store *objects.Store, key objects.Key, size int64) error {
	_, err := store.Put(ctx, key, testkit.NoiseReader(string(key), size), objects.PutOptions{Size: &size})
	return err
}

func wantNoise(t testing.TB, store *objects.Store, key objects.Key, size int64) {
	t.Helper()
	got, _, err := store.ReadAll(t.Context(), key, size)
	if err != nil || !bytes.Equal(got, testkit.Noise(string(key), size)) {
		t.Errorf("%s: got %d bytes and %v, want the %d that were put", key, len(got), err, size)
	}
}

// sweepAsOwner sweeps with the ages that an agent uses.
func sweepAsOwner(t testing.TB, b *buckettest.Bucket) {
	t.Helper()
	_, err := b.Sweep(t.Context(), objects.DefaultSweepAges())
	noError(t, err)
}

func wantBodies(t testing.TB, b *buckettest.Bucket, want int) {
	t.Helper()
	if got := buckettest.Bodies(t, b.Dir.Path()); len(got) != want {
		t.Errorf("got the files %v, want %d", got, want)
	}
}

// hookedStore lets a test step in between a database and its store. Each hook may be nil.
type hookedStore struct {
	bodies.Store
	write func(write func() error) error
	open  func(bodies.Section, func() (io.ReadCloser, error)) (io.ReadCloser, error)
}

func (h *hookedStore) install(b *bodies.Bucket) { h.Store, b.Store = b.Store, h }

func (h *hookedStore) Write(ctx context.Context, name bodies.Name, r io.Reader, size int64) error {
	write := func() error { return h.Store.Write(ctx, name, r, size) }
	if h.write == nil {
		return write()
	}
	return h.write(write)
}

func (h *hookedStore) Open(ctx context.Context, s bodies.Section) (io.ReadCloser, error) {
	open := func() (io.ReadCloser, error) { return h.Store.Open(ctx, s) }
	if h.open == nil {
		return open()
	}
	return h.open(s, open)
}
