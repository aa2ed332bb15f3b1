package jobs_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

func TestJobOnRecordings(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"SharesRelativePeriodsInStretches": testSharedPeriods,
		"SelectsCamerasAndSettledSegments": testSegmentSelection,
		"HasAFormatThatOlderAgentsRefuse":  testFormatOfFrames,
		"HidesOtherCamerasFromNarrowToken": testKeptResultsOfOthers,
		"PrunesNoResultThatOutlivesVideo":  testPruneOfRecordings,
	})
}

// putSegments stores segments of ten seconds, and returns their keys.
func (fx *fixture) putSegments(camera string, start time.Time, count int) (keys []string) {
	for i := range count {
		from := start.Add(time.Duration(i) * 10 * time.Second).UTC()
		key := fmt.Sprintf("recordings/%s/%s.frames", camera, from.Format("2006-01-02/15/04-05.000"))
		fx.put("corpus/"+key, "frames", "X-Framedb-Meta-Frames", "1",
			"X-Framedb-Meta-Start", from.Format(time.RFC3339), "X-Framedb-Meta-End", from.Add(10*time.Second).Format(time.RFC3339))
		keys = append(keys, key)
	}
	return keys
}

func onRecordings(selection wire.JobSelection) jobwire.Hello {
	return jobwire.Hello{Folder: "recordings/", Frames: &jobwire.Frames{FPS: 1}, JobSelection: selection}
}

func testSharedPeriods(fx *fixture) {
	start := time.Now().Add(-time.Hour).Truncate(time.Second)
	keys := fx.putSegments("gate", start, 42)
	period := func(shift time.Duration) jobwire.Hello {
		return onRecordings(wire.JobSelection{From: start.Add(shift), To: start.Add(400*time.Second + shift)})
	}

	// The first worker holds its stretch, and runs none of it, so nothing is recalled.
	first := fx.connect("corpus/people", period(0))
	var held []*jobwire.Message
	for i := range 30 {
		if held = append(held, first.await(jobwire.OpItem)); held[i].Item.Key != keys[i] {
			fx.t.Fatalf("item %d is %s, want %s", i, held[i].Item.Key, keys[i])
		}
	}

	second := fx.connect("corpus/people", period(10*time.Second))
	next := second.take()
	if next.Item.Key != keys[30] {
		fx.t.Fatalf("the second worker got %s, want %s, which follows the first one's", next.Item.Key, keys[30])
	}
	second.Answer(next.ID, "")

	for _, m := range held {
		first.Answer(m.ID, "")
	}
	first.Send(jobwire.Message{Op: jobwire.OpBye})
	first.await(jobwire.OpEnd)

	if last, got := second.run(); last.Op != jobwire.OpEnd || !slices.Equal(slices.Sorted(slices.Values(got)), keys[31:41]) {
		fx.t.Errorf("the second worker ended with %s (%v) after %v, want the rest of its own period", last.Op, last.Error, got)
	}
}

func testSegmentSelection(fx *fixture) {
	now := time.Now().Truncate(time.Second)
	old := slices.Concat(fx.putSegments("gate-1", now.Add(-time.Hour), 1), fx.putSegments("gate-2", now.Add(-time.Hour), 1))
	young := fx.putSegments("gate-2", now.Add(time.Hour), 1)
	fx.putSegments("gate", now.Add(-time.Hour), 1)
	fx.putSegments("yard", now.Add(-time.Hour), 1)
	fx.put("corpus/recordings/gate-1/notes.txt", "no segment")

	fx.connect("corpus/people", onRecordings(wire.JobSelection{Cameras: "gate-*", Fill: true})).finish(2, 0, old...)
	fx.connect("corpus/people", onRecordings(wire.JobSelection{Cameras: "gate-*"})).finish(3, 0, young...)

	fx.connect("corpus/people", onRecordings(wire.JobSelection{Cameras: "["})).refused("cameras", "not a pattern")
	fx.connect("corpus/people", jobwire.Hello{Folder: "recordings/"}).refused("name", "has fps=1")
	fx.connect("corpus/plain", jobwire.Hello{Folder: "recordings/", KeepMS: 1}).refused("folder", "for a job on recordings")
}

// An agent of data format 6 takes only framedb-job-1. It would prune the results that have outlived their video.
func testFormatOfFrames(fx *fixture) {
	keys := fx.putSegments("gate", time.Now().Add(-time.Hour).Truncate(time.Second), 1)
	fx.connect("corpus/people", onRecordings(wire.JobSelection{})).finish(1, 0, keys...)

	var definition struct{ Format string }
	must(fx.t, json.Unmarshal(fx.call(http.MethodGet, objectPath("corpus/results/people.json"), ""), &definition))
	if definition.Format != "framedb-job-2" {
		fx.t.Errorf("got the format %q, want framedb-job-2", definition.Format)
	}
}

func testKeptResultsOfOthers(fx *fixture) {
	start := time.Now().Add(-time.Hour).Truncate(time.Second)
	gate, vault := fx.putSegments("gate", start, 2), fx.putSegments("vault", start, 2)
	fx.connect("corpus/people", onRecordings(wire.JobSelection{})).finish(4, 0, slices.Concat(gate, vault)...)
	fx.remove("corpus/" + gate[0])
	fx.remove("corpus/" + vault[0])

	var got []string
	people, scope := jobs.ID{Bucket: "corpus", Name: "people"}, jobs.Scope{Narrow: true, Sources: []string{"gate"}}
	err := fx.secondService(func(string) {}).Results(fx.t.Context(), people, scope, jobs.ResultsQuery{}, func(m *jobwire.Message) error {
		if m.Op == jobwire.OpItem {
			got = append(got, m.Item.Key)
		}
		return nil
	})

	if want := []string{"results/people/" + gate[0], "results/people/" + gate[1]}; err != nil || !slices.Equal(got, want) {
		fx.t.Errorf("got %v (%v), want %v", got, err, want)
	}
}

func testPruneOfRecordings(fx *fixture) {
	keys := fx.putSegments("gate", time.Now().Add(-time.Hour).Truncate(time.Second), 1)
	fx.connect("corpus/people", onRecordings(wire.JobSelection{})).finish(1, 0, keys...)
	fx.remove("corpus/" + keys[0])

	fx.call(http.MethodPost, "/v1/jobs/corpus/people/prune?force=true", "")
	if !fx.exists("corpus/results/people/" + keys[0]) {
		fx.t.Error("prune has deleted a result that cannot be computed again")
	}
}
