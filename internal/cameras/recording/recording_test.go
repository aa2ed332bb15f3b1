package recording

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// at returns a time so many seconds after 10:59:58, so that recordings cross an hour.
func at(seconds float64) time.Time {
	return time.Date(2026, 1, 31, 10, 59, 58, 0, time.UTC).Add(time.Duration(seconds*1000) * time.Millisecond)
}

func period(from, to float64) wire.Period { return wire.Period{From: at(from), To: at(to)} }

func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// cutSegments returns the segments of two seconds that a camera's ffmpeg would write, if the first frame
// has the given PTS in seconds.
func cutSegments(t testing.TB, spec videotest.Spec, pts int) (segments [][]byte) {
	dir := t.TempDir()
	spec.Args = append([]string{"-bf", "2", "-sc_threshold", "0"}, spec.Args...)
	args := strings.Fields(fmt.Sprintf("-c copy -avoid_negative_ts disabled -f segment -segment_time 2 -segment_format mpegts"+
		" -segment_format_options mpegts_copyts=1:flush_packets=1:avoid_negative_ts=disabled -initial_offset %d", pts))
	if err := video.Run(t.Context(), "", nil, nil, slices.Concat([]string{"-i", videotest.File(t, spec)}, args, []string{dir + "/%06d.ts"})...); err != nil {
		t.Fatal(err)
	}
	for _, name := range must(filepath.Glob(dir + "/*.ts"))(t) {
		segments = append(segments, must(os.ReadFile(name))(t))
	}
	return segments
}

// archive is a persistent instance with helpers for the source "gate".
type archive struct {
	*testing.T
	Instance
	Reader
	padded bool // each segment of video is large enough for a body
}

func newStore(t testing.TB, server *mysqltest.Server) *objects.Store {
	connector := must(sqlstore.Connector(server.Database()))(t)
	store := objects.New(must(sqlstore.Open(t.Context(), sqlstore.Config{Connector: connector}))(t))
	t.Cleanup(func() { store.Close() })
	return store
}

func newArchive(t *testing.T, server *mysqltest.Server) *archive {
	store := newStore(t, server)
	return &archive{t, Instance{ID: "archive", Store: store, Patience: time.Minute}, Reader{Store: func(wire.FrameDBID) *objects.Store { return store }}, false}
}

func (a *archive) put(s Segment, data []byte) {
	a.Helper()
	if err := Put(a.Context(), a.Instance.Store, "gate", &s, bytes.NewReader(data), time.Hour, time.Time{}); err != nil {
		a.Fatal(err)
	}
}

// camera stores a video that begins at the given second.
func (a *archive) camera(spec videotest.Spec, begins float64, pts int) {
	for _, data := range cutSegments(a, spec, pts) {
		if a.padded {
			data = padToBody(data)
		}
		a.put(must(ScanVideo(bytes.NewReader(data), at(begins-float64(pts)), at(begins+60)))(a), data)
	}
}

// frames stores the pictures with the given numbers as one segment. Picture n is at second n/5.
func (a *archive) frames(pictures []video.Picture, format string, numbers ...int) {
	var data bytes.Buffer
	for _, n := range numbers {
		f := wire.ConsumedFrame{ID: fmt.Sprint("gate-", n), Key: "gate?1?1__1__" + pictures[n].Size, Time: at(float64(n) / 5), Format: format, Meta: fmt.Appendf(nil, `{"n":%d}`, n)}
		if err := AppendFrame(&data, &f, pictures[n].Data); err != nil {
			a.Fatal(err)
		}
	}
	a.put(must(ScanFrames(bytes.NewReader(data.Bytes())))(a), data.Bytes())
}

func (a *archive) find(p wire.Period) (wire.Recording, error) {
	return Find(a.Context(), []Instance{a.Instance}, "gate", p, at(1e6))
}

func decodeFile(t *testing.T, path string, opts video.Options) (all []video.Frame) {
	t.Helper()
	d := must(must(video.Probe(t.Context(), "", path))(t).Decode(t.Context(), opts))(t)
	if err := eachDecoded(d, func(f *video.Frame) error { all = append(all, *f); return nil }); err != nil {
		t.Fatal(err)
	}
	return all
}

