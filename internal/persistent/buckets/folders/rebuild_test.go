package folders_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

func rebuildInto(t testing.TB, dsn string, dir *folders.Dir) (report wire.BucketRebuild, err error) {
	t.Helper()
	err = folders.Rebuild(t.Context(), buckettest.RowOn("n1"), dir, buckettest.ServerOf(t, dsn), nil, func(int64) {}, func(got wire.BucketRebuild) error {
		report = got
		return nil
	})
	return report, err
}

// open returns the same folder with another database.
func (r recorded) open(dsn string) (recorded, error) {
	config := r.Config
	config.Creating = false
	backend, err := buckettest.Open(r, dsn, config)
	if err != nil {
		return recorded{}, err
	}

	r.Bucket = &buckettest.Bucket{
		Store: objects.New(backend), Files: buckettest.FilesOf(r, dsn, r.Dir),
		Backend: backend, Catalog: sqlstore.CatalogOf(backend), DSN: dsn, Config: config,
	}
	return r, nil
}

// rebuild returns the bucket with a new database.
func (r recorded) rebuild() (recorded, wire.BucketRebuild) {
	r.Helper()
	dsn := buckettest.NewDatabase(r, r.server)
	report, err := rebuildInto(r, dsn, r.Dir)
	r.must(err)

	rebuilt, err := r.open(dsn)
	r.must(err)
	return rebuilt, report
}

func (r recorded) entries() []bodies.Entry {
	r.Helper()
	entries, err := r.Catalog.Entries(r.Context(), "", objects.MaxPage)
	r.must(err)
	return entries
}

func (r recorded) wantEntries(want []bodies.Entry) {
	r.Helper()
	if got := r.entries(); !reflect.DeepEqual(got, want) {
		r.Errorf("got %+v, want %+v", got, want)
	}
}

func testRebuildGivesTheSameObjects(r recorded) {
	const long = 64<<20 + 1 // it has two extents
	r.putWithoutRecord("of format 6")
	r.writeRecords(1)

	opts := objects.PutOptions{ContentType: "image/tiff", User: map[string]string{"stain": "H&E"}, TTL: time.Hour}
	r.put(buckettest.BodySize, "described", "swapped")
	_, err := r.Put(r.Context(), "described", testkit.NoiseReader("described", buckettest.BodySize), opts)
	r.must(err)
	_, err = r.Store.Hidden().Put(r.Context(), "described", testkit.NoiseReader("described", buckettest.BodySize+1), opts)
	r.must(err)
	_, err = r.Put(r.Context(), "long", bytes.NewReader(make([]byte, long)), objects.PutOptions{})
	r.must(err)

	swap := bodies.SwapOptions{PutOptions: objects.PutOptions{Expires: time.Now().Add(time.Hour)}, Old: r.NameOf(r, "swapped")}
	_, err = r.Catalog.Swap(r.Context(), "swapped", testkit.NoiseReader("swapped", buckettest.BodySize), swap)
	r.must(err)

	buckettest.SweepAsOwner(r, r.Bucket)
	want := r.entries()
	r.put(10, "small")

	rebuilt, report := r.rebuild()
	rebuilt.wantEntries(want)
	buckettest.WantNoise(r, rebuilt.Store.Hidden(), "described", buckettest.BodySize+1)
	if want := (wire.BucketRebuild{Objects: 4, Bytes: 3*buckettest.BodySize + long}); !reflect.DeepEqual(report, want) {
		r.Errorf("got %+v, want %+v", report, want)
	}
	if got := rebuilt.check(); got.Objects != 4 || got.Err() != nil || got.Correction != 0 || got.Strays != 0 {
		r.Errorf("got %+v, want 4 intact objects and nothing to correct", got)
	}
}

func testNewestRecordWins(r recorded) {
	r.writeRecords(0)
	for last, versions := (objects.Info{}), 0; versions < 5; {
		info, err := r.Put(r.Context(), "a", testkit.NoiseReader("a", buckettest.BodySize), objects.PutOptions{})
		r.must(err)
		if info.Modified.After(last.Modified) {
			last = info
			versions++
		}
	}
	strays := int64(len(buckettest.Bodies(r, r.Dir.Path())) - 1)

	rebuilt, report := r.rebuild()
	rebuilt.wantEntries(r.entries())
	if report.Strays != strays || report.StrayBytes != strays*buckettest.BodySize || report.LeftOut != 0 {
		r.Errorf("got %+v, want %d strays", report, strays)
	}

	// The strays stay, and no later rebuild brings the deleted object back.
	r.must(rebuilt.Delete(r.Context(), "a", objects.Condition{}))
	buckettest.SweepAsOwner(r, rebuilt.Bucket)
	again, report := r.rebuild()
	again.wantEntries(nil)
	if report.Strays != strays || report.LeftOut != 0 {
		r.Errorf("got %+v from the second rebuild, want %d strays", report, strays)
	}
}

