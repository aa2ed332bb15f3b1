package recording

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

const stageSource = "detector.gate"

// putResults stores a segment of ten seconds with one frame for each meta. An empty one was not forwarded.
func putResults(t testing.TB, store *objects.Store, second float64, afterLoss bool, metas ...string) error {
	var file bytes.Buffer
	for i, meta := range metas {
		if err := AppendResult(&file, stageSource, at(second+10*float64(i)/float64(len(metas))), []byte(meta)); err != nil {
			return err
		}
	}

	s, content, err := ScanResults(&file)
	if err != nil {
		return err
	}
	s.AfterLoss = afterLoss
	return Put(t.Context(), store, stageSource, &s, bytes.NewReader(content), time.Hour, time.Time{})
}

func TestResultsTellNobodyFromNoStage(t *testing.T) {
	t.Parallel()
	a := newArchive(t, mysqltest.Start(t))
	find := func(p wire.Period) (*Results, error) {
		return FindResults(t.Context(), []Instance{a.Instance}, stageSource, p, at(1e6))
	}
	if _, err := find(period(0, 10)); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("got %v without any results, want ErrNotFound", err)
	}

	const person, nextDay = `{"boxes":[[1,2,3,4],{"label":"person"}]}`, 86400
	store := a.Instance.Store
	err := errors.Join(
		putResults(t, store, 0, false, person, `{"note":"person","boxes":7}`, `{"label":"B\u00e4r"}`, `{"boxes":[{"label":3}]}`, ""),
		putResults(t, store, 0, false, person, "", "", "", ""), // recorded again after a crash
		putResults(t, store, 10, false, "", "", "", "", ""),
		putResults(t, store, nextDay, false, "", person, "", "", ""),
		putResults(t, store, nextDay+10, true, "", "", "", "", person))
	if err != nil {
		t.Fatal(err)
	}

	found := must(find(period(0, nextDay+15)))(t)
	if gaps := found.Gaps; len(gaps) != 2 || gaps[0] != period(20, nextDay) || !gaps[1].To.Equal(at(nextDay+10)) {
		t.Errorf("got the gaps %v, want the day without a stage, and the loss", gaps)
	}
	for label, want := range map[string][]int{"": {0, 2, 4, 6, nextDay + 2}, "person": {0, nextDay + 2}, "Bär": {4}, "3": {6}, "per": nil} {
		var got []int
		err := found.Each(t.Context(), label, func(when time.Time, _ []byte) error {
			got = append(got, int(when.Sub(at(0)).Seconds()))
			return nil
		})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("label %q: got the seconds %v and %v, want %v", label, got, err, want)
		}
	}

	if m := must(found.Marks(t.Context()))(t); m.Results != 5 || len(m.All) != 2 || !slices.Equal(m.Labels["3"], []int64{at(6).UnixMilli()}) {
		t.Errorf("got the marks %+v, want five results in two places", m)
	}
	if gaps := must(find(period(11, 19)))(t).Gaps; len(gaps) != 0 {
		t.Errorf("got the gaps %v while nobody was there, want none", gaps)
	}
	if gaps := must(find(period(100, 200)))(t).Gaps; !slices.Equal(gaps, []wire.Period{period(100, 200)}) {
		t.Errorf("got the gaps %v while the stage was down, want the whole period", gaps)
	}

	// The results are older than this video, and still outlast it.
	a.put(Segment{Kind: wire.RecordedVideo, Period: period(0, 10), Frames: 1, Bytes: 8000}, make([]byte, 8000))
	if done := must(Trim(t.Context(), a.Instance, 8000))(t); done.Segments != 1 || done.Bytes != 8000 {
		t.Errorf("got %+v, want only the video deleted", done)
	}
}

// After a crash, the recorder gets its last frames again, and more. None of them has a result.
func testResultsWithEqualStarts(a *archive) {
	store := a.Instance.Store
	if err := errors.Join(putResults(a, store, 0, false, ""), putResults(a, store, 0, false, "", "", "", "", "")); err != nil {
		a.Fatal(err)
	}

	if gaps := must(FindResults(a.Context(), []Instance{a.Instance}, stageSource, period(0, 10), at(1e6)))(a).Gaps; len(gaps) > 0 {
		a.Errorf("got the gaps %v, want none", gaps)
	}
}

func TestResultsAreStoredOnceAndInOrder(t *testing.T) {
	linesAt := func(seconds ...float64) *bytes.Buffer {
		var file bytes.Buffer
		for _, second := range seconds {
			AppendResult(&file, stageSource, at(second), []byte("{}"))
		}
		return &file
	}

	_, got, err := ScanResults(linesAt(2, 1, 2))
	if want := linesAt(1, 2).Bytes(); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
}

