package recorder

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/clocks"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
	"github.com/framedb/framedb/raftstore/state"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fixture has the persistent instance "archive", and plays a camera's ffmpeg.
type fixture struct {
	*testing.T
	cfg      Config
	server   *mysqltest.Server
	database *sqlstore.Backend
	videos   [][]byte  // segments of one second
	zero     time.Time // of the first
}

func newFixture(t *testing.T, server *mysqltest.Server, videos [][]byte) *fixture {
	connector, err := sqlstore.Connector(server.Database())
	check(t, err)
	database, err := sqlstore.Open(t.Context(), sqlstore.Config{Connector: connector})
	check(t, err)
	t.Cleanup(func() { database.Close() })
	s := state.New()
	command, err := state.Encode(state.CreateStorage{ID: "archive", Spec: wire.StorageSpec{NodeTag: "t", External: &wire.ExternalStorage{Address: "127.0.0.1:1"}}}, "", time.Now())
	check(t, err)
	if result := s.Apply(1, command); result.Err != nil {
		t.Fatal(result.Err)
	}
	return &fixture{T: t, server: server, database: database, videos: videos, zero: time.Now().Add(-time.Minute).Truncate(time.Second), cfg: Config{
		Node: "n", Dir: filepath.Join(t.TempDir(), "recorder"), View: s.View, Logger: slog.New(slog.DiscardHandler),
		Store: func(wire.FrameDBID) *objects.Store { return objects.New(database) },
	}}
}

// run runs r until the test ends.
func (fx *fixture) run(r *Recorder, quota Quota) {
	var running sync.WaitGroup
	running.Go(func() { r.Run(fx.Context(), Groups{}, quota) })
	fx.Cleanup(running.Wait)
}

// writeSegments writes the first n segments of a connection.
func (fx *fixture) writeSegments(r *Recorder, to wire.IngestRecord, n int) video.Recording {
	c, err := r.Begin("gate", to)
	check(fx.T, err)
	c.Clock(90_000, fx.zero.Add(time.Second))
	for i, data := range fx.videos[:n] {
		check(fx.T, os.WriteFile(filepath.Join(c.Dir(), fmt.Sprintf("%06d.ts", i)), data, 0o600))
	}
	return c
}

// awaitStored waits until the instance has exactly the segments of these seconds, and none waits.
func (fx *fixture) awaitStored(want ...int) {
	fx.Helper()
	fx.awaitStoredIn("archive", want...)
}

func (fx *fixture) storedIn(id wire.FrameDBID) (seconds []int) {
	found, _ := recording.Find(fx.Context(), []recording.Instance{{Store: fx.cfg.Store(id), Patience: time.Minute}}, "gate", wire.Period{}, time.Now())
	for _, s := range found.Segments {
		seconds = append(seconds, int(s.From.Sub(fx.zero)/time.Second))
	}
	return seconds
}

func (fx *fixture) awaitDiskEmpty() {
	fx.Helper()
	testkit.Until(fx, "no segment waits", testkit.Holds(func() bool {
		left, _ := os.ReadDir(fx.cfg.Dir)
		return len(left) == 0
	}))
}

func (fx *fixture) awaitStoredIn(id wire.FrameDBID, want ...int) {
	fx.Helper()
	testkit.Until(fx, "the segments are stored", func() error {
		got := fx.storedIn(id)
		if left, _ := os.ReadDir(fx.cfg.Dir); !slices.Equal(got, want) || len(left) > 0 {
			return fmt.Errorf("it has %v, and %d folders are left", got, len(left))
		}
		return nil
	})
}

func (fx *fixture) awaitFinding(r *Recorder, text string) {
	fx.Helper()
	testkit.Until(fx, "the finding "+text, testkit.Holds(func() bool {
		return slices.ContainsFunc(r.Findings(), func(f wire.Finding) bool { return strings.Contains(f.What, text) })
	}))
}