// mp4 returns the numbers that the MP4 of a period shows, and the position of the last.
func (a *archive) mp4(p wire.Period) (numbers []int, length time.Duration) {
	a.Helper()
	file := must(os.Create(filepath.Join(a.TempDir(), "clip.mp4")))(a)
	if err := errors.Join(a.MP4(a.Context(), file, must(a.find(p))(a).Segments, p), file.Close()); err != nil {
		a.Fatal(err)
	}
	for _, f := range decodeFile(a.T, file.Name(), video.Options{}) {
		numbers, length = append(numbers, videotest.Number(a, f.Pictures[0].Size, f.Pictures[0].Data)), f.PTS
	}
	return numbers, length
}

func (a *archive) replay(p wire.Period, opts video.Options) (all []ingest.Frame, numbers []int) {
	a.Helper()
	err := a.Replay(a.Context(), must(a.find(p))(a).Segments, p, opts, func(f ingest.Frame) error {
		all, numbers = append(all, f), append(numbers, videotest.Number(a, f.Sizes[0].Name, f.Sizes[0].Data))
		return nil
	})
	if err != nil {
		a.Fatal(err)
	}
	return all, numbers
}

func series(from, to, step int) (numbers []int) {
	for n := from; n < to; n += step {
		numbers = append(numbers, n)
	}
	return numbers
}

func wantNumbers(t *testing.T, desc string, got []int, want ...[]int) {
	t.Helper()
	if !slices.Equal(got, slices.Concat(want...)) {
		t.Errorf("%s shows %v, want %v", desc, got, want)
	}
}

func TestRecordingsAreExportedAndTrimmed(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := mysqltest.Start(t)
	for name, test := range map[string]func(*archive){
		"deletion beside an overlap": testDeletionBesideOverlap, "making room": testFreeKeepsNewest,
		"crops of a file's frame": testCrops, "results that begin alike": testResultsWithEqualStarts,
		"video across a gap and a wrap": testVideo, "overlapping video": testOverlap, "frames": testFrames,
		"what cannot be one video": testRefusals, "an empty period": testEmpty, "equal starts": testEqualStarts, "trimming": testTrim,
		"stray timestamps": testStrays, "a clock that is set back": testClockSetBack, "the start and the tag": testStartAndTag, "a short loss": testShortLoss,
		"frames beside their video": testScraps, "deletion": testDeletion, "a change of the camera's settings": testChangedSettings,
		"a change of the format within a segment": testChangedFormat, "upright": testUpright, "video that does not know its rotation": testAssumedRotation,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newArchive(t, server))
		})
	}
}

func testVideo(a *archive) {
	a.camera(videotest.Spec{Frames: 150}, 0, 0)                    // its first DTS is negative
	a.camera(videotest.Spec{Frames: 150, First: 1000}, 9, 2*95442) // its PTS wraps for the second time after 3.4 s

	found := must(a.find(period(1, 20)))(a)
	if len(found.Ranges) != 2 || found.Ranges[0].Period != period(1, 6) || found.Ranges[1].Period != period(9, 15) ||
		!slices.Equal(found.Gaps, []wire.Period{period(6, 9), period(15, 20)}) || found.Segments[1].Key != "recordings/gate/2026-01-31/11/00-00.000.ts" {
		a.Fatalf("found %+v", found)
	}

	numbers, length := a.mp4(period(1.5, 14))
	if extra := len(numbers) - 250; extra < 0 || extra > 2 { // the last frames may need later ones
		a.Fatalf("the MP4 shows %v", numbers)
	}
	if wantNumbers(a.T, "the MP4", numbers[:250], series(25, 150, 1), series(1000, 1125, 1)); length > 10500*time.Millisecond {
		a.Errorf("the MP4 lasts %v, so it has the gap", length)
	}

	all, numbers := a.replay(period(0, 14.02), video.Options{})
	wantNumbers(a.T, "the replay", numbers, series(0, 150, 1), series(1000, 1126, 1))
	for i, n := range numbers {
		if want := at(float64(n/1000*9) + float64(n%1000)/25); all[i].Time.Sub(want).Abs() > 2*time.Millisecond {
			a.Fatalf("frame %d has the time %v, want %v", n, all[i].Time, want)
		}
	}
	all, numbers = a.replay(period(1.5, 3), video.Options{FPS: 5, Sizes: []string{"64x32"}, Pixels: wire.PixelsBGR24})
	if wantNumbers(a.T, "the replay at 5 fps", numbers, series(40, 75, 5)); all[0].Format != "bgr24" {
		a.Errorf("its format is %q", all[0].Format)
	}
}

