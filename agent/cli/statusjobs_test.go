package cli

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func newFakeAPIWithBucket(t *testing.T) *clitest.API {
	bucket := clitest.Stored("corpus", wire.PhaseReady)
	bucket.Bodies = &wire.Bodies{Node: "node1"}
	st := clitest.Status()
	st.Storage = append(st.Storage, bucket)

	f := newFakeAPI(t)
	f.Answer("GET /v1/status", st)
	f.Answer("GET /v1/findings", []wire.Finding{})
	return f
}

func TestStatusShowsJobsAndThoseWithFailuresFirst(t *testing.T) {
	t.Parallel()
	var all wire.Jobs
	for i := range command.StatusRows + 5 {
		all.Jobs = append(all.Jobs, wire.Job{Bucket: "corpus", Name: wire.JobName(fmt.Sprint("job", i)), JobProgress: wire.JobProgress{Done: 7}})
	}
	all.Jobs[command.StatusRows+4].Failed = 2

	f := newFakeAPIWithBucket(t)
	f.Answer("GET /v1/jobs", all)

	got := clitest.Fixture{API: f, JobsWait: testkit.PollTimeout}.Run(t, "status").Stdout
	want := regexp.MustCompile(`STATE\ncorpus +job24 .* finished with failures\ncorpus +job0 .* finished\n(?s:.*)and 5 more; see framedb job list`)
	if !want.MatchString(got) {
		t.Errorf("got\n%s\nwant a match for %s", got, want)
	}
}

func TestStatusCountsTheRowsOfAJob(t *testing.T) {
	t.Parallel()
	job := wire.Job{Bucket: "corpus", Name: "ask", Workers: 1}
	job.Parts = wire.JobParts{Unit: "rows", Done: 120, Left: 378, Failed: 2, Estimated: true, LeftMS: 30_000}

	f := newFakeAPIWithBucket(t)
	f.Answer("GET /v1/jobs", wire.Jobs{Jobs: []wire.Job{job}})

	got := clitest.Fixture{API: f, JobsWait: testkit.PollTimeout}.Run(t, "status").Stdout
	if want := "running; 120 of about 500 rows, 2 failed, 30s left"; !strings.Contains(got, want) {
		t.Errorf("got\n%s\nwant %q", got, want)
	}
}

func TestStatusCountsNoJobsForAMonitor(t *testing.T) {
	t.Parallel()
	f := newFakeAPIWithBucket(t)
	clitest.Fixture{API: f}.Run(t, "status", "--check")
	clitest.Fixture{API: f}.Run(t, "status", "-o", "json")

	if calls := f.CallsWith("GET /v1/jobs"); len(calls) > 0 {
		t.Errorf("got the calls %q, want none", calls)
	}
}

func TestStatusDoesNotWaitForJobs(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := newFakeAPIWithBucket(t)
	f.On("GET /v1/jobs", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })

	got := clitest.Fixture{API: f}.Run(t, "status").Stdout
	if !strings.Contains(got, "the jobs take longer to count") || !strings.Contains(got, "nothing is degraded") {
		t.Errorf("got\n%s\nwant the whole screen, with a line on the jobs", got)
	}
}

func TestStatusKeepsJobsThatNeedAttention(t *testing.T) {
	t.Parallel()
	for want, job := range map[string]wire.Job{
		"stopped: no model":   {Stopped: "no model"},
		"paused: disk full":   {JobProgress: wire.JobProgress{Paused: "disk full"}},
		"unreachable: site-b": {Unreachable: []wire.FrameDBID{"site-b"}},
	} {
		finished := make([]wire.Job, command.StatusRows)
		f := newFakeAPIWithBucket(t)
		f.Answer("GET /v1/jobs", wire.Jobs{Jobs: append(finished, job)})

		got := clitest.Fixture{API: f, JobsWait: testkit.PollTimeout}.Run(t, "status").Stdout
		if !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant a job with %q", got, want)
		}
	}
}

func TestStatusNamesBucketsWhoseJobsAreMissing(t *testing.T) {
	t.Parallel()
	f := newFakeAPIWithBucket(t)
	f.Answer("GET /v1/jobs", wire.Jobs{Unreachable: []wire.FrameDBID{"corpus"}})

	got := clitest.Fixture{API: f, JobsWait: testkit.PollTimeout}.Run(t, "status").Stdout
	if want := "the jobs of corpus cannot be counted; see framedb job list corpus"; !strings.Contains(got, want) {
		t.Errorf("got\n%s\nwant %q", got, want)
	}
}

func TestStatusShowsJobsOfADegradedBucketThatAnswers(t *testing.T) {
	t.Parallel()
	bucket := clitest.Stored("corpus", wire.PhaseDegraded)
	bucket.Bodies = &wire.Bodies{Node: "node1"}
	bucket.Status.Ready.TiDB = 1
	st := clitest.Status()
	st.Storage = append(st.Storage, bucket)

	f := newFakeAPIWithBucket(t)
	f.Answer("GET /v1/status", st)
	f.Answer("GET /v1/jobs", wire.Jobs{Jobs: []wire.Job{{Bucket: "corpus", Name: "words"}}})

	got := clitest.Fixture{API: f, JobsWait: testkit.PollTimeout}.Run(t, "status").Stdout
	if !strings.Contains(got, "words") {
		t.Errorf("got\n%s\nwant the job words", got)
	}
}