func testRebuildNamesBadFiles(r recorded) {
	r.writeRecords(0)
	r.put(buckettest.BodySize, "intact", "flipped", "empty", "unreadable", "misplaced", "lost", "short")
	r.putWithoutRecord("unrecorded")

	buckettest.FlipBit(r, r.recordOf("flipped"))
	r.must(os.Truncate(r.recordOf("empty"), 0))
	r.must(errors.Join(os.Remove(r.recordOf("unreadable")), os.Mkdir(r.recordOf("unreadable"), 0o700)))
	r.must(errors.Join(os.Remove(r.recordOf("misplaced")), os.Link(r.recordOf("intact"), r.recordOf("misplaced"))))
	r.must(os.Remove(r.PathOf(r, "lost")))
	r.must(errors.Join(os.Chmod(r.PathOf(r, "short"), 0o600), os.Truncate(r.PathOf(r, "short"), 5)))

	rebuilt, report := r.rebuild()
	buckettest.WantNoise(r, rebuilt.Store, "intact", buckettest.BodySize)
	if report.Objects != 1 || report.LeftOut != 7 || report.Strays != 6 {
		r.Errorf("got %+v, want 1 object, 7 files that are left out, and 6 strays", report)
	}

	for key, why := range map[string]string{
		"flipped": "damaged", "empty": "damaged", "unreadable": "fails", "misplaced": "another file",
		"unrecorded": "no record", "lost": "missing", "short": "5 bytes",
	} {
		isNamed := slices.ContainsFunc(report.FirstLeftOut, func(f wire.LeftOutFile) bool {
			return f.Path == r.PathOf(r, key) && strings.Contains(f.Why, why) && (f.Key == "" || f.Key == key)
		})
		if !isNamed {
			r.Errorf("got %+v, want the file of %q with %q", report.FirstLeftOut, key, why)
		}
	}
}

func testInterruptedRebuild(r recorded) {
	r.writeRecords(0)
	r.put(buckettest.BodySize, "a", "b")
	dsn := buckettest.NewDatabase(r, r.server)

	afterABatch, cancel := context.WithCancel(r.Context())
	defer cancel()
	interrupt := func(wire.BucketRebuild) error { return context.Canceled }

	for _, ctx := range []context.Context{afterABatch, r.Context()} {
		err := folders.Rebuild(ctx, buckettest.RowOn("n1"), r.Dir, buckettest.ServerOf(r, dsn), nil, func(int64) { cancel() }, interrupt)
		if err == nil {
			r.Fatal("got no error from an interrupted rebuild")
		}

		_, err = r.open(dsn)
		buckettest.WantErrorCode(r, "opening the database", err, wire.CodeUnavailable)
	}

	report, err := rebuildInto(r, dsn, r.Dir)
	r.must(err)
	rebuilt, err := r.open(dsn)
	r.must(err)

	rebuilt.wantEntries(r.entries())
	if used, err := rebuilt.Catalog.Bytes(r.Context()); used != 2*buckettest.BodySize || err != nil || report.Strays != 0 {
		r.Errorf("got %d bytes, %v and %+v, want %d bytes and no stray", used, err, report, 2*buckettest.BodySize)
	}
}

func testRebuildNeedsAllRecords(r recorded) {
	r.putWithoutRecord("old")
	r.put(buckettest.BodySize, "new")

	_, err := rebuildInto(r, buckettest.NewDatabase(r, r.server), r.Dir)
	buckettest.WantErrorCode(r, "a rebuild", err, wire.CodeConflict)
}

func testRebuildRefusesADatabaseInUse(r recorded) {
	r.writeRecords(0)
	r.put(buckettest.BodySize, "a")
	_, err := rebuildInto(r, r.DSN, r.Dir)
	buckettest.WantErrorCode(r, "a database with a stamp", err, wire.CodeConflict)

	r.exec("DROP TABLE framedb_bucket")
	_, err = rebuildInto(r, r.DSN, r.Dir)
	buckettest.WantErrorCode(r, "a database with objects", err, wire.CodeConflict)
}

// testRebuildInBatches has the two versions of some keys in different batches.
func testRebuildInBatches(r recorded) {
	const keys = 150
	quick := withSparseFiles(r, r.server, r.Dir)
	r.writeRecords(0)
	for range 2 {
		for i := range keys {
			r.must(putSparse(r.Context(), quick.Store, objects.Key(fmt.Sprint(i))))
		}
	}
	r.Bucket.Catalog = quick.Catalog

	rebuilt, report := r.rebuild()
	rebuilt.wantEntries(r.entries())
	if report.Objects != keys || report.Strays != keys {
		r.Errorf("got %+v, want %d objects and as many strays", report, keys)
	}
}