func testOverlap(a *archive) {
	a.camera(videotest.Spec{Frames: 100}, 0, 10)
	a.camera(videotest.Spec{Frames: 100, First: 75}, 3, 500)
	_, numbers := a.replay(period(0, 10), video.Options{})
	wantNumbers(a.T, "the replay", numbers, series(0, 175, 1))
}

func pictures(t *testing.T, pixels wire.Pixels) (all []video.Picture) {
	for _, f := range decodeFile(t, videotest.File(t, videotest.Spec{}), video.Options{Pixels: pixels, Sizes: []string{"129x73"}}) {
		all = append(all, f.Pictures[0])
	}
	return all
}

func testFrames(a *archive) {
	jpegs := pictures(a.T, wire.PixelsJPEG)
	a.frames(jpegs, "jpeg", series(0, 10, 1)...)
	a.frames(jpegs, "jpeg", series(8, 15, 1)...) // 8 and 9 were delivered again
	a.frames(jpegs, "jpeg", series(35, 40, 1)...)
	a.frames(pictures(a.T, wire.PixelsBGR24), "", series(40, 50, 1)...)
	if found := must(a.find(wire.Period{}))(a); !slices.Equal(found.Gaps, []wire.Period{period(3, 7)}) {
		a.Errorf("found %+v", found)
	}
	numbers, length := a.mp4(period(1, 8))
	if wantNumbers(a.T, "the MP4", numbers, series(5, 15, 1), series(35, 40, 1)); length != 2800*time.Millisecond {
		a.Errorf("its last frame is at %v", length)
	}
	numbers, _ = a.mp4(period(8, 99))
	wantNumbers(a.T, "the MP4 of raw pixels", numbers, series(40, 50, 1))

	all, numbers := a.replay(period(1, 9), video.Options{})
	if wantNumbers(a.T, "the replay", numbers, series(5, 15, 1), series(35, 45, 1)); !bytes.Equal(all[0].Sizes[0].Data, jpegs[5].Data) || all[0].ID != "" {
		a.Errorf("its first frame has other bytes, or the ID %q", all[0].ID)
	}
	converted, numbers := a.replay(period(1, 99), video.Options{FPS: 1, Sizes: []string{"64x32", "32x32"}})
	wantNumbers(a.T, "the converted replay", numbers, []int{5, 10, 35, 40, 45})
	for i, n := range numbers {
		if f := converted[i]; !f.Time.Equal(at(float64(n)/5)) || f.Meta != fmt.Sprintf(`{"n":%d}`, n) || len(f.Sizes) != 2 {
			a.Errorf("frame %d has the time %v, the meta %s and %d sizes", n, f.Time, f.Meta, len(f.Sizes))
		}
	}
}

func testChangedFormat(a *archive) {
	jpegs, raw := pictures(a.T, wire.PixelsJPEG), pictures(a.T, wire.PixelsBGR24)
	a.frames(jpegs, "jpeg", series(0, 5, 1)...)

	var mixed bytes.Buffer
	for n := 5; n < 15; n++ {
		f, picture := wire.ConsumedFrame{ID: fmt.Sprint("gate-", n), Time: at(float64(n) / 5), Format: "jpeg"}, jpegs[n]
		if n >= 10 {
			f.Format, picture = "bgr24", raw[n]
		}

		f.Key = "gate?1?1__1__" + picture.Size
		if err := AppendFrame(&mixed, &f, picture.Data); err != nil {
			a.Fatal(err)
		}
	}
	a.put(must(ScanFrames(bytes.NewReader(mixed.Bytes())))(a), mixed.Bytes())
	a.frames(raw, "bgr24", series(15, 20, 1)...)

	for _, p := range []wire.Period{period(0, 2.5), period(1.5, 2.5), period(1.5, 4), period(0, 4)} {
		var sent bytes.Buffer
		err := a.MP4(a.Context(), &sent, must(a.find(p))(a).Segments, p)
		if !errors.Is(err, wire.ErrConflict) || !strings.Contains(err.Error(), "at 2026-01-31T11:00:00Z") || sent.Len() > 0 {
			a.Errorf("%v: got %v after %d bytes, want a conflict that names the time of the change, before any byte", p, err, sent.Len())
		}
	}

	numbers, _ := a.mp4(period(2, 4))
	wantNumbers(a.T, "the MP4 after the change", numbers, series(10, 20, 1))
}

