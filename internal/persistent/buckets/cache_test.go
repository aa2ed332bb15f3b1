package buckets_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/objectcache"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// countedOrigin counts the reads that pass the cache.
type countedOrigin struct {
	bodies.Store
	opens atomic.Int64
}

func (o *countedOrigin) Open(ctx context.Context, s bodies.Section) (io.ReadCloser, error) {
	o.opens.Add(1)
	return o.Store.Open(ctx, s)
}

// cachedBucket is a bucket behind a cache, with the object "a".
type cachedBucket struct {
	*buckettest.Bucket
	t      *testing.T
	data   []byte
	origin *countedOrigin
	cache  *objectcache.Cache
	folder string
}

func (b cachedBucket) put() {
	b.t.Helper()
	if _, err := b.Put(b.t.Context(), "a", bytes.NewReader(b.data), objects.PutOptions{}); err != nil {
		b.t.Fatal(err)
	}
}

// get reads from offset on, and checks the bytes and how often the origin is opened.
func (b cachedBucket) get(offset, wantOpens int64) {
	b.t.Helper()
	r, err := b.Get(b.t.Context(), "a", objects.GetOptions{Range: &objects.Range{Offset: offset, Length: -1}})
	if err != nil {
		b.t.Fatal(err)
	}
	defer r.Close()

	got, err := io.ReadAll(r)
	if opens := b.origin.opens.Swap(0); err != nil || !bytes.Equal(got, b.data[offset:]) || opens != wantOpens {
		b.t.Errorf("got %d bytes and %v with %d reads of the origin, want the object with %d", len(got), err, opens, wantOpens)
	}
}

func TestCacheInFrontOfBodies(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	database := buckettest.StartDatabase(t)

	start := func(t *testing.T, limit int64, fills bool) cachedBucket {
		b := cachedBucket{t: t, data: testkit.Noise("a", 700_000), origin: &countedOrigin{}, folder: t.TempDir()}
		var err error
		if b.cache, err = objectcache.Load(objectcache.Config{Dir: b.folder, Limit: limit, Measure: emptyDisk}); err != nil {
			t.Fatal(err)
		}

		b.Bucket = buckettest.New(t, database, func(config *bodies.Bucket) {
			b.origin.Store = config.Store
			config.Store = objectcache.Store{Origin: b.origin, Cache: b.cache, Scope: "corpus", Fills: fills}
		})
		b.put()
		return b
	}

	t.Run("a put and a whole get fill it for a store", func(t *testing.T) {
		b := start(t, 1<<20, true)
		b.get(0, 0)
		b.get(300_000, 0)

		b.cache.Retain(func(string) bool { return false })
		b.get(300_000, 1)
		b.get(0, 1)
		b.get(0, 0)
	})

	t.Run("nothing fills it for files of another node", func(t *testing.T) {
		b := start(t, 1<<20, false)
		b.get(0, 1)
		b.get(0, 1)
	})

	t.Run("a changed bit gives the bytes of the origin", func(t *testing.T) {
		b := start(t, 1<<20, true)
		files, _ := filepath.Glob(filepath.Join(b.folder, "*"))
		buckettest.FlipBit(t, files[0])

		b.get(0, 1)
		if n := b.cache.Bytes(); n != 0 {
			t.Errorf("got %d bytes in the cache, want the damaged entry dropped", n)
		}
	})

	t.Run("a cache that is too small or gone fails nothing", func(t *testing.T) {
		start(t, 500_000, true).get(0, 1)

		b := start(t, 1<<20, true)
		os.RemoveAll(b.folder)
		b.get(0, 1)
		b.put()
		b.get(0, 1)
	})
}

func emptyDisk() (freespace.Space, error) {
	return freespace.Space{Size: 1 << 40, Free: 1 << 40}, nil
}
