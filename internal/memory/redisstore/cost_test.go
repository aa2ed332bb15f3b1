package redisstore_test

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// statIncrease returns by how much a field of INFO stats grows while f runs.
func statIncrease(t *testing.T, rdb *redis.Client, field string, f func()) int {
	t.Helper()
	read := func() int {
		n, err := strconv.Atoi(regexp.MustCompile(field + `:(\d+)`).FindStringSubmatch(rdb.Info(t.Context(), "stats").Val())[1])
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	before := read()
	f()
	return read() - before
}

func mustPut(t *testing.T, store *objects.Store, key objects.Key, data []byte, opts objects.PutOptions) {
	t.Helper()
	if _, err := store.Put(t.Context(), key, bytes.NewReader(data), opts); err != nil {
		t.Fatal(err)
	}
}

func TestListSortedCostIsProportionalToResult(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	rdb := redistest.Start(t, "--enable-debug-command", "yes").Client().WithTimeout(5 * time.Minute)
	store := storeAt(t, rdb, redisstore.Config{})
	for i := range 10 {
		mustPut(t, store, objects.Key("few/"+strconv.Itoa(i)), []byte("x"), objects.PutOptions{})
	}
	const clone = `for i = 1, 100000 do
		redis.call('COPY', 'few/0', 'many/' .. i)
		redis.call('COPY', 'framedb:object:few/0', 'framedb:object:many/' .. i)
		redis.call('ZADD', 'framedb:index', 0, 'many/' .. i)
	end return 1`
	for _, cmd := range [][]any{{"eval", clone, 0}, {"debug", "populate", 1_000_000, "cam?0?0__1__"}} {
		if err := rdb.Do(t.Context(), cmd...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for opts, want := range map[objects.ListOptions]int{
		{Prefix: "few/"}: 10, {Delimiter: "/"}: 2, {After: "many/5", Limit: 10}: 10, {Prefix: "cam"}: 0,
	} {
		commands := statIncrease(t, rdb, "total_commands_processed", func() {
			page, err := store.ListSorted(t.Context(), opts)
			if got := len(page.Objects) + len(page.Folders); err != nil || got != want {
				t.Errorf("%+v: %d entries, %v; want %d", opts, got, err, want)
			}
		})
		if commands > 60 {
			t.Errorf("%+v: %d commands for %d entries", opts, commands, want)
		}
	}
}

// The sweep adds what older clients stored, and removes what they deleted or what expired.
func TestSweepCorrectsTheIndex(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client()
	store := storeAt(t, rdb, redisstore.Config{PartSize: redisstore.BlockSize})
	mustPut(t, store, "large", random(redisstore.BlockSize+1), objects.PutOptions{})
	mustPut(t, store, "cam?0?0__1__8x8", []byte("an object"), objects.PutOptions{})
	rdb.Del(t.Context(), "framedb:index")
	mustPut(t, store, "deleted", nil, objects.PutOptions{})
	rdb.Del(t.Context(), "deleted")
	mustPut(t, store, "expired", nil, objects.PutOptions{TTL: time.Millisecond})
	testkit.Until(t, "the object expires", func() error { return errIf(rdb.Exists(t.Context(), "expired").Val() > 0) })
	rdb.MSet(t.Context(), "foreign", "x", "cam?0?0__2__8x8", "a frame", "ref__cam?0?0__2", "1")
	rdb.LPush(t.Context(), "list", "x")
	if _, err := store.Sweep(t.Context(), objects.SweepAges{}); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(rdb.ZRange(t.Context(), "framedb:index", 0, -1).Val(), " "); got != "cam?0?0__1__8x8 foreign large" {
		t.Errorf("the index has %s", got)
	}
}

func TestRangeTransfersOnlyItsSlices(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client()
	store := storeAt(t, rdb, redisstore.Config{PartSize: partSize})
	for _, size := range []int64{1 << 20, partSize, partSize + 5<<20} {
		data := random(size)
		mustPut(t, store, "o", data, objects.PutOptions{})
		read := func(off int64) int {
			return statIncrease(t, rdb, "total_net_output_bytes", func() {
				r, err := store.Get(t.Context(), "o", objects.GetOptions{Range: &objects.Range{Offset: off, Length: 4 << 10}})
				if err != nil {
					t.Fatal(err)
				}
				defer r.Close()
				if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, data[off:off+4<<10]) {
					t.Errorf("%d bytes, at %d: got %d bytes, %v", size, off, len(got), err)
				}
			})
		}
		offsets := []int64{0, size/2 - 1, min(redisstore.BlockSize-1, size/3), size - 4<<10}
		for _, off := range offsets {
			if moved := read(off); moved > 140<<10 {
				t.Errorf("%d bytes, at %d: %d bytes were moved", size, off, moved)
			}
		}
		// Wrong checksums of slices cost only time. Older versions stored none.
		rdb.HSet(t.Context(), "framedb:object:o", "slices:0", make([]byte, 512))
		rdb.HDel(t.Context(), "framedb:object:o", "slices:1", "slices:2", "slices:3")
		for _, off := range offsets {
			read(off)
		}
	}
}

// A range never returns changed bytes under the old checksum.
func TestRangeDetectsChangedValue(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client()
	data := random(1 << 20)
	mustPut(t, storeAt(t, rdb, redisstore.Config{}), "o", data, objects.PutOptions{})
	const at = 500_000
	data[at]++
	rdb.SetRange(t.Context(), "o", at, string(data[at:at+1]))
	opts := objects.GetOptions{Range: &objects.Range{Offset: at, Length: 1}}
	if _, err := storeAt(t, rdb, redisstore.Config{Exclusive: true}).Get(t.Context(), "o", opts); !errors.Is(err, wire.ErrCorrupt) {
		t.Errorf("exclusive: %v", err)
	}
	r, err := storeAt(t, rdb, redisstore.Config{}).Get(t.Context(), "o", opts)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || got[0] != data[at] || r.Info().Sum != objects.SumOf(data) {
		t.Errorf("%v, %+v, %v", got, r.Info(), err)
	}
}