func testRefusals(a *archive) {
	text := slices.Repeat([]video.Picture{{Size: "1x1", Data: []byte("some text")}}, 20)
	a.frames(text, "", 0, 1)
	a.frames(text, "bgr24", 5, 6)
	a.frames(text, "jpeg", 10, 11)
	for p, want := range map[wire.Period]string{
		period(0, 0.5): "not pictures", period(1, 1.5): "9 bytes", period(0, 1.5): "changes", period(2.05, 2.1): "between two frames", period(2, 3): "ffmpeg failed",
	} {
		if err := a.MP4(a.Context(), io.Discard, must(a.find(p))(a).Segments, p); err == nil || !strings.Contains(err.Error(), want) {
			a.Errorf("want %q, got %v", want, err)
		}
	}
	p := period(0, 0.5)
	segments := must(a.find(p))(a).Segments
	a.Instance.Store.Delete(a.Context(), objects.Key(segments[0].Key), objects.Condition{})
	if err := a.Replay(a.Context(), segments, p, video.Options{}, nil); !errors.Is(err, wire.ErrNotFound) {
		a.Errorf("a deleted segment: %v", err)
	}
}

func (a *archive) blank(from, to float64, content string) {
	a.put(Segment{Period: period(from, to), Kind: wire.RecordedFrames, Bytes: int64(len(content)), Frames: 50}, []byte(content))
}

func testEmpty(a *archive) {
	if _, err := a.find(wire.Period{}); !errors.Is(err, wire.ErrNotFound) || !strings.Contains(err.Error(), "framedb recording start gate --to") {
		a.Errorf("without a recording: %v", err)
	}
	a.blank(0, 10, "a")
	a.blank(7200, 7210, "b")
	for p, want := range map[wire.Period]string{
		period(-9, 0): "begins at 2026-01-31T10:59:58Z", period(10, 20): "ends at 2026-01-31T11:00:08Z",
		period(7000, 7100): "begins at 2026-01-31T12:59:58Z", {From: at(9000)}: "ends at 2026-01-31T13:00:08Z",
	} {
		if _, err := a.find(p); !errors.Is(err, wire.ErrNotFound) || !strings.Contains(err.Error(), want) {
			a.Errorf("want %q, got %v", want, err)
		}
	}
	both := []Instance{a.Instance, {ID: "down", Store: a.Instance.Store}} // without patience, it cannot answer
	if found, err := Find(a.Context(), both, "gate", period(0, 5), at(99)); err != nil || !slices.Equal(found.Unreachable, []wire.FrameDBID{"down"}) {
		a.Errorf("with an instance that is down: %+v, %v", found, err)
	}
	if _, err := Find(a.Context(), both, "gate", period(20, 25), at(99)); !errors.Is(err, wire.ErrUnavailable) {
		a.Errorf("an empty period with an instance that is down: %v", err)
	}
}

func testEqualStarts(a *archive) {
	for _, content := range []string{"a", "bb", "a", "bb"} {
		a.blank(0, 10, content)
	}
	if found := must(a.find(period(0, 1)))(a); len(found.Segments) != 2 || found.Bytes != 3 {
		a.Errorf("found %+v", found)
	}
}

