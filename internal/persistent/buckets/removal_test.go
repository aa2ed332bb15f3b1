package buckets_test

import (
	"net/http"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestStoreBucketIsRemovedAndCreatedAgain(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	database := buckettest.StartDatabase(t)
	const size = 140_000

	run := func(name string, test func(*testing.T, *inStore, *objects.Store)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newInStore(t, database, true)
			store := b.ready()
			noError(t, buckettest.PutNoise(t.Context(), store, "a", size))
			test(t, b, store)
		})
	}
	wantWhole := func(t *testing.T, b *inStore) {
		t.Helper()
		b.row.Status = wire.StorageStatus{}
		buckettest.WantNoise(t, b.ready(), "a", size)
	}

	run("a removal goes on across rounds and failures", func(t *testing.T, b *inStore, store *objects.Store) {
		noError(t, buckettest.PutNoise(t.Context(), store, "a", size))
		_, err := store.Sweep(t.Context(), objects.DefaultSweepAges())
		noError(t, err)
		if got := b.keys(); len(got) != 3 {
			t.Fatalf("got the keys %v, want the marker, a body, and a dead one that stays for its readers", got)
		}

		b.announce(260)
		b.s3.Write(s3Bucket, "site/other", nil)
		_, err = b.DB.Exec("CREATE TABLE other (n INT PRIMARY KEY)")
		noError(t, err)

		buckettest.WantWords(t, b.service.RemoveOneBatch(t.Context(), &b.row, b.database), wire.CodeUnavailable, "are being deleted")
		buckettest.WantWords(t, b.prepare(), wire.CodeConflict, "has begun to delete")

		b.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodDelete {
				s3test.Refuse(w, 403, "AccessDenied", "")
			}
			return r.Method == http.MethodDelete
		})
		buckettest.WantWords(t, b.remove(), wire.CodeUnavailable, "--keep-data")

		b.proxy.Fail(nil)
		noError(t, b.remove())
		noError(t, b.remove())
		if len(b.keys()) != 1 || b.tables() != 1 {
			t.Errorf("got the keys %v and %d tables, want only those of others", b.keys(), b.tables())
		}
	})

	run("the data of a stuck removal is kept whole", func(t *testing.T, b *inStore, _ *objects.Store) {
		b.s3.Kill()
		buckettest.WantWords(t, b.remove(), wire.CodeUnavailable, "--keep-data")

		b.s3.Restart()
		b.row.Status.KeepData = true
		noError(t, b.remove())
		wantWhole(t, b)
	})

	run("another bucket on its database deletes nothing", func(t *testing.T, b *inStore, _ *objects.Store) {
		own := b.row
		for id, identity := range map[wire.FrameDBID]string{"corpus": "ffffffffffffffff", "other": own.Bodies.Identity} {
			b.row.ID, b.row.Bodies, b.row.Status = id, &wire.Bodies{Store: "ceph", Identity: identity}, wire.StorageStatus{}
			buckettest.WantWords(t, b.prepare(), wire.CodeConflict, "--identity")
			noError(t, b.remove())
		}

		b.row = own
		wantWhole(t, b)
	})

	run("it needs its store", func(t *testing.T, b *inStore, _ *objects.Store) {
		marker := b.s3.Read(s3Bucket, storeMarker)
		b.s3.Remove(s3Bucket, storeMarker)
		buckettest.WantWords(t, b.remove(), wire.CodeUnavailable, "not in store ceph")

		b.row.Status = wire.StorageStatus{}
		buckettest.WantWords(t, b.prepare(), wire.CodeUnavailable, "not in store ceph")

		b.s3.Write(s3Bucket, storeMarker, marker)
		noError(t, b.remove()) // it has not been ready
		wantWhole(t, b)
	})

	run("it needs its database", func(t *testing.T, b *inStore, _ *objects.Store) {
		own := *b
		b.useNewDatabase(database)
		buckettest.WantWords(t, b.remove(), wire.CodeUnavailable, "its database is lost")

		b.row.Status = wire.StorageStatus{}
		buckettest.WantWords(t, b.prepare(), wire.CodeConflict, "does not know them")
		noError(t, b.remove())
		wantWhole(t, &own)
	})

	t.Run("files and the database that the agent has named go too", func(t *testing.T) {
		t.Parallel()
		b := newInStore(t, database, false)
		b.row.Bodies = &wire.Bodies{Node: "n1", Identity: "0123456789abcdef"}
		b.at.Database = "framedb_corpus_0123456789abcdef"
		noError(t, b.prepare())
		b.row.Status.ObservedGeneration = 1

		noError(t, b.remove())
		noError(t, b.remove())
		buckettest.WantErrorCode(t, "the folder", b.service.Folders().Dir(&b.row).Probe(), wire.CodeUnavailable)
		if got := b.count("SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name LIKE 'framedb_corpus%'"); got != 0 {
			t.Errorf("got %d databases, want none", got)
		}
	})
}
