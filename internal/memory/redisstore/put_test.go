package redisstore_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestStagedPutLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	ctx, rdb := t.Context(), redistest.Start(t).Client()
	store, data := storeAt(t, rdb, redisstore.Config{}), random(100<<10)

	mustPut(t, store, "o", data[1:], objects.PutOptions{}) // loads the script
	mustPut(t, store, "o", data, objects.PutOptions{})
	if stats := rdb.Info(ctx, "commandstats").Val(); !strings.Contains(stats, "cmdstat_rename:calls=1,") {
		t.Errorf("got %s, want one value that has not passed through Lua", stats)
	}

	for _, c := range []struct {
		maxMemory string
		ifAbsent  bool
		want      error
	}{{"0", true, wire.ErrPrecondition}, {"1", true, wire.ErrPrecondition}, {"1", false, wire.ErrOverloaded}} {
		rdb.ConfigSet(ctx, "maxmemory", c.maxMemory)
		_, err := store.Put(ctx, "o", bytes.NewReader(data[2:]), objects.PutOptions{Condition: objects.Condition{IfAbsent: c.ifAbsent}})
		if !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}

		keys := slices.DeleteFunc(rdb.Keys(ctx, "*").Val(), func(key string) bool { return strings.HasPrefix(key, "framedb:done:") })
		if len(keys) != 3 || rdb.Get(ctx, "o").Val() != string(data) || rdb.TTL(ctx, "o").Val() != -1 {
			t.Errorf("%+v: got the keys %q, want the object as it was, its metadata and the index", c, keys)
		}
	}
}

// A failover gives the upload a replica that lacks the latest block.
func TestUploadNoticesEachLostBlock(t *testing.T) {
	t.Parallel()
	const blocks = 3
	ctx, rdb := t.Context(), redistest.Start(t).Client()
	size := int64(blocks*redisstore.BlockSize - 5)
	data := slices.Clone(random(size))
	clear(data[redisstore.BlockSize:][:100])
	clear(data[2*redisstore.BlockSize-100:][:100])

	for _, announced := range []*int64{nil, &size} {
		for lost := 1; lost <= blocks; lost++ {
			calls := 0
			store := objects.New(redisstore.New(redisstore.Config{Master: masterFunc(func() *redis.Client {
				calls++
				for _, part := range rdb.Keys(ctx, "framedb:part:*").Val() {
					switch calls {
					case lost:
						rdb.Copy(ctx, part, "replica", 0, true)
					case lost + 1:
						rdb.Del(ctx, part)
						rdb.Rename(ctx, "replica", part) // the first block has no earlier state
					}
				}
				return rdb
			})}))

			_, err := store.Put(ctx, "o", bytes.NewReader(data), objects.PutOptions{Size: announced})
			if keys := rdb.Keys(ctx, "*").Val(); !errors.Is(err, wire.ErrConflict) || len(keys) > 0 {
				t.Errorf("block %d, with a size %v: got %v and the keys %q, want ErrConflict and none", lost, announced != nil, err, keys)
			}
		}
	}
}

func TestUploadOfAKnownSizeAllocatesItsPartIfThereIsRoom(t *testing.T) {
	t.Parallel()
	ctx, rdb := t.Context(), redistest.Start(t).Client()
	size := int64(2*redisstore.BlockSize + 1)
	data := make([]byte, size)
	data[size-2] = 0xff

	for maxMemory, want := range map[string]int64{"0": size - 1, "1gb": size - 1, "64mb": redisstore.BlockSize} {
		rdb.FlushAll(ctx)
		rdb.ConfigSet(ctx, "maxmemory", maxMemory)
		rdb.SetRange(ctx, "other", 24<<20, "x")

		var got int64
		afterFirstBlock := readerFunc(func() {
			got = rdb.StrLen(ctx, rdb.Keys(ctx, "framedb:part:*").Val()[0]).Val()
			rdb.ConfigSet(ctx, "maxmemory", "0")
		})
		body := io.MultiReader(bytes.NewReader(data[:redisstore.BlockSize]), afterFirstBlock, bytes.NewReader(data[redisstore.BlockSize:]))

		_, err := storeAt(t, rdb, redisstore.Config{}).Put(ctx, "o", body, objects.PutOptions{Size: &size})
		if err != nil || got != want || rdb.Get(ctx, "o").Val() != string(data) {
			t.Errorf("maxmemory %s: got a part of %d bytes and %v, want %d and the object", maxMemory, got, err, want)
		}
	}
}