func testTrim(a *archive) {
	others := []objects.Key{"a", "recordings/gate/notes.txt", "z"}
	for _, key := range others {
		must(a.Instance.Store.Put(a.Context(), key, strings.NewReader("0123456789"), objects.PutOptions{}))(a)
	}
	for i := range 5 {
		a.blank(float64(10*i), float64(10*i+10), "0123456789")
	}
	for _, want := range []int{3, 0} {
		if done := must(Trim(a.Context(), a.Instance, 55))(a); done.Segments != want {
			a.Errorf("%d segments were deleted, want %d", done.Segments, want)
		}
	}
	if found := must(a.find(wire.Period{}))(a); found.Ranges[0].Period != period(30, 50) {
		a.Errorf("left %+v", found)
	}
	must(Trim(a.Context(), a.Instance, 0))(a)
	if page := must(a.Instance.Store.List(a.Context(), objects.ListOptions{}))(a); len(page.Objects) != len(others) {
		a.Errorf("left %+v", page.Objects)
	}
}

func testScraps(a *archive) {
	a.camera(videotest.Spec{}, 0, 10)
	a.blank(1.5, 2.2, "frames that waited during a restart")
	a.camera(videotest.Spec{First: 50}, 5, 10)
	a.blank(7.5, 12, "the camera now sends JPEGs")

	numbers, _ := a.mp4(period(0, 7))
	wantNumbers(a.T, "the MP4", numbers, series(0, 100, 1))

	found := must(a.find(period(2.1, 20)))(a).Segments
	if len(found) != 2 || found[0].Period != period(5, 7) || found[1].Period != period(7.5, 12) {
		a.Errorf("got %+v, want the second video and the JPEGs", found)
	}
}

func testDeletion(a *archive) {
	a.blank(0, 10, "before")
	a.put(Segment{Period: period(10, 20), Kind: wire.RecordedVideo, Bytes: 5, Frames: 50}, []byte("video"))
	a.blank(12, 13, "scrap")
	a.blank(20, 30, "later")
	a.blank(30, 40, "after")

	d := must(PlanDeletion(a.Context(), []Instance{a.Instance}, "gate", period(15, 30)))(a)
	if err := d.Run(a.Context()); err != nil || d.Period != period(10, 30) || d.Segments != 3 || d.Bytes != 15 {
		a.Errorf("got %+v and %v, want 3 segments from 10 s to 30 s", d, err)
	}
	if left := must(a.find(wire.Period{}))(a); !slices.Equal(left.Gaps, []wire.Period{period(10, 30)}) {
		a.Errorf("got the gaps %v, want the deleted period", left.Gaps)
	}
	if _, err := PlanDeletion(a.Context(), []Instance{a.Instance}, "gate", period(15, 30)); !errors.Is(err, wire.ErrNotFound) {
		a.Errorf("got %v for the same period again, want ErrNotFound", err)
	}
}

func testChangedSettings(a *archive) {
	for begins, args := range map[float64][2][]string{0: {{"-bf", "0"}, {"-coder", "cabac"}}, 100: {videotest.H265(), videotest.H265()}} {
		a.camera(videotest.Spec{Frames: 10, Args: args[0]}, begins, 10)
		a.camera(videotest.Spec{Frames: 10, First: 10, Width: 256, Height: 144, Args: args[1]}, begins+5, 10)

		numbers, _ := a.mp4(period(begins, begins+10))
		wantNumbers(a.T, fmt.Sprint("the MP4 with ", args[1]), numbers, series(0, 20, 1))
	}
}

// The last frame repeats the first, as if its file was sent again.
func testCrops(a *archive) {
	const place, withBox = `{"file":"a.mp4","index":0}`, `{"file":"a.mp4","index":0,"box":2}`
	var file bytes.Buffer
	for i, crop := range []struct{ data, meta string }{{"a", place}, {"b", place}, {"b", withBox}, {"a", place}} {
		f := wire.ConsumedFrame{ID: "gate-" + strconv.Itoa(i), Key: "gate?0?0__1__1x1", Time: at(0), Meta: []byte(crop.meta)}
		if err := AppendFrame(&file, &f, []byte(crop.data)); err != nil {
			a.Fatal(err)
		}
	}
	a.put(must(ScanFrames(bytes.NewReader(file.Bytes())))(a), file.Bytes())

	got := ""
	for f, err := range a.stored(a.Context(), must(a.find(period(0, 1)))(a).Segments, period(0, 1)) {
		got += string(must(f, err)(a).Sizes[0].Data)
	}
	if got != "abb" {
		a.Errorf("got the frames %q, want abb", got)
	}
}
