package watch_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/watch"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

func TestWatch(t *testing.T) {
	t.Parallel()
	database := buckettest.StartDatabase(t)

	for name, test := range map[string]func(*testing.T, *buckettest.Bucket){
		"ReportsEachWayToPut":        testWatchReportsEachWayToPut,
		"StaysInItsFolder":           testWatchStaysInItsFolder,
		"ResumesAfterAnyEntry":       testWatchResumesAfterAnyEntry,
		"PassesTheBatchesOfOthers":   testWatchPassesTheBatchesOfOthers,
		"BeginsAgainAfterARestore":   testWatchBeginsAgainAfterARestore,
		"WorksAfterAnUpgrade":        testWatchWorksAfterAnUpgrade,
		"MissesNothingOfManyWriters": testWatchMissesNothingOfManyWriters,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, buckettest.New(t, database))
		})
	}
}

// watcher reads a folder without waiting, and keeps its cursor.
type watcher struct {
	t       *testing.T
	catalog bodies.Catalog
	req     watch.Request
}

func newWatcher(t *testing.T, catalog bodies.Catalog, prefix string, existing bool) *watcher {
	ended, end := context.WithCancel(t.Context())
	end()

	isPublic := func(key objects.Key) bool { return !strings.Contains(string(key), "private") }
	return &watcher{t, catalog, watch.Request{Prefix: prefix, Existing: existing, Allows: isPublic, Waiting: ended}}
}

func (w *watcher) page() []objects.WatchEntry {
	w.t.Helper()
	catalogs := func(_ context.Context, _ wire.FrameDBID, f func(bodies.Catalog) error) error { return f(w.catalog) }
	page, err := watch.Next(w.t.Context(), catalogs, w.req)
	noError(w.t, err)

	w.req.After = page.Cursor
	return page.Entries
}

func (w *watcher) all() (entries []objects.WatchEntry) {
	w.t.Helper()
	for page := w.page(); len(page) > 0; page = w.page() {
		entries = append(entries, page...)
	}
	return entries
}

// want reads all entries, and compares their keys. A restart shows as "!" before the key.
func (w *watcher) want(keys ...string) {
	w.t.Helper()
	var got []string
	for _, entry := range w.all() {
		got = append(got, map[bool]string{true: "!"}[entry.Restarted]+string(entry.Key))
	}
	if !slices.Equal(got, keys) {
		w.t.Fatalf("got %d entries %.20q, want %d: %.20q", len(got), got, len(keys), keys)
	}
}

func putSmall(t *testing.T, b *buckettest.Bucket, keys ...string) {
	t.Helper()
	for some := range slices.Chunk(keys, 100) {
		if len(some) == 1 {
			noError(t, buckettest.PutNoise(t.Context(), b.Store, objects.Key(some[0]), 1))
			continue
		}

		var swaps []bodies.SmallSwap
		for _, key := range some {
			swaps = append(swaps, bodies.SmallSwap{Key: objects.Key(key), Data: []byte("x")})
		}
		noError(t, b.Catalog.SwapAll(t.Context(), swaps))
	}
}

func numberedKeys(prefix string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("%s%04d", prefix, i))
	}
	return keys
}

func execAll(t *testing.T, b *buckettest.Bucket, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		_, err := b.DB.ExecContext(t.Context(), statement)
		noError(t, err)
	}
}

func testWatchReportsEachWayToPut(t *testing.T, b *buckettest.Bucket) {
	ctx := t.Context()
	putSmall(t, b, numberedKeys("old", 300)...)
	w := newWatcher(t, b.Catalog, "", false)
	w.want()

	for _, size := range []int64{1, 2, buckettest.BodySize, buckettest.BodySize, 3} {
		noError(t, buckettest.PutNoise(ctx, b.Store, "replaced", size))
		w.want("replaced")
	}
	noError(t, buckettest.PutNoise(ctx, b.Store, "body", buckettest.BodySize))
	w.want("body")

	old := bodies.SwapOptions{Old: b.NameOf(t, "replaced")}
	noError(t, b.Catalog.SwapAll(ctx, []bodies.SmallSwap{{Key: "replaced", SwapOptions: old}, {Key: "swapped"}}))
	w.want("replaced", "swapped")

	putSmall(t, b, "deleted", "private")
	noError(t, b.Delete(ctx, "deleted", objects.Condition{}))
	_, err := b.Put(ctx, "expired", strings.NewReader("x"), objects.PutOptions{TTL: time.Millisecond})
	noError(t, err)
	awaitExpiry(t, b, "expired")
	w.want()
}

func testWatchStaysInItsFolder(t *testing.T, b *buckettest.Bucket) {
	putSmall(t, b, "A%/", "a%", "a%/1", "a%0", "ab/1")
	newWatcher(t, b.Catalog, "", true).want("A%/", "a%", "a%/1", "a%0", "ab/1")

	w := newWatcher(t, b.Catalog, "a%/", true)
	w.want("a%/1")
	putSmall(t, b, "a%/2", "a%1", "a$/2")
	w.want("a%/2")
}

