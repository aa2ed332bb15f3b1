package jobs

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// outage lets the function fail for a moment, soon.
func (r *round) outage() {
	r.function.planOutage(1+r.random.IntN(10), time.Duration(1+r.random.IntN(2000))*time.Millisecond)
}

// takeVersionBack demands that a version stores nothing once the retry has returned.
func (r *round) takeVersionBack() {
	good := r.version.Load()
	r.newVersion()
	bad := fmt.Sprint(r.version.Load())

	r.switches.Add(1)
	r.request(http.MethodPost, "/v1/jobs/site/"+r.name+"/retry", fmt.Appendf(nil, `{"version": "%d"}`, good))
	before := r.resultsOfVersion(bad)
	r.version.Store(good)
	r.switches.Add(1)

	r.change(25)
	for at, stored := range r.resultsOfVersion(bad) {
		if !stored.Equal(before[at]) {
			r.t.Errorf("%v: got a result of the version %s after that was taken back", at, bad)
		}
	}
}

// resultsOfVersion returns when each was stored.
func (r *round) resultsOfVersion(version string) map[place]time.Time {
	found := map[place]time.Time{}
	for _, member := range r.members {
		var page objects.Page
		_, text := r.request(http.MethodGet, "/v1/framedbs/"+member+"/objects?prefix="+jobwire.ResultsFolder(wire.JobName(r.name)), nil)
		agenttest.Must(r.t, json.Unmarshal(text, &page))

		for _, result := range page.Objects {
			if result.User["job-version"] == version {
				found[place{member, string(result.Key)}] = result.Modified
			}
		}
	}
	return found
}

// runWithoutDeaths processes all objects in one run of a new version. The function has an outage in
// the middle, and one worker breaks for good.
func (r *round) runWithoutDeaths() {
	const workers = 3
	r.function = newFunction()
	r.version.Store(r.nextVersion())

	longest := 2 * time.Second
	if testkit.SoakLength(r.t) > 0 {
		longest = time.Minute
		if r.random.IntN(8) == 0 {
			r.breakLoneWorker()
		}
	}
	r.function.planOutage(len(r.contents)/3, longest>>r.random.IntN(6))

	// A worker that has never succeeded does not pause, so these say that they have.
	var programs sync.WaitGroup
	ends := make([]*jobwire.Message, workers)
	for i := range ends {
		p := r.newProgram(r.random, 1<<30)
		p.survives, p.hello.Proven = true, true
		if i == workers-1 {
			p.breaksAfter = 1 + r.random.IntN(10)
		}
		programs.Go(func() { ends[i] = p.run(r.t.Context()) })
	}
	programs.Wait()

	if end := ends[0]; end == nil || end.Error != nil || end.Message != "" {
		r.t.Fatalf("got %+v for a healthy worker, want the end of the job", end)
	}
	r.checkNoGoodObjectHasFailed()

	cost := r.function.total()
	r.t.Logf("without deaths: %+v", cost)
	if cost.repeated > 0 || cost.refused > 100*workers {
		r.t.Errorf("got %+v, want no repeated call, and at most 100 refused ones for each worker", cost)
	}
}

// breakLoneWorker takes schedule.Patience.
func (r *round) breakLoneWorker() {
	p := r.newProgram(r.random, 1<<30)
	p.survives, p.breaksAfter = true, 10

	if end := p.run(r.t.Context()); end == nil || end.Message == "" || len(end.Failures) != 1 {
		r.t.Errorf("got %+v for a broken worker, want a stop after %v with the cause", end, schedule.Patience)
	}
	r.checkFailures()
}

func (r *round) checkNoGoodObjectHasFailed() {
	job := r.checkFailures()
	good := maps.Clone(r.contents)
	maps.DeleteFunc(good, func(_ place, content []byte) bool { return !isFine(content) })

	if job.Done != int64(len(good)) || job.Left != 0 {
		r.t.Errorf("got %+v, want all %d good objects done", job.JobProgress, len(good))
	}
}

// checkFailures demands that only bad objects have failed.
func (r *round) checkFailures() wire.Job {
	job, err := r.tryStatus()
	agenttest.Must(r.t, err)

	for _, failure := range job.Failures {
		if isFine(r.contents[place{string(failure.Bucket), failure.Key}]) {
			r.t.Errorf("got the failure %+v for a good object", failure)
		}
	}
	return job
}