func TestRecorderHandlesFaultsAndRetention(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var videos [][]byte
	for i := range 4 {
		data, err := os.ReadFile(videotest.File(t, videotest.Spec{Name: "v.ts", Frames: 25, First: 25 * i, Args: []string{"-output_ts_offset", fmt.Sprint(i), "-mpegts_copyts", "1"}}))
		check(t, err)
		videos = append(videos, data)
	}
	server := mysqltest.Start(t)
	for name, test := range map[string]func(*fixture){
		"after a crash": testLeftovers, "with a full instance and a full spool": testFull, "with a removed instance": testRemoved,
		"expiry": testExpiry, "trimming": testTrimming, "with a full disk": testFullDisk, "without a clock": testWithoutClock,
		"into a set": testSet, "trimming a bucket": testBucketTrimming, "with a bucket at its size": testBucketAtItsSize,
		"with a bucket's full disk": testBucketFullDisk, "discarding": testDiscarded, "with a doubtful clock": testDoubtfulClock,
		"with a folder that was unreadable": testUnlistedSegment, "with a clock that is set after the last frame": testClockSetAfterLastFrame,
		"with a slow database": testSlowDatabase, "with frames that end while they are measured": testMeasuredWriter,
		"with a file that cannot be opened": testUnopenedSegment,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newFixture(t, server, videos))
		})
	}
}

func testLeftovers(fx *fixture) {
	killed := New(fx.cfg)
	fx.writeSegments(killed, wire.IngestRecord{Instance: "archive"}, 3)
	killed.measure() // closes all but the last
	if len(killed.waiting) != 2 {
		fx.Fatalf("%d segments are closed", len(killed.waiting))
	}
	New(fx.cfg).Flush(fx.Context())
	fx.awaitStored(0, 1, 2)
}

func testUnopenedSegment(fx *fixture) {
	r := New(fx.cfg)
	fx.writeSegments(r, wire.IngestRecord{Instance: "archive"}, 3).End()

	// Not even root can open a link to itself.
	oldest := r.waiting[0].path
	check(fx.T, os.Rename(oldest, oldest+"@aside"))
	check(fx.T, os.Symlink(oldest, oldest))

	fx.run(r, spool.NewQuota(1<<30))
	fx.awaitFinding(r, oldest)
	if got := fx.storedIn("archive"); !slices.Equal(got, []int{1, 2}) {
		fx.Errorf("got the segments %v, want the two others", got)
	}

	check(fx.T, os.Rename(oldest+"@aside", oldest))
	fx.awaitStored(0, 1, 2)
}

func testFull(fx *fixture) {
	_, err := fx.database.SetRoom(fx.Context(), sqlstore.Disk{})
	check(fx.T, err)
	r, quota := New(fx.cfg), spool.NewQuota(1<<20)
	fx.run(r, quota)
	fx.writeSegments(r, wire.IngestRecord{Instance: "archive"}, 4).End()
	fx.awaitFinding(r, "disk is full")
	total := int64(len(slices.Concat(fx.videos...)))
	testkit.Until(fx, "the segments count towards the spool", testkit.Holds(func() bool { used, _ := quota.Used(); return used == total }))

	quota.Add(1 << 20) // live frames fill the spool
	fx.awaitFinding(r, "has lost segments of the recording of gate")
	metrics := prometheus.NewRegistry()
	metrics.MustRegister(r.metrics.lost.WithLabelValues(string(lostSpoolFull)))
	testkit.Until(fx, "all but the newest are deleted", testkit.Holds(func() bool {
		lost, _ := metrics.Gather()
		return lost[0].Metric[0].GetCounter().GetValue() == 3
	}))
	_, err = fx.database.SetRoom(fx.Context(), sqlstore.Disk{Free: 1 << 30})
	check(fx.T, err)
	fx.awaitStored(3)
	found, err := recording.Find(fx.Context(), []recording.Instance{{Store: fx.cfg.Store(""), Patience: time.Minute}}, "gate", wire.Period{}, time.Now())
	if err != nil || len(found.Gaps) != 1 || found.Segments[0].Node != "n" || found.Segments[0].Sequence != 3 {
		fx.Errorf("the loss is no gap, or the segment has no origin: %+v, %v", found, err)
	}
	testkit.Until(fx, "only the loss is left", testkit.Holds(func() bool { used, _ := quota.Used(); return used == 1<<20 && len(r.Findings()) == 1 }))
}

