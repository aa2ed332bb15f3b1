package folders_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// recorded is a bucket whose records a test can hold back.
type recorded struct {
	checked
	server   *mysqltest.Server
	recorder *hookedRecorder
}

// hookedRecorder calls before ahead of each record, which an error replaces. before may be nil.
type hookedRecorder struct {
	bodies.Recorder
	before func() error
}

func (h *hookedRecorder) install(b *bodies.Bucket) { h.Recorder, b.Recorder = b.Recorder, h }

func (h *hookedRecorder) WriteRecord(ctx context.Context, name bodies.Name, record []byte) error {
	if h.before != nil {
		if err := h.before(); err != nil {
			return err
		}
	}
	return h.Recorder.WriteRecord(ctx, name, record)
}

func TestRecordsAndRebuild(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := buckettest.StartDatabase(t)

	for name, test := range map[string]func(recorded){
		"a record lives with its body":          testRecordLivesWithItsBody,
		"a late record leaves nothing":          testLateRecordLeavesNothing,
		"records are closed to others":          testRecordsAreClosed,
		"a check writes records again":          testCheckWritesRecords,
		"a put outlives a refused record":       testPutOutlivesARefusedRecord,
		"the owner writes missing records":      testOwnerWritesMissingRecords,
		"a record is synced soon":               testRecordIsSyncedSoon,
		"a stop syncs the records":              testStopSyncsRecords,
		"unsynced records are bounded":          testUnsyncedRecordsAreBounded,
		"the sweep syncs the successor":         testSweepSyncsTheSuccessor,
		"the sweep mends the successor":         testSweepMendsTheSuccessor,
		"the sweep outlives a refused record":   testSweepOutlivesARefusedRecord,
		"a removal needs the database":          testRemovalNeedsTheSuccessor,
		"the sweep keeps a recorded body":       testSweepKeepsARecordedBody,
		"a start mends the latest records":      testStartMendsTheLatestRecords,
		"a rebuild gives the same objects":      testRebuildGivesTheSameObjects,
		"the newest record wins":                testNewestRecordWins,
		"a rebuild names bad files":             testRebuildNamesBadFiles,
		"an interrupted rebuild is not served":  testInterruptedRebuild,
		"a rebuild waits for the former rows":   testRebuildWaitsForTheFormerDatabase,
		"a rebuild needs all records":           testRebuildNeedsAllRecords,
		"a rebuild leaves other databases be":   testRebuildRefusesADatabaseInUse,
		"a rebuild handles more than one batch": testRebuildInBatches,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hooks, recorder := &buckettest.HookedStore{}, &hookedRecorder{}
			b := buckettest.New(t, server, hooks.Install, recorder.install)
			test(recorded{checked{t, b, hooks}, server, recorder})
		})
	}
}

func (r recorded) recordOf(key string) string { return r.Dir.RecordPath(r.NameOf(r.T, key)) }

// wantRecords expects the records of exactly these objects.
func (r recorded) wantRecords(keys ...string) {
	r.Helper()
	got, err := filepath.Glob(filepath.Join(r.Dir.Path(), "records", "*", "*.record"))
	r.must(err)

	var want []string
	for _, key := range keys {
		want = append(want, r.recordOf(key))
	}
	if slices.Sort(want); !slices.Equal(got, want) {
		r.Errorf("got the records %q, want those of %q", got, keys)
	}
}

// putWithoutRecord puts as an agent of format 6 does, or one that dies after the commit.
func (r recorded) putWithoutRecord(keys ...objects.Key) {
	r.Helper()
	r.recorder.before = func() error { return errors.New("no record") }
	r.put(buckettest.BodySize, keys...)
	r.recorder.before = nil
}

func testRecordLivesWithItsBody(r recorded) {
	r.put(buckettest.BodySize, "kept", "replaced", "deleted", "shrunk", "replaced")
	r.put(10, "small", "shrunk")
	r.must(r.Delete(r.Context(), "deleted", objects.Condition{}))

	refused := objects.PutOptions{Condition: objects.Condition{IfAbsent: true}}
	_, err := r.Put(r.Context(), "kept", bytes.NewReader(make([]byte, buckettest.BodySize)), refused)
	buckettest.WantErrorCode(r, "a put on a condition", err, wire.CodePrecondition)

	buckettest.SweepAsOwner(r, r.Bucket)
	r.wantRecords("kept", "replaced")
	if report := r.check(); report.Strays != 0 || report.Records != 0 {
		r.Errorf("got %+v, want no stray and no missing record", report)
	}
}

func testLateRecordLeavesNothing(r recorded) {
	r.recorder.before = func() error {
		r.must(r.Delete(r.Context(), "a", objects.Condition{}))
		buckettest.SweepAsOwner(r, r.Bucket)
		return nil
	}

	r.put(buckettest.BodySize, "a")
	r.wantRecords()
}

