package buckets_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestSizeOfABucket(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	database := buckettest.StartDatabase(t)

	for name, test := range map[string]func(*testing.T, *mysqltest.Server){
		"UsageIsExact":              testUsageIsExact,
		"LimitHoldsForRivals":       testLimitHoldsForRivals,
		"FullBucketRefusesEarly":    testFullBucketRefusesEarly,
		"PartsOfAnUploadCountApart": testPartsOfAnUploadCountApart,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, database)
		})
	}
}

func testUsageIsExact(t *testing.T, database *mysqltest.Server) {
	b := buckettest.New(t, database)

	var writers sync.WaitGroup
	for writer := range 4 {
		writers.Go(func() {
			random := rand.New(rand.NewPCG(1, uint64(writer)))
			for range 30 {
				key := objects.Key(fmt.Sprint(random.IntN(20)))
				size := []int64{0, 700, 9000, 140_000}[random.IntN(4)]
				ttl := []time.Duration{0, 0, time.Millisecond}[random.IntN(3)]

				var err error
				if random.IntN(4) == 0 {
					err = b.Delete(t.Context(), key, objects.Condition{})
				} else {
					_, err = b.Put(t.Context(), key, testkit.NoiseReader("u", size), objects.PutOptions{TTL: ttl})
				}
				if err != nil && wire.CodeOf(err) != wire.CodeNotFound {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()

	testkit.Eventually(t, func() error { // until the last objects have expired
		buckettest.SweepAsOwner(t, b)
		used, err := b.Backend.Usage(t.Context())
		noError(t, err)
		page, err := b.List(t.Context(), objects.ListOptions{})
		noError(t, err)

		var listed int64
		for _, object := range page.Objects {
			listed += object.Size
		}
		if used != listed || listed == 0 {
			return fmt.Errorf("got a usage of %d bytes, and objects of %d", used, listed)
		}
		return nil
	})
}

// All puts pass the early check before the first of them commits.
func testLimitHoldsForRivals(t *testing.T, database *mysqltest.Server) {
	const rivals, fit = 6, 2

	var written sync.WaitGroup
	written.Add(rivals)
	store := &buckettest.HookedStore{OnWrite: func(write func() error) error {
		err := write()
		written.Done()
		written.Wait()
		return err
	}}
	b := buckettest.New(t, database, store.Install, buckettest.LimitTo(fit*buckettest.BodySize))

	var stored atomic.Int64
	var puts sync.WaitGroup
	for rival := range rivals {
		puts.Go(func() {
			if err := buckettest.PutNoise(t.Context(), b.Store, objects.Key(fmt.Sprint(rival)), buckettest.BodySize); err == nil {
				stored.Add(1)
			} else {
				buckettest.WantErrorCode(t, "put", err, wire.CodeDiskFull)
			}
		})
	}
	puts.Wait()

	if stored.Load() != fit {
		t.Errorf("got %d objects, want %d", stored.Load(), fit)
	}
	buckettest.SweepAsOwner(t, b)
	buckettest.WantBodies(t, b, fit)
}

func testFullBucketRefusesEarly(t *testing.T, database *mysqltest.Server) {
	b := buckettest.New(t, database, buckettest.LimitTo(buckettest.BodySize))
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize))
	buckettest.WantErrorCode(t, "one more byte", buckettest.PutNoise(t.Context(), b.Store, "b", 1), wire.CodeDiskFull)

	const offered = 100 << 20
	for what, size := range map[string]*int64{"announced": new(int64(offered)), "streamed": nil} {
		source := &io.LimitedReader{R: testkit.NoiseReader("b", offered), N: offered}
		_, err := b.Put(t.Context(), "b", source, objects.PutOptions{Size: size})

		buckettest.WantErrorCode(t, what, err, wire.CodeDiskFull)
		if read := offered - source.N; read > buckettest.BodySize || (size != nil && read > 0) {
			t.Errorf("%s: got %d bytes read before the refusal", what, read)
		}
	}

	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize)) // a replacement needs no room of its own
	noError(t, b.Delete(t.Context(), "a", objects.Condition{}))
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "b", buckettest.BodySize))
}

func testPartsOfAnUploadCountApart(t *testing.T, database *mysqltest.Server) {
	b := buckettest.New(t, database, buckettest.LimitTo(2*buckettest.BodySize))
	parts := b.Store.Hidden()

	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize))
	noError(t, buckettest.PutNoise(t.Context(), parts, "part-1", buckettest.BodySize))
	buckettest.WantErrorCode(t, "a part beyond the size", buckettest.PutNoise(t.Context(), parts, "part-2", buckettest.BodySize), wire.CodeDiskFull)
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "completed", buckettest.BodySize))
}

func TestDirLeavesTheMinimumFree(t *testing.T) {
	t.Parallel()
	row := &wire.PersistentInstance{ID: "corpus"}
	row.Bodies = &wire.Bodies{Node: "n1", Identity: "0123456789abcdef"}
	dir := buckets.New(buckets.Config{Node: "n1", Dir: t.TempDir(), DiskLimit: func() (int64, string) { return 1 << 60, "" }}).Folders().Dir(row)
	noError(t, dir.Create())

	for _, size := range []int64{buckettest.BodySize, -1} {
		err := dir.Write(t.Context(), bodies.Name{1}, testkit.NoiseReader("a", buckettest.BodySize), size)
		buckettest.WantErrorCode(t, fmt.Sprint("size ", size), err, wire.CodeDiskFull)
	}
	if files := buckettest.Bodies(t, dir.Path()); len(files) > 0 {
		t.Errorf("got the files %v, want none", files)
	}
}