func testWatchResumesAfterAnyEntry(t *testing.T, b *buckettest.Bucket) {
	keys := numberedKeys("in/", 1200)
	putSmall(t, b, keys[:7]...) // the pages then end inside batches
	newWatcher(t, b.Catalog, "in/", false).want()
	putSmall(t, b, keys[7:]...)

	w := newWatcher(t, b.Catalog, "in/", true)
	entries := w.all()
	for _, i := range []int{0, 6, 7, 256, 257, 700, 1198, 1199} {
		w.req.After = entries[i].Cursor
		w.want(keys[i+1:]...)
	}
}

func testWatchPassesTheBatchesOfOthers(t *testing.T, b *buckettest.Bucket) {
	w, other := newWatcher(t, b.Catalog, "in/", false), newWatcher(t, b.Catalog, "", false)
	w.want()
	other.want()

	execAll(t, b, "UPDATE framedb_watch SET n = 1000 WHERE epoch = 0")
	putSmall(t, b, "in/1", "out/1")
	other.want("in/1", "out/1")
	w.want("in/1")
}

func testWatchBeginsAgainAfterARestore(t *testing.T, b *buckettest.Bucket) {
	putSmall(t, b, "a", "b")
	early := newWatcher(t, b.Catalog, "", true)
	early.want("a", "b")
	execAll(t, b, "CREATE TABLE saved (epoch BIGINT, n BIGINT)", "INSERT INTO saved SELECT * FROM framedb_watch")

	late := *early
	putSmall(t, b, "lost")
	late.want("lost")
	noError(t, b.Delete(t.Context(), "lost", objects.Condition{}))
	execAll(t, b, "DELETE FROM framedb_watch", "INSERT INTO framedb_watch SELECT * FROM saved")

	// The new history overtakes the lost one.
	putSmall(t, b, "c")
	early.want("c")
	putSmall(t, b, "d")
	early.want("d")

	inEmptyFolder := newWatcher(t, b.Catalog, "empty/", false)
	inEmptyFolder.want()
	late.want("!a", "b", "c", "d")

	execAll(t, b, "DELETE FROM framedb_watch WHERE epoch > 0")
	inEmptyFolder.want()
	putSmall(t, b, "empty/private", "empty/x")
	inEmptyFolder.want("!empty/x")
}

func testWatchWorksAfterAnUpgrade(t *testing.T, b *buckettest.Bucket) {
	putSmall(t, b, "old")
	dropIndex := "DROP INDEX by_seq"
	if !buckettest.IsSQLite(b.DSN) {
		dropIndex += " ON framedb_objects"
	}
	execAll(t, b, dropIndex, "ALTER TABLE framedb_objects DROP COLUMN seq", "DROP TABLE framedb_watch")

	backends, errs := make([]*sqlstore.Backend, 3), make([]error, 3)
	var agents sync.WaitGroup
	for i := range backends {
		agents.Go(func() { backends[i], errs[i] = buckettest.Open(t, b.DSN, b.Config) })
	}
	agents.Wait()

	for i, backend := range backends {
		noError(t, errs[i])
		newWatcher(t, sqlstore.CatalogOf(backend), "", true).want("old")
	}
}

func testWatchMissesNothingOfManyWriters(t *testing.T, b *buckettest.Bucket) {
	second, err := buckettest.Open(t, b.DSN, b.Config)
	noError(t, err)
	catalogs := []bodies.Catalog{b.Catalog, sqlstore.CatalogOf(second)}

	w := newWatcher(t, b.Catalog, "in/", false)
	w.want()

	var others sync.WaitGroup
	defer others.Wait()
	for writer := range 8 {
		others.Go(func() {
			random := rand.New(rand.NewPCG(147, uint64(writer)))
			for i := range 30 {
				key := objects.Key(fmt.Sprintf("in/%d", random.IntN(150)))
				_, err := b.Put(t.Context(), key, strings.NewReader(fmt.Sprint(writer, i)), objects.PutOptions{})
				if err == nil && i%5 == 0 { // another watcher numbers rows too
					_, err = catalogs[writer%2].WatchFromNow(t.Context(), "in/1")
				}
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	hasEnded := make(chan struct{})
	go func() { others.Wait(); close(hasEnded) }()

	// The watcher handles only a part of each page, and then resumes at another agent.
	seen, random := map[objects.Key]objects.Sum{}, rand.New(rand.NewPCG(147, 8))
	for isLast := false; !isLast; {
		select {
		case <-hasEnded:
			isLast = true
		default:
		}

		w.catalog = catalogs[random.IntN(2)]
		entries := w.page()
		if isLast {
			entries = append(entries, w.all()...)
		} else if len(entries) > 0 {
			entries = entries[:1+random.IntN(len(entries))]
		}
		for _, entry := range entries {
			seen[entry.Key], w.req.After = entry.Sum, entry.Cursor
		}
	}

	page, err := b.List(t.Context(), objects.ListOptions{})
	noError(t, err)
	stored := map[objects.Key]objects.Sum{}
	for _, info := range page.Objects {
		stored[info.Key] = info.Sum
	}
	if len(stored) == 0 || !maps.Equal(seen, stored) {
		t.Errorf("got the versions %v, want %v", seen, stored)
	}
}

func awaitExpiry(t *testing.T, b *buckettest.Bucket, key objects.Key) {
	t.Helper()
	noError(t, testkit.Try(time.Minute, func() error {
		if _, err := b.Stat(t.Context(), key); wire.CodeOf(err) != wire.CodeNotFound {
			return fmt.Errorf("got %v, want not_found", err)
		}
		return nil
	}))
}
