package recording

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// putPartial stores the partial result for ten seconds of video, with a line for each second outside its gaps.
func (a *archive) putPartial(second float64, gaps ...[2]float64) {
	a.Helper()
	video := Segment{Kind: wire.RecordedVideo, Period: period(second, second+10), Frames: 250, Bytes: 1, Node: "n1", Connection: "c"}

	var lines bytes.Buffer
	for n := range 10 {
		offset := float64(n)
		if !slices.ContainsFunc(gaps, func(gap [2]float64) bool { return gap[0] <= offset && offset < gap[1] }) {
			AppendResult(&lines, stageSource, at(second+offset), []byte(`{"label":"job"}`))
		}
	}

	opts := objects.PutOptions{User: map[string]string{MetaJobVersion: "1"}}
	DescribeJobResult(opts.User, metadataOf(&video))
	DescribeGaps(opts.User, gaps)
	must(a.Instance.Store.Put(a.Context(), objects.Key("results/detector.partial/"+recorded.KeyAt("gate", video.From)+".ts"), &lines, opts))(a)
}

func TestPartialResultsReplaceOnlyTheSecondsThatTheyCover(t *testing.T) {
	t.Parallel()
	a := newArchive(t, mysqltest.Start(t))
	store, all := a.Instance.Store, []Instance{a.Instance}

	const live = `{"label":"live"}`
	if err := putResults(t, store, 0, false, live, live); err != nil { // for the seconds 0 and 5
		t.Fatal(err)
	}
	must(store.Put(t.Context(), "results/detector.json", strings.NewReader(`{"version":"1"}`), objects.PutOptions{}))(t)
	a.putPartial(0, [2]float64{4, 6})
	a.putPartial(10, [2]float64{2, 3}, [2]float64{8, 10})
	a.putJobResult(jobResult{second: 20, version: "1", node: "n1"})

	for label, want := range map[string][]int{"live": {5}, "job": {0, 1, 2, 3, 6, 7, 8, 9, 10, 11, 13, 14, 15, 16, 17, 20, 25}} {
		got, gaps := a.secondsOfResults(label)
		for i, gap := range gaps {
			gaps[i] = wire.Period{From: gap.From.Round(time.Second), To: gap.To.Round(time.Second)}
		}

		wantGaps := []wire.Period{period(12, 13), period(18, 20), period(30, 80)}
		if !slices.Equal(got, want) || !slices.Equal(gaps, wantGaps) {
			t.Errorf("%s: got the seconds %v and the gaps %v, want %v and %v", label, got, gaps, want, wantGaps)
		}
	}

	deletion := must(PlanDeletion(t.Context(), all, stageSource, period(11, 12)))(t)
	if deletion.Segments != 1 || deletion.Period != period(10, 20) {
		t.Errorf("a deletion has %d segments in %v, want the whole partial result", deletion.Segments, deletion.Period)
	}
}