func testRemoved(fx *fixture) {
	store := storetest.New()
	store.Must(fx, state.CreateStorage{ID: "archive", Spec: wire.StorageSpec{NodeTag: "t"}})
	fx.cfg.View = store.View

	r := New(fx.cfg)
	fx.writeSegments(r, wire.IngestRecord{Instance: "gone"}, 1).End()
	fx.run(r, spool.NewQuota(1<<30))
	fx.awaitFinding(r, "keeps 1 segment (0.0 MiB) of the recording of gate on its disk, because gone was removed")

	// It holds up no other segment.
	fx.videos = fx.videos[1:]
	fx.writeSegments(r, wire.IngestRecord{Instance: "archive"}, 1).End()
	testkit.Eventually(fx, testkit.Holds(func() bool { return len(r.Unstored()) == 1 }))
	if got := r.Unstored()[0]; !got.Stranded || got.Segments != 1 {
		fx.Errorf("got %+v, want one stranded segment", got)
	}

	// It is older than the new recording keeps its segments.
	store.Must(fx, state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{
		Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:1/"}, Record: &wire.IngestRecord{Instance: "archive", Keep: 1}}})
	fx.awaitStored(0, 1)
	testkit.Until(fx, "no finding is left", testkit.Holds(func() bool { return len(r.Findings()) == 0 }))
}

func testDiscarded(fx *fixture) {
	r := New(fx.cfg)
	camera := fx.writeSegments(r, wire.IngestRecord{Instance: "gone"}, 2)
	r.measure() // the second segment stays open

	if got := r.Discard(wire.RecordingOf{Stage: "gate"}); len(got) != 0 || len(r.waiting) != 1 {
		fx.Fatalf("got %+v, want nothing for another recording", got)
	}
	if got := r.Discard(wire.RecordingOf{Source: "gate"}); len(got) != 1 || got[0].Segments != 2 {
		fx.Errorf("got %+v, want both segments", got)
	}

	camera.End()
	fx.run(r, spool.NewQuota(1<<30))
	fx.awaitStored()
}

func testExpiry(fx *fixture) {
	r := New(fx.cfg)
	fx.writeSegments(r, wire.IngestRecord{Instance: "archive", Keep: time.Hour.Milliseconds()}, 3).End()
	r.waiting[0].written = time.Now().Add(-2 * time.Hour)
	r.Flush(fx.Context())
	fx.awaitStored(1, 2)
	page, err := fx.cfg.Store("").List(fx.Context(), objects.ListOptions{})
	check(fx.T, err)
	if o := page.Objects[0]; o.Expires.Sub(o.Modified).Round(time.Hour) != time.Hour || o.ContentType != "video/mp2t" {
		fx.Errorf("the object is %+v", o)
	}
}

func testDoubtfulClock(fx *fixture) {
	watch := clocks.New(time.Time{})
	fx.cfg.Clocks = watch
	r := New(fx.cfg)
	fx.writeSegments(r, wire.IngestRecord{Instance: "gone", Keep: time.Hour.Milliseconds()}, 1).End()
	fx.writeSegments(r, wire.IngestRecord{Instance: "archive", Keep: time.Hour.Milliseconds()}, 2).End()
	for _, s := range r.waiting[:2] {
		s.written = time.Now().Add(-48 * time.Hour)
	}

	watch.SetPeers([]clocks.Reading{watch.Read(time.Now().Add(-48 * time.Hour))})
	var running sync.WaitGroup
	running.Go(func() { r.Run(fx.Context(), Groups{}, spool.NewQuota(1<<30)) })
	fx.Cleanup(running.Wait)

	testkit.Until(fx, "the young segment is stored", testkit.Holds(func() bool { return slices.Equal(fx.storedIn("archive"), []int{1}) }))
	if files, _ := filepath.Glob(fx.cfg.Dir + "/*/000000.ts*"); len(files) != 2 {
		fx.Errorf("got %v, want both segments that seem expired", files)
	}

	watch.SetPeers(nil)
	fx.awaitStored(1)
}

func testSlowDatabase(fx *fixture) {
	watch := clocks.New(time.Time{})
	fx.cfg.Clocks = watch
	r := New(fx.cfg)
	fx.writeSegments(r, wire.IngestRecord{Instance: "archive", Keep: time.Hour.Milliseconds()}, 1).End()

	// This node and its database are a day behind two other agents.
	right := watch.Read(time.Now().Add(24 * time.Hour))
	watch.SetPeers([]clocks.Reading{right, right})
	r.Flush(fx.Context())
	fx.awaitStored(0)

	page, err := fx.cfg.Store("").List(fx.Context(), objects.ListOptions{})
	check(fx.T, err)
	if o := page.Objects[0]; o.Expires.Sub(o.Modified).Round(time.Hour) != 25*time.Hour {
		fx.Errorf("got %+v, want it to expire an hour after the others' time", o)
	}
}

func testClockSetAfterLastFrame(fx *fixture) {
	var want []int
	for _, ahead := range []time.Duration{-24 * time.Hour, 10 * time.Minute, 24 * time.Hour} {
		r := New(fx.cfg)
		camera := fx.writeSegments(r, wire.IngestRecord{Instance: "archive"}, 1)

		// The node's clock was that far ahead at the last frame, and is right now.
		reading := camera.(connection).folder.clock.Load()
		reading.zero, reading.wall = reading.zero.Add(ahead), reading.wall.Add(ahead)

		// The time that has passed since a reading counts too.
		reading.wall, reading.taken = reading.wall.Add(-time.Hour), reading.taken.Add(-time.Hour)
		camera.End()
		r.Flush(fx.Context())
		want = append(want, int(ahead/time.Second))
	}

	if got := fx.storedIn("archive"); !slices.Equal(got, want) {
		fx.Errorf("got segments at the seconds %v, want %v", got, want)
	}
}

// A writer closes its segments without the folder's lock. This test needs the race detector.
func testMeasuredWriter(fx *fixture) {
	r := New(fx.cfg)
	f, err := r.begin(folderInfo{Source: "gate", Record: wire.IngestRecord{Instance: "archive"}})
	check(fx.T, err)
	w := &segmentWriter{recorder: r, folder: f, kind: wire.RecordedFrames}

	const segments = 20
	for range segments {
		check(fx.T, w.admit(fx.zero, 0, false))

		var both sync.WaitGroup
		both.Go(func() { r.collect(f) })
		both.Go(w.close)
		both.Wait()
	}

	if len(r.waiting) != segments {
		fx.Errorf("got %d closed segments, want %d", len(r.waiting), segments)
	}
}

func testUnlistedSegment(fx *fixture) {
	r := New(fx.cfg)
	camera := fx.writeSegments(r, wire.IngestRecord{Instance: "archive"}, 2)
	r.measure() // the second segment stays open

	check(fx.T, os.Rename(camera.Dir(), camera.Dir()+"-away"))
	camera.End()
	check(fx.T, os.Rename(camera.Dir()+"-away", camera.Dir()))
	r.Flush(fx.Context())

	New(fx.cfg).Flush(fx.Context())
	if got := fx.storedIn("archive"); !slices.Equal(got, []int{0, 1}) {
		fx.Errorf("got the seconds %v, want 0 and 1", got)
	}
}

func testTrimming(fx *fixture) {
	var used float64
	size := float64(len(fx.videos[2])+len(fx.videos[3])+1) / 0.9
	fx.cfg.Usage = func(context.Context, *wire.PersistentInstance) (float64, float64, error) { return used, size, nil }
	r := New(fx.cfg)
	fx.writeSegments(r, wire.IngestRecord{Instance: "archive"}, 4).End()
	r.Flush(fx.Context())
	archive, _ := fx.cfg.View().Persistent("archive")
	check(fx.T, r.trim(fx.Context(), archive))
	fx.awaitStored(0, 1, 2, 3)
	used = 1 << 30 // the estimate stays high
	for range 2 {
		check(fx.T, r.trim(fx.Context(), archive))
	}
	fx.awaitStored(2, 3)
	fx.awaitFinding(r, "only 0.0 hours of recordings fit")

	_, err := fx.cfg.Store("").Put(fx.Context(), "other", bytes.NewReader(fx.videos[2]), objects.PutOptions{})
	check(fx.T, err)
	check(fx.T, r.trim(fx.Context(), archive))
	fx.awaitStored(3)
	fx.awaitFinding(r, "objects other than recordings take")
}

func testWithoutClock(fx *fixture) {
	r := New(fx.cfg)
	c, err := r.Begin("gate", wire.IngestRecord{Instance: "archive"})
	check(fx.T, err)
	check(fx.T, os.WriteFile(filepath.Join(c.Dir(), "000000.ts"), fx.videos[0], 0o600))

	c.End()
	r.Flush(fx.Context())
	fx.awaitFinding(r, "before its video had a time")
}
