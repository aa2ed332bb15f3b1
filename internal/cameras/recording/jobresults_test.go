package recording

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// jobResult is the result for ten seconds of video. It has a line for each fifth second.
type jobResult struct {
	second               float64
	version, contentType string
	node                 wire.NodeName
	hasVideo             bool
}

func (a *archive) putJobResult(r jobResult) {
	a.Helper()
	video := Segment{Kind: wire.RecordedVideo, Period: period(r.second, r.second+10), Frames: 250, Bytes: 1, Node: r.node, Connection: "c"}
	if r.hasVideo {
		a.put(video, []byte{0})
	}

	var lines bytes.Buffer
	for _, second := range []float64{r.second, r.second + 5} {
		AppendResult(&lines, stageSource, at(second), []byte(`{"label":"job"}`))
	}
	opts := objects.PutOptions{ContentType: r.contentType, User: map[string]string{MetaJobVersion: r.version}}
	DescribeJobResult(opts.User, metadataOf(&video))
	must(a.Instance.Store.Put(a.Context(), objects.Key("results/detector/"+recorded.KeyAt("gate", video.From)+".ts"), &lines, opts))(a)
}

func (a *archive) secondsOfResults(label string) (seconds []int, gaps []wire.Period) {
	a.Helper()
	found := must(FindResults(a.Context(), []Instance{a.Instance}, stageSource, period(-1, 80), at(1e6)))(a)
	err := found.Each(a.Context(), label, func(when time.Time, _ []byte) error {
		seconds = append(seconds, int(when.Sub(at(0)).Round(time.Second).Seconds()))
		return nil
	})
	if err != nil {
		a.Fatal(err)
	}
	return seconds, found.Gaps
}

func TestJobResultsTakeThePlaceOfLiveOnes(t *testing.T) {
	t.Parallel()
	a := newArchive(t, mysqltest.Start(t))
	store, all := a.Instance.Store, []Instance{a.Instance}

	// The stage's times are a millisecond early, and it was down from 20 to 40.
	const live = `{"label":"live"}`
	for _, second := range []float64{0, 10, 40} {
		if err := putResults(t, store, second-0.001, second == 40, live, live); err != nil {
			t.Fatal(err)
		}
	}
	must(store.Put(t.Context(), "results/detector.json", strings.NewReader(`{"version":"2"}`), objects.PutOptions{}))(t)
	for _, r := range []jobResult{
		{second: 0, version: "2", contentType: ContentSkipped},
		{second: 10, version: "2", hasVideo: true},
		{second: 20, version: "1"}, // it has outlived its video
		{second: 30, version: "2", node: "n1"},
		{second: 50, version: "2", node: "n1"},
		{second: 55, version: "2", node: "n2"},
		{second: 70, version: "1", hasVideo: true},
	} {
		a.putJobResult(r)
	}

	for label, want := range map[string][]int{"live": {0, 5, 40, 45}, "job": {10, 15, 20, 25, 30, 35, 50, 55, 60}} {
		got, gaps := a.secondsOfResults(label)
		if !slices.Equal(got, want) || !slices.Equal(gaps, []wire.Period{period(65, 80)}) {
			t.Errorf("%s: got the seconds %v and the gaps %v, want %v and only the outdated result's", label, got, gaps, want)
		}
	}

	a.JobResults = NoJobResults
	if got, gaps := a.secondsOfResults(""); !slices.Equal(got, []int{0, 5, 10, 15, 40, 45}) || len(gaps) != 2 {
		t.Errorf("the stage alone: got the seconds %v and the gaps %v, want its own", got, gaps)
	}

	h := FindHoldings(t.Context(), all, func(camera string) bool { return camera == "gate" })
	if !slices.Equal(h.Results, []wire.SourceID{stageSource}) || len(h.Instances) != 1 {
		t.Errorf("got the holdings %+v, want the job's results in the archive", h)
	}

	// Deleting the video leaves the results, and deleting those takes all of them.
	for _, step := range []struct {
		source   wire.SourceID
		segments int
	}{{"gate", 2}, {stageSource, 10}} {
		d := must(PlanDeletion(t.Context(), all, step.source, wire.Period{}))(t)
		if err := d.Run(t.Context()); err != nil || d.Segments != step.segments {
			t.Errorf("%s: %d segments were deleted (%v), want %d", step.source, d.Segments, err, step.segments)
		}
	}
	if _, err := FindResults(t.Context(), all, stageSource, period(0, 80), at(1e6)); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("got %v after the deletion, want ErrNotFound", err)
	}

	// The result is older than the video, and is trimmed after it.
	a.putJobResult(jobResult{second: 0, version: "2"})
	a.put(Segment{Kind: wire.RecordedVideo, Period: period(0, 10), Frames: 1, Bytes: 8000}, make([]byte, 8000))
	for _, limit := range []int64{8000, 100} {
		if done := must(Trim(t.Context(), a.Instance, limit))(t); done.Segments != 1 || (done.Bytes == 8000) != (limit == 8000) {
			t.Errorf("limit %d: got %+v, want first the video deleted, and then the result", limit, done)
		}
	}
}