// A sweep deletes metadata whose probe differs from the value's.
func TestProbeOfAPutIsTheOneThatRedisComputes(t *testing.T) {
	t.Parallel()
	store := storeAt(t, redistest.Start(t).Client(), redisstore.Config{})

	for _, size := range []int64{0, 1024, 1025, 1038, 16<<10 + 1, 100_003, redisstore.BlockSize - 1} {
		mustPut(t, store, "o", random(size), objects.PutOptions{})
		if _, err := store.Sweep(t.Context(), objects.SweepAges{}); err != nil {
			t.Fatal(err)
		}
		if info, err := store.Stat(t.Context(), "o"); err != nil || info.Foreign {
			t.Errorf("%d bytes: got %+v and %v, want an unchanged object", size, info, err)
		}
	}
}

func TestPutFromMemoryStoresWhatAStreamDoes(t *testing.T) {
	t.Parallel()
	ctx, rdb := t.Context(), redistest.Start(t).Client()

	for _, partSize := range []int64{redisstore.BlockSize, 4 * redisstore.BlockSize} {
		store := storeAt(t, rdb, redisstore.Config{PartSize: partSize})
		describe := func(r io.Reader) []any {
			rdb.ConfigResetStat(ctx)
			if _, err := store.Put(ctx, "o", r, objects.PutOptions{}); err != nil {
				t.Fatal(err)
			}
			fields := rdb.HMGet(ctx, "framedb:object:o", "size", "sum", "sums", "parts", "probe", "slices:0", "slices:1").Val()
			return append(fields, objects.SumOf([]byte(rdb.Get(ctx, "o").Val())))
		}

		for _, size := range []int64{1, redisstore.BlockSize, redisstore.BlockSize + 1, 2 * redisstore.BlockSize, 2*redisstore.BlockSize + 1} {
			data := random(size)
			want, got := describe(bytes.NewBuffer(data)), describe(bytes.NewReader(data))
			if !slices.Equal(got, want) {
				t.Errorf("%d bytes: got %q, want %q", size, got, want)
			}

			isInBlocks := strings.Contains(rdb.Info(ctx, "commandstats").Val(), "cmdstat_setrange")
			if want := size > min(partSize, 2*redisstore.BlockSize); isInBlocks != want {
				t.Errorf("%d bytes: got an upload in blocks %v, want %v", size, isInBlocks, want)
			}
		}
	}
}

func TestUploadTakesAPartThatBeginsWithZeros(t *testing.T) {
	t.Parallel()
	const partSize = 2 * redisstore.BlockSize
	store := storeAt(t, redistest.Start(t).Client(), redisstore.Config{PartSize: partSize})
	data := slices.Concat(random(partSize), make([]byte, redisstore.BlockSize+1))

	mustPut(t, store, "o", data, objects.PutOptions{})
	if got, _, err := store.ReadAll(t.Context(), "o", 2*partSize); err != nil || !bytes.Equal(got, data) {
		t.Errorf("got %d bytes and %v, want the %d that were put", len(got), err, len(data))
	}
}

func TestPutClearsTheMetadataOfAValueThatIsGone(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client()
	store := storeAt(t, rdb, redisstore.Config{})
	mustPut(t, store, "o", random(100<<10), objects.PutOptions{TTL: time.Hour})
	rdb.Del(t.Context(), "o")

	mustPut(t, store, "o", random(1), objects.PutOptions{})
	const metadata = "framedb:object:o"
	if ttl := rdb.TTL(t.Context(), metadata).Val(); ttl >= 0 {
		t.Errorf("got a TTL of %v for the metadata, want none", ttl)
	}
	if rdb.HExists(t.Context(), metadata, "slices:0").Val() {
		t.Error("got the checksums of the previous version's slices, want none")
	}
}