func testRecordsAreClosed(r recorded) {
	r.put(buckettest.BodySize, "a")
	r.writeRecords(0)

	r.must(filepath.WalkDir(filepath.Join(r.Dir.Path(), "records"), func(path string, _ fs.DirEntry, _ error) error {
		info, err := os.Stat(path)
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			r.Errorf("%s: got the mode %v, want it closed to others", path, info.Mode())
		}
		return err
	}))
}

func testCheckWritesRecords(r recorded) {
	r.putWithoutRecord("missing")
	r.put(buckettest.BodySize, "damaged", "longer", "intact")
	buckettest.FlipBit(r, r.recordOf("damaged"))
	r.must(os.WriteFile(r.recordOf("longer"), make([]byte, 5000), 0o600))

	for _, want := range []int64{3, 0} {
		if report := r.check(); report.Records != want || report.Objects != 4 || report.Err() != nil {
			r.Errorf("got %+v, want 4 intact objects and %d written records", report, want)
		}
	}
	r.wantRecords("missing", "damaged", "longer", "intact")
}

func testPutOutlivesARefusedRecord(r recorded) {
	obstacle := filepath.Join(r.Dir.Path(), "records")
	r.must(os.WriteFile(obstacle, nil, 0o600))
	r.put(buckettest.BodySize, "a", "deleted")
	buckettest.WantNoise(r, r.Store, "a", buckettest.BodySize)

	r.must(r.Delete(r.Context(), "deleted", objects.Condition{}))
	buckettest.SweepAsOwner(r, r.Bucket)
	buckettest.WantBodies(r, r.Bucket, 1)

	report := r.check()
	why := report.RecordsUnwritten
	if !strings.Contains(why, `"a"`) || strings.Contains(why, r.NameOf(r, "a").String()) || report.Err() != nil {
		r.Errorf("got %+v, want an intact object whose record is named by its key alone", report)
	}
}

func (r recorded) writeRecords(want int) {
	r.Helper()
	if got, err := folders.WriteRecords(r.Context(), r.Catalog, r.Dir); got != want || err != nil {
		r.Fatalf("got %d written records and %v, want %d", got, err, want)
	}
}

// startMonitor returns the Monitor of the bucket's owner, which also writes the bodies from now on.
func (r recorded) startMonitor(raft *storetest.Store) *checks.Monitor {
	row := buckettest.RowOn("n1")
	row.NodeTag, row.Exclusive = "t", true
	raft.Must(r, state.RegisterNode{Node: wire.Node{Name: "n1", Address: "127.0.0.1:1", Tags: []wire.NodeTag{"t"}}})
	raft.Must(r, state.CreateStorage{ID: row.ID, Spec: row.StorageSpec, Password: "its-own-password"})

	created, _ := raft.View().Persistent(row.ID)
	raft.Must(r, state.AssignOwner{Item: state.Item{Storage: row.ID}, Owner: "n1", Epoch: created.Status.OwnerEpoch})
	owned, _ := raft.View().Persistent(row.ID)
	status := owned.Status
	status.Phase = wire.PhaseReady
	raft.Must(r, state.ReportStorage{ID: row.ID, Status: status})

	service := buckets.New(buckets.Config{
		Node: "n1", Dir: filepath.Dir(r.Dir.Path()), View: raft.View,
		Catalogs: func(_ context.Context, _ wire.FrameDBID, f func(bodies.Catalog) error) error { return f(r.Catalog) },
	})
	r.Cleanup(service.Close)

	r.hooks.Store, r.recorder.Recorder = service.Folders().Dir(row), service.Folders().Dir(row)
	return checks.NewMonitor(service.Checks(), prometheus.NewRegistry(), slog.New(slog.DiscardHandler))
}

func testOwnerWritesMissingRecords(r recorded) {
	r.putWithoutRecord("old")
	raft := storetest.New()
	monitor, now := r.startMonitor(raft), time.Now()

	buckettest.WantErrorCode(r, "a rebuild before the records are written", r.Dir.CheckRebuild(), wire.CodeConflict)

	monitor.Record(r.Context(), now)
	r.must(r.Dir.CheckRebuild())
	r.wantRecords("old")

	r.putWithoutRecord("blocked", "later")
	r.must(os.MkdirAll(r.recordOf("blocked"), 0o700))
	monitor.Record(r.Context(), now.Add(time.Hour))
	if got := monitor.Findings(); len(got) != 1 || !strings.Contains(got[0].What, `"blocked"`) {
		r.Errorf("got %+v, want a finding for the one record", got)
	}

	r.must(os.Remove(r.recordOf("blocked")))
	r.wantRecords("old", "later")
	monitor.Record(r.Context(), now.Add(2*time.Hour))
	r.wantRecords("old", "later", "blocked")
	if got := monitor.Findings(); len(got) != 0 {
		r.Errorf("got %+v, want no finding", got)
	}
}
