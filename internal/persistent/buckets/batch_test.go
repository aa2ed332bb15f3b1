package buckets_test

import (
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// mixedBatch returns the row "a", and the bodies "b" and "c".
func mixedBatch() []bodies.SmallSwap {
	return []bodies.SmallSwap{
		{Key: "a", Data: testkit.Noise("a", bodies.MaxInline)},
		{Key: "b", Data: testkit.Noise("b", bodies.MaxInline+1)},
		{Key: "c", Data: testkit.Noise("c", buckettest.BodySize)},
	}
}

func testBatchStoresBodiesWithRecords(t *testing.T, database *mysqltest.Server) {
	var isUp atomic.Bool
	store := &buckettest.HookedStore{OnWrite: func(write func() error) error {
		if !isUp.Swap(true) {
			return waitableError()
		}
		return write()
	}}
	b := buckettest.New(t, database, store.Install)
	noError(t, b.Catalog.SwapAll(t.Context(), mixedBatch()))

	age(t, b, time.Hour)
	buckettest.SweepAsOwner(t, b)
	buckettest.WantBodies(t, b, 2)

	for _, swap := range mixedBatch() {
		buckettest.WantNoise(t, b.Store, swap.Key, int64(len(swap.Data)))
		entry, err := b.Catalog.Find(t.Context(), swap.Key)
		noError(t, err)
		if !entry.HasBody {
			continue
		}

		want, err := b.Catalog.RecordOf(t.Context(), entry)
		noError(t, err)
		if got, err := os.ReadFile(b.Dir.RecordPath(entry.Name)); err != nil || string(got) != string(want) {
			t.Errorf("%s: got the record %q and %v, want %q", swap.Key, got, err, want)
		}
	}
}

func testFailedBatchLeavesNothing(t *testing.T, database *mysqltest.Server) {
	store := &buckettest.HookedStore{}
	b := buckettest.New(t, database, store.Install, func(b *bodies.Bucket) { b.Limit = 2 * buckettest.BodySize })
	wantFailure := func(what string, batch []bodies.SmallSwap, want wire.Code) {
		t.Helper()
		buckettest.WantErrorCode(t, what, b.Catalog.SwapAll(t.Context(), batch), want)

		for _, key := range []objects.Key{"a", "b"} {
			_, err := b.Stat(t.Context(), key)
			buckettest.WantErrorCode(t, what, err, wire.CodeNotFound)
		}
		buckettest.SweepAsOwner(t, b)
		buckettest.WantBodies(t, b, 0)
	}

	var writes atomic.Int32
	store.OnWrite = func(write func() error) error {
		if writes.Add(1) == 2 {
			return errors.Join(write(), waitableError())
		}
		return write()
	}
	wantFailure("a lost answer of the store", mixedBatch(), wire.CodeUnavailable)
	if writes.Load() != 2 {
		t.Errorf("got %d writes of two bodies, want none repeated after it has begun", writes.Load())
	}

	giveUp := sync.OnceFunc(func() {
		age(t, b, time.Hour)
		buckettest.SweepAsOwner(t, b)
	})
	store.OnWrite = func(write func() error) error {
		giveUp()
		return write()
	}
	wantFailure("a batch that the sweep has given up", mixedBatch(), wire.CodeConflict)

	store.OnWrite = nil
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "c", 1))
	wantFailure("a key in use", mixedBatch(), wire.CodePrecondition)

	store.OnWrite = func(func() error) error { return io.ErrClosedPipe } // these are refused before any write
	replacing := mixedBatch()
	replacing[2].Old = b.NameOf(t, "c")
	wantFailure("a replacement", replacing, wire.CodePrecondition)
	wantFailure("a full bucket", append(mixedBatch(), bodies.SmallSwap{Key: "d", Data: make([]byte, buckettest.BodySize)}), wire.CodeDiskFull)
}

func testBodyReplacesARowWithoutMetadata(t *testing.T, database *mysqltest.Server) {
	b := buckettest.New(t, database)
	b.Write(t, "a", []byte("older"))
	if got, _, err := b.ReadAll(t.Context(), "a", 9); err != nil || string(got) != "older" {
		t.Errorf("got %q and %v, want the row", got, err)
	}

	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize))
	buckettest.WantNoise(t, b.Store, "a", buckettest.BodySize)
}
