package jobs_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

func TestOutcomesAreFound(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"OfOneObject":   testOutcomesOfOneObject,
		"InStepsOfASet": testOutcomesInStepsOfASet,
		"InShortSteps":  testOutcomesInShortSteps,
		"WithCounts":    testOutcomesWithCounts,
		"OfRunningJobs": testOnlyRunningJobsAreListed,
	})
}

func describe(outcomes []jobs.Outcome) string {
	var all []string
	for _, o := range outcomes {
		state := "left"
		if o.Result != nil {
			state = "done"
		} else if o.Failure != nil {
			state = o.Failure.Message
		}
		all = append(all, fmt.Sprintf("%s %s: %s", o.Job, o.Input.Key, state))
	}
	return strings.Join(all, ", ")
}

func testOutcomesOfOneObject(fx *fixture) {
	fx.putDocs("a", "bad", "changed")
	fx.connect("corpus/upper", docs).run()
	fx.connect("corpus/again", jobwire.Hello{Folder: "results/upper/"}).run()
	fx.connect("corpus/whole", jobwire.Hello{JobSelection: wire.JobSelection{Include: []string{"a"}}}).run()
	fx.connect("corpus/whole", jobwire.Hello{JobSelection: wire.JobSelection{Include: []string{"none"}}}).run()
	fx.put("corpus/docs/changed", "other bytes")

	for key, want := range map[string]string{
		"docs/a":       "upper docs/a: done, whole docs/a: done, again results/upper/docs/a: done",
		"docs/bad":     "upper docs/bad: it is bad",
		"docs/changed": "upper docs/changed: left",
		"docs/none":    "",
	} {
		if got := describe(decode[jobs.Step](fx, http.MethodGet, "/v1/framedbs/corpus/outcomes?key="+key, "").Outcomes); got != want {
			fx.t.Errorf("%s: got %q, want %q", key, got, want)
		}
	}
}

func testOutcomesInStepsOfASet(fx *fixture) {
	for member, node := range map[wire.FrameDBID]wire.NodeName{"site-a": "n1", "site-b": "n2"} {
		fx.BucketWith(member, fx.database, wire.Bodies{Node: node, Set: "site"})
	}
	fx.put("site-a/docs/1.txt", "good")
	fx.put("site-a/docs/2.bin", "left out")
	fx.put("site-b/docs/0.txt", "bad")
	fx.connect("site/upper", jobwire.Hello{Folder: "docs/", JobSelection: wire.JobSelection{Include: []string{"*.txt"}}}).run()

	for query, want := range map[string]string{
		"":            "[upper docs/1.txt: done] of 1 [upper docs/0.txt: it is bad] of 1 ",
		"failed=true": "[] of 1 [upper docs/0.txt: it is bad] of 1 ",
		"label=car":   "[] of 1 [] of 1 ",
	} {
		var got string
		for step := (jobs.Step{}); got == "" || step.Next != ""; {
			step = decode[jobs.Step](fx, http.MethodGet, "/v1/jobs/site/upper/outcomes?after="+url.QueryEscape(step.Next)+"&"+query, "")
			got += fmt.Sprintf("[%s] of %d ", describe(step.Outcomes), step.Searched)
		}
		if got != want {
			fx.t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}

	for _, query := range []string{"after=corpus/docs/1", "label=car&failed=true", "min_score=0.5", "label=car&min_score=NaN", "label=car&min_score=0.123", "label=car&min_score=50"} {
		if status, answer := fx.request(http.MethodGet, "/v1/jobs/site/upper/outcomes?"+query, ""); status != http.StatusBadRequest && status != http.StatusUnprocessableEntity {
			fx.t.Errorf("%s: got %d %s, want a refusal", query, status, answer)
		}
	}
}

func testOutcomesInShortSteps(fx *fixture) {
	fx.putDocs("a")
	fx.connect("corpus/upper", docs).run()
	for i := range 201 {
		fx.putDocs(fmt.Sprintf("left-%03d", i))
	}

	step := decode[jobs.Step](fx, http.MethodGet, "/v1/jobs/corpus/upper/outcomes?failed=true", "")
	if step.Searched != 201 || step.Next != "corpus/docs/left-199" {
		fx.t.Errorf("got %d inputs up to %q, want a step that ends after 200 without a result", step.Searched, step.Next)
	}
}

func testOutcomesWithCounts(fx *fixture) {
	results := map[string]string{
		"docs/a": `[{"label": "Car", "score": 0.3}, {"label": "car", "score": 0.915}, {"label": "dog"}]`,
		"docs/b": `{"labels": ["car"], "scores": [0.5]}`,
	}
	fx.putDocs("a", "b", "bad")
	w := fx.connect("corpus/upper", docs)
	for range results {
		m := w.take()
		w.Answer(m.ID, results[m.Item.Key])
	}
	w.run()

	for query, want := range map[string]string{
		"count=true&failed=true":   "upper docs/bad: it is bad [{Car 0 map[50:1 91:1]} {dog 1 map[]}]",
		"label=car&min_score=0.5":  "upper docs/a: done, upper docs/b: done []",
		"label=car&min_score=0.51": "upper docs/a: done []",
		"label=dog&min_score=1":    "upper docs/a: done []",
	} {
		step := decode[jobs.Step](fx, http.MethodGet, "/v1/jobs/corpus/upper/outcomes?"+query, "")
		if got := fmt.Sprintf("%s %v", describe(step.Outcomes), step.Labels); got != want {
			fx.t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
}

func testOnlyRunningJobsAreListed(fx *fixture) {
	fx.putDocs("a")
	fx.connect("corpus/ended", docs).run()
	fx.awaitNoWorkers("corpus/ended")
	fx.connect("corpus/busy", docs).take()

	if got := decode[wire.Jobs](fx, http.MethodGet, "/v1/jobs?running=true", "").Jobs; len(got) != 1 || got[0].Name != "busy" {
		fx.t.Errorf("got %+v, want only the job busy", got)
	}
}
