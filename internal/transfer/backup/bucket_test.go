package backup_test

import (
	"errors"
	"os"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/transfer/backup"
)

func TestBackupOfABucket(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")

	for name, place := range buckettest.Places(t) {
		t.Run(name+"/round trip", func(t *testing.T) { testRoundTripThroughABucket(t, database, place) })
		t.Run(name+"/repair", func(t *testing.T) { testRepairWithoutOverwrite(t, database, place) })
	}
}

// A backup reads and writes whole objects. So one size on each side of a body's limit is enough.
func testRoundTripThroughABucket(t *testing.T, database *mysqltest.Server, place buckettest.Place) {
	all := map[objects.Key][]byte{
		"empty": {}, "row": content("row", bodies.MaxInline), "body": content("body", bodies.MaxInline+1), "reads": content("reads", 1<<20+7),
	}

	repo, plain := open(t, target(startS3(t))), sqlAt(t, database.Database())
	for key, data := range all {
		put(t, plain, key, data, objects.PutOptions{ContentType: "video/mp4"})
	}
	mustBackUp(t, repo, plain, "plain")

	store, _ := place.New(t, database)
	restore(t, repo, "plain", store, backup.RestoreOptions{})

	// Another repository has none of the pieces, so it reads the bodies.
	other := open(t, target(startS3(t)))
	mustBackUp(t, other, store, "bucket")
	back := sqlAt(t, database.Database())
	restore(t, other, "bucket", back, backup.RestoreOptions{})

	for key, data := range all {
		if info := expect(t, back, key, data); info.ContentType != "video/mp4" {
			t.Errorf("got %+v, want its content type", info)
		}
	}
}

func testRepairWithoutOverwrite(t *testing.T, database *mysqltest.Server, place buckettest.Place) {
	repo := open(t, target(startS3(t)))
	store, raw := place.New(t, database)
	data := map[objects.Key][]byte{}
	for _, key := range []objects.Key{"body", "changed", "metadata"} {
		data[key] = content(string(key), bodies.MaxInline+1)
		put(t, store, key, data[key], objects.PutOptions{})
	}
	mustBackUp(t, repo, store, "before")

	put(t, store, "changed", []byte("newer"), objects.PutOptions{})
	put(t, store, "new", content("new", bodies.MaxInline+1), objects.PutOptions{})
	raw.DamageMetadata(t, "metadata")
	for _, key := range []objects.Key{"body", "new"} {
		raw.Damage(t, string(key))
		_, _, err := store.ReadAll(t.Context(), key, objects.MaxSize)
		wantCode(t, "the read that marks it", err, wire.CodeCorrupt, "")
	}

	_, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "failed"})
	wantCode(t, "a backup with a marked object that no backup has", err, wire.CodeCorrupt, "")
	report, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "after", SkipDamaged: true})
	if err != nil || report.Objects != 2 || report.SkippedDamaged != 2 {
		t.Errorf("got %+v, %v; want that it keeps the earlier bytes of the body, and skips two objects", report, err)
	}

	if got := restore(t, repo, "after", store, backup.RestoreOptions{}); got.Objects != 1 {
		t.Errorf("got %+v, want that the newest backup repairs the body", got)
	}
	if got := restore(t, repo, "before", store, backup.RestoreOptions{}); got.Objects != 1 || got.Same != 1 || got.Kept != 1 {
		t.Errorf("got %+v, want one object repaired, one the same and one kept", got)
	}
	expect(t, store, "body", data["body"])
	expect(t, store, "metadata", data["metadata"])
	expect(t, store, "changed", []byte("newer"))
}

func TestBackupSkipsAFileThatCannotBeOpened(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	repo := open(t, target(startS3(t)))
	b := buckettest.New(t, mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0"))
	for _, key := range []objects.Key{"bad", "good"} {
		put(t, b.Store, key, content(string(key), bodies.MaxInline+1), objects.PutOptions{})
	}

	// Not even root can open a link to itself.
	path := b.PathOf(t, "bad")
	if err := errors.Join(os.Remove(path), os.Symlink(path, path)); err != nil {
		t.Fatal(err)
	}

	report, err := repo.Backup(t.Context(), source, b.Store, backup.Options{Name: "one", SkipDamaged: true})
	if err != nil || report.Objects != 1 || report.SkippedDamaged != 1 || report.FirstSkipped[0].Key != "bad" {
		t.Errorf("got %+v and %v, want the good object, and the name of the other", report, err)
	}
}
