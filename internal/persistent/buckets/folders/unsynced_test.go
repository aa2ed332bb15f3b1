package folders_test

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// restart gives the bucket's folder to a new agent, which syncs no record by itself.
func (r recorded) restart() *buckets.Service {
	service := buckets.New(buckets.Config{
		Node: "n1", Dir: filepath.Dir(r.Dir.Path()),
		Catalogs: func(_ context.Context, _ wire.FrameDBID, f func(bodies.Catalog) error) error { return f(r.Catalog) },
	})
	r.Cleanup(service.Close)

	r.Dir = service.Folders().Dir(buckettest.RowOn("n1"))
	r.Dir.HoldSyncs()
	r.hooks.Store, r.recorder.Recorder = r.Dir, r.Dir
	return service
}

func (r recorded) wantUnsynced(when string, want int) {
	r.Helper()
	if got := r.Dir.Unsynced(); got != want {
		r.Errorf("%s: got %d records that wait for their sync, want %d", when, got, want)
	}
}

// zeroRecord leaves a record as a power failure does, with its size.
func (r recorded) zeroRecord(key string) {
	r.Helper()
	info, err := os.Stat(r.recordOf(key))
	r.must(err)
	r.must(os.WriteFile(r.recordOf(key), make([]byte, info.Size()), 0o600))
}

func (r recorded) completeFile() string { return filepath.Join(r.Dir.Path(), "records", "complete") }

func (r recorded) setTime(path string, at time.Time) { r.must(os.Chtimes(path, at, at)) }

func testRecordIsSyncedSoon(r recorded) {
	r.writeRecords(0)
	past := time.Now().Add(-time.Hour)
	r.setTime(r.completeFile(), past)

	r.put(buckettest.BodySize, "a")
	testkit.Until(r.T, "the sync is noted", testkit.Holds(func() bool {
		info, err := os.Stat(r.completeFile())
		return err == nil && info.ModTime().After(past.Add(time.Minute))
	}))
}

func testStopSyncsRecords(r recorded) {
	service := r.restart()
	r.put(buckettest.BodySize, "a", "b")
	r.wantUnsynced("after the puts", 2)

	service.Close()
	r.wantUnsynced("after the stop", 0)
}

func testUnsyncedRecordsAreBounded(r recorded) {
	r.restart()
	for range folders.MaxUnsynced + 1 {
		r.must(r.Dir.WriteRecord(r.Context(), bodies.Name{1}, nil))
	}
	r.wantUnsynced("beyond the limit", 1)
}

func testSweepSyncsTheSuccessor(r recorded) {
	r.restart()
	r.put(buckettest.BodySize, "a", "a")
	r.wantUnsynced("after the puts", 2)

	buckettest.SweepAsOwner(r, r.Bucket)
	r.wantUnsynced("after the sweep", 0)
}

// The sweep comes before the Monitor's first search.
func testSweepMendsTheSuccessor(r recorded) {
	r.writeRecords(0)
	r.put(buckettest.BodySize, "zeros", "zeros", "missing")
	r.putWithoutRecord("missing")
	r.zeroRecord("zeros")

	r.restart()
	buckettest.SweepAsOwner(r, r.Bucket)
	buckettest.WantBodies(r, r.Bucket, 2)

	rebuilt, _ := r.rebuild()
	rebuilt.wantEntries(r.entries())
}

func testSweepOutlivesARefusedRecord(r recorded) {
	r.restart()
	r.put(buckettest.BodySize, "a")
	r.putWithoutRecord("a")
	r.must(os.MkdirAll(r.recordOf("a"), 0o700))

	buckettest.SweepAsOwner(r, r.Bucket)
	buckettest.WantBodies(r, r.Bucket, 1)
}

// Without the database, nothing shows that a rebuild would find a later version.
func testRemovalNeedsTheSuccessor(r recorded) {
	r.put(buckettest.BodySize, "a")
	replaced := r.NameOf(r, "a")
	r.put(buckettest.BodySize, "a")

	service := buckets.New(buckets.Config{
		Node: "n1", Dir: filepath.Dir(r.Dir.Path()),
		Catalogs: func(context.Context, wire.FrameDBID, func(bodies.Catalog) error) error { return wire.ErrUnavailable },
	})
	defer service.Close()

	err := service.Folders().Dir(buckettest.RowOn("n1")).Remove(r.Context(), []bodies.Name{replaced})
	buckettest.WantErrorCode(r, "a removal without the database", err, wire.CodeUnavailable)
	buckettest.WantBodies(r, r.Bucket, 2)
}

func testStartMendsTheLatestRecords(r recorded) {
	r.writeRecords(0)
	r.restart()
	r.put(buckettest.BodySize, "old", "zeros", "empty", "missing", "intact")
	r.zeroRecord("old")
	r.zeroRecord("zeros")
	r.must(os.Truncate(r.recordOf("empty"), 0))
	r.must(os.Remove(r.recordOf("missing")))

	cut := time.Now().Add(-72 * time.Hour)
	r.setTime(r.completeFile(), cut)
	r.setTime(r.recordOf("zeros"), cut.Add(-9*time.Minute))
	r.setTime(r.recordOf("old"), cut.Add(-11*time.Minute))

	// The first agent after the power failure takes a put, and stops before its search.
	service := r.restart()
	r.put(buckettest.BodySize, "later")
	service.Close()

	r.restart()
	r.writeRecords(3)
	if report := r.check(); report.Records != 1 {
		r.Errorf("got %d records from a check, want only the old one, which a start does not read", report.Records)
	}

	// No later start reads those records again.
	r.zeroRecord("zeros")
	r.setTime(r.recordOf("zeros"), cut)
	r.restart()
	r.writeRecords(0)
}

// An older copy of the database has the announcement of a put that was committed later.
func testSweepKeepsARecordedBody(r recorded) {
	r.put(buckettest.BodySize, "committed")
	r.putWithoutRecord("interrupted")
	kept := r.PathOf(r, "committed")
	r.exec("INSERT INTO framedb_uploads SELECT version, 0, 1 FROM framedb_objects")
	r.exec("DELETE FROM framedb_objects")
	r.exec("DELETE FROM framedb_chunks")

	// Without its disk, the sweep cannot see the record.
	away := r.Dir.Path() + ".away"
	r.must(os.Rename(r.Dir.Path(), away))
	_, err := r.Sweep(r.Context(), objects.DefaultSweepAges())
	buckettest.WantErrorCode(r, "a sweep without the disk", err, wire.CodeUnavailable)
	r.must(os.Rename(away, r.Dir.Path()))

	buckettest.SweepAsOwner(r, r.Bucket)
	if got := buckettest.Bodies(r, r.Dir.Path()); len(got) != 1 || got[0] != kept {
		r.Errorf("got the files %q, want only %s", got, kept)
	}
}
