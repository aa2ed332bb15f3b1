package backup_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/transfer/backup"
)

const resultCount = 1500

func resultKey(i int) objects.Key { return objects.Key(fmt.Sprintf("results/job/%06d", i)) }

func resultOptions(i int) objects.PutOptions {
	return objects.PutOptions{ContentType: "application/json", User: map[string]string{"n": fmt.Sprint(i)}}
}

func resultData(i int) []byte { return fmt.Appendf(nil, `{"result": %d}`, i) }

func putResults(t testing.TB, b *buckettest.Bucket, n int) {
	t.Helper()
	var swaps []bodies.SmallSwap
	for i := range n {
		swaps = append(swaps, bodies.SmallSwap{Key: resultKey(i), Data: resultData(i), SwapOptions: bodies.SwapOptions{PutOptions: resultOptions(i)}})
		if len(swaps) == 500 || i == n-1 {
			check(t, b.Catalog.SwapAll(t.Context(), swaps))
			swaps = nil
		}
	}
}

func inBatches(b *buckettest.Bucket) backup.RestoreOptions {
	return backup.IntoBucket(backup.RestoreOptions{}, func(_ context.Context, f func(bodies.Catalog) error) error { return f(b.Catalog) })
}

// describeAll returns the checksum and the metadata of each object.
func describeAll(t testing.TB, store *objects.Store) map[objects.Key]string {
	t.Helper()
	all := map[objects.Key]string{}
	for opts := (objects.ListOptions{}); ; {
		page, err := store.List(t.Context(), opts)
		check(t, err)
		for _, o := range page.Objects {
			all[o.Key] = fmt.Sprint(o.Sum, o.Size, o.ContentType, o.User, o.Expires)
		}
		if opts.Cursor = page.Next; page.Next == "" {
			return all
		}
	}
}