func TestResultsAreSparedUpToAQuarter(t *testing.T) {
	segments := []storedSegment{
		{key: "r1", bytes: 20, results: true}, {key: "v1", bytes: 40}, {key: "r2", bytes: 20, results: true}, {key: "v2", bytes: 40},
	}

	var got []objects.Key
	for _, s := range resultsLast(segments, 100) {
		got = append(got, s.key)
	}
	if want := []objects.Key{"r1", "v1", "v2", "r2"}; !slices.Equal(got, want) {
		t.Errorf("got the order %v, want %v", got, want)
	}
}

// Wherever a crash cuts the file, the segment has exactly the complete lines, and their label finds them.
func FuzzScanResults(f *testing.F) {
	for _, label := range []string{"person", "a\nb", `"}`, "\u2028<b>"} {
		f.Add(label, uint(10))
		f.Add(label, uint(130))
	}

	f.Fuzz(func(t *testing.T, label string, cut uint) {
		ScanResults(strings.NewReader(linePrefix + label)) // must not panic

		label = "x" + strings.ToValidUTF8(label, "")
		var file bytes.Buffer
		for n := range 3 {
			AppendResult(&file, stageSource, at(float64(n)), must(json.Marshal(map[string]string{"label": label}))(t))
		}
		text := file.Bytes()[:cut%uint(file.Len()+1)]

		_, got, _ := ScanResults(bytes.NewReader(text))
		if want := text[:bytes.LastIndexByte(text, '\n')+1]; !bytes.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
		for line := range bytes.Lines(got) {
			if !hasLabel(line, label) {
				t.Errorf("got no label %q in %s", label, line)
			}
		}
	})
}

func TestLabelsOfALineMatchInAnyLetterCase(t *testing.T) {
	line := []byte(`{"time":"2026-01-01T00:00:00Z","meta":{"boxes":[[1,2,3,4]],"labels":["Käfer"]}}`)
	for label, want := range map[string]bool{"Käfer": true, "KÄFER": true, "käf": false, "time": false} {
		if got := hasLabel(line, label); got != want {
			t.Errorf("%s: got %v, want %v", label, got, want)
		}
	}
}

// A camera at 5 fps gives 432,000 results a day. Each has two cars, and each tenth a person too.
// The time covers the agent's reader and MariaDB, but neither HTTP nor the client.
func BenchmarkResultsSearch(b *testing.B) {
	const segmentsPerHour, perSegment = 360, 50
	const box = `{"box":[412.5,120.25,518.75,344.5],"label":%q,"score":0.973,"track":17}`
	in := Instance{ID: "archive", Store: newStore(b, mysqltest.Start(b)), Patience: time.Minute}

	metas := make([]string, perSegment)
	for i := range metas {
		boxes := fmt.Sprintf(box+","+box, "car", "car")
		if i%10 == 0 {
			boxes += fmt.Sprintf(","+box, "person")
		}
		metas[i] = `{"origin":"gate","boxes":[` + boxes + `],"boxes_size":"640x360","origin_id":"gate-1769857198000000"}`
	}

	var writers errgroup.Group
	writers.SetLimit(8)
	for n := range 24 * segmentsPerHour {
		writers.Go(func() error { return putResults(b, in.Store, float64(10*n), false, metas...) })
	}
	if err := writers.Wait(); err != nil {
		b.Fatal(err)
	}

	for _, c := range []struct {
		hours, share int
		label        string
	}{{6, 10, "person"}, {24, 10, "person"}, {24, 1, "car"}} {
		b.Run(fmt.Sprintf("%dh/%s", c.hours, c.label), func(b *testing.B) {
			searchResults(b, in, period(0, float64(c.hours*3600)), c.label, c.hours*segmentsPerHour*perSegment/c.share)
		})
	}
}

// searchResults also reports the highest of twenty samples of the live heap.
func searchResults(b *testing.B, in Instance, p wire.Period, label string, want int) {
	var stats runtime.MemStats
	var peak uint64
	for b.Loop() {
		got := 0
		found := must(FindResults(b.Context(), []Instance{in}, stageSource, p, p.To))(b)
		err := found.Each(b.Context(), label, func(time.Time, []byte) error {
			if got%(want/20) == 0 {
				runtime.GC()
				runtime.ReadMemStats(&stats)
				peak = max(peak, stats.HeapAlloc)
			}
			got++
			return nil
		})
		if err != nil || got != want {
			b.Fatalf("got %d results and %v, want %d", got, err, want)
		}
	}

	b.ReportMetric(float64(peak)/(1<<20), "live-MiB")
}