func TestPacks(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
	from := buckettest.New(t, server)
	putResults(t, from, resultCount)
	put(t, from.Store, "empty", nil, objects.PutOptions{})
	put(t, from.Store, "expiring", content("e", 10), objects.PutOptions{TTL: time.Hour})
	put(t, from.Store, "large", content("l", bodies.MaxInline+1), objects.PutOptions{})
	want := describeAll(t, from.Store)

	t.Run("restore all objects from few pieces", func(t *testing.T) {
		repo, dir := openDirectory(t)
		report := mustBackUp(t, repo, from.Store, "first")
		if pieces := filesBelow(t, dir, "/data/"); report.Format != 2 || len(pieces) > resultCount/100 {
			t.Errorf("got format %d and %d pieces, want 2 and at most %d", report.Format, len(pieces), resultCount/100)
		}
		verify(t, repo, "first")

		to := buckettest.New(t, server)
		if got := restore(t, repo, "first", to.Store, inBatches(to)); got.Objects != report.Objects || got.Bytes != report.Bytes {
			t.Errorf("got %+v, want all of %+v", got, report.Summary)
		}
		if got := describeAll(t, to.Store); !maps.Equal(got, want) {
			t.Errorf("got %d objects that differ from the %d originals", len(got), len(want))
		}

		put(t, to.Store, resultKey(1), []byte("newer"), objects.PutOptions{})
		check(t, to.Delete(t.Context(), resultKey(2), objects.Condition{}))
		if got := restore(t, repo, "first", to.Store, inBatches(to)); got.Kept != 1 || got.Objects != 1 || got.Same != report.Objects-2 {
			t.Errorf("got %+v, want one object kept, one restored, and all others the same", got)
		}
		expect(t, to.Store, resultKey(1), []byte("newer"))

		// Only a put makes an object young again.
		underRule := inBatches(to)
		underRule.Selection.Keys = []objects.Key{"large", resultKey(1), resultKey(2)}
		underRule.Expiry = wire.ExpiryRules{{Folder: wire.WholeBucket, AgeMS: 1000}}
		if got := restore(t, repo, "first", to.Store, underRule); got.Kept != 1 || got.Objects != 2 {
			t.Errorf("under a rule: got %+v, want one object kept, and two restored", got)
		}

		redis, _ := newRedis(t)
		restore(t, repo, "first", redis, backup.RestoreOptions{Selection: backup.Selection{Keys: []objects.Key{resultKey(7)}}})
		expect(t, redis, resultKey(7), resultData(7))
		absent(t, redis, resultKey(8))
	})

	t.Run("wait for all agents", func(t *testing.T) {
		_, dir := openDirectory(t)
		repo := open(t, backup.Target{Name: "disk", Directory: dir})
		opts := backup.Options{Name: "first", Selection: backup.Selection{Prefixes: []string{"results/job/00000"}}}
		if report, err := repo.Backup(t.Context(), source, from.Store, opts); err != nil || report.Format != 1 || report.Objects != 10 {
			t.Errorf("got %+v and %v, want 10 objects in format 1", report, err)
		}
	})

	t.Run("lose only what is rotten", func(t *testing.T) {
		repo, dir := openDirectory(t)
		mustBackUp(t, repo, from.Store, "first")

		var pack string
		check(t, repo.Entries(t.Context(), source, "first", func(e backup.Entry) error {
			if e.Key == resultKey(700) {
				pack = filesBelow(t, dir, e.Pieces[0].Sum.String()[2:])[0]
			}
			return nil
		}))
		buckettest.FlipBit(t, pack)

		to := buckettest.New(t, server)
		got, err := repo.Restore(t.Context(), source, "first", to.Store, inBatches(to))
		if wire.CodeOf(err) != wire.CodeCorrupt || got.Lost != 1 || got.Objects != int64(len(want)-1) {
			t.Errorf("got %+v and %v, want one object lost to a flipped bit", got, err)
		}

		check(t, os.Remove(pack))
		found, err := repo.Verify(t.Context(), source, "first", backup.VerifyOptions{})
		if wire.CodeOf(err) != wire.CodeCorrupt || found.Damaged < 2 || found.Damaged >= resultCount || found.Objects+found.Damaged != int64(len(want)) {
			t.Errorf("got %d damaged and %d intact objects, and %v; want those of one pack damaged", found.Damaged, found.Objects, err)
		}

		// A new backup mends the restore of the old one.
		mustBackUp(t, repo, from.Store, "second")
		restore(t, repo, "first", to.Store, inBatches(to))
		if got := describeAll(t, to.Store); !maps.Equal(got, want) {
			t.Errorf("got %d objects that differ from the %d originals", len(got), len(want))
		}
	})

	t.Run("stand in for no other version", func(t *testing.T) {
		repo, _ := openDirectory(t)
		changing := buckettest.New(t, server)
		putResults(t, changing, 10)
		mustBackUp(t, repo, changing.Store, "first")

		put(t, changing.Store, resultKey(1), resultData(2), objects.PutOptions{}) // of the same size
		_, err := changing.DB.Exec("UPDATE data_table SET data = ? WHERE `key` = ?", resultData(3), string(resultKey(1)))
		check(t, err)

		if _, err := repo.Backup(t.Context(), source, changing.Store, backup.Options{Name: "second"}); wire.CodeOf(err) != wire.CodeCorrupt {
			t.Errorf("got %v, want a backup that fails for the damaged object", err)
		}
		report, err := repo.Backup(t.Context(), source, changing.Store, backup.Options{Name: "third", SkipDamaged: true})
		if err != nil || report.Objects != 9 || report.Skipped != 1 {
			t.Errorf("got %+v and %v, want the damaged object skipped", report, err)
		}
	})

	t.Run("are shared, and stand in for a damaged object", func(t *testing.T) {
		repo, dir := openDirectory(t)
		changing := buckettest.New(t, server)
		putResults(t, changing, resultCount)
		first := mustBackUp(t, repo, changing.Store, "first")
		before := len(filesBelow(t, dir, "/data/"))

		_, err := changing.DB.Exec("UPDATE data_table SET data = ? WHERE `key` = ?", []byte("damaged"), string(resultKey(700)))
		check(t, err)
		second := mustBackUp(t, repo, changing.Store, "second")
		if added := len(filesBelow(t, dir, "/data/")) - before; added != 2 || second.Objects != first.Objects {
			t.Errorf("got %d new pieces and %d objects, want a pack, a manifest and %d objects", added, second.Objects, first.Objects)
		}

		check(t, repo.Delete(t.Context(), source, "first"))
		for range 2 {
			_, err := repo.SweepAfter(t.Context(), source, 0, -time.Hour)
			check(t, err)
		}
		if got := restore(t, repo, "second", changing.Store, inBatches(changing)); got.Objects != 1 {
			t.Errorf("got %+v, want the damaged object restored", got)
		}
		expect(t, changing.Store, resultKey(700), resultData(700))
	})
}
