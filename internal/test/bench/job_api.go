package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/wire"
)

// apiThreads is the value of workers= for a model behind an API.
const apiThreads = 50

// measureAPIJob runs python/bench_job_api.py, whose mock API has a long tail and refuses 2 % of the calls.
func measureAPIJob(b *bench, name string) {
	j, n := b.startJobBench(), b.scaled(5000)
	j.fill(j.store, "docs/", n, func(int) []byte { return documentOf(documentBytes, 0) })

	result := j.runAPIJob("api", n, 0)
	detail := fmt.Sprintf("%d documents in %.1f s; no successful call was repeated", n, result.Seconds)
	b.report(name, result.Busy, "calls", goal{lower: 45}, detail)
}

// measureLimitedJob gives the mock API a true limit. The first quarter of the job counts as settling.
func measureLimitedJob(b *bench, name string) {
	const allowed = 5
	j, n := b.startJobBench(), b.scaled(400)
	j.fill(j.store, "docs/", n, func(int) []byte { return documentOf(documentBytes, 0) })

	result := j.runAPIJob("limited", n, allowed)
	detail := fmt.Sprintf("%d documents in %.1f s; none has failed", n, result.Seconds)
	b.report(name+": share of that rate", 100*float64(n)/result.Seconds/allowed, "%", goal{lower: 80}, detail)
	b.report(name+": refused once settled", 100*result.Refused, "%", goal{upper: 20})
}

type apiResult struct {
	batchResult
	Repeated int
	Refused  float64
}

// runAPIJob runs a job on n documents. allowed is the API's calls a second, or 0 for random refusals.
func (j jobBench) runAPIJob(name wire.JobName, n, allowed int) (result apiResult) {
	order := struct {
		jobOrder
		Threads int `json:"threads"`
		Allowed int `json:"allowed"`
	}{j.order(name, 1, 1), apiThreads, allowed}
	cmd := command(j.pythonProgram(), []string{filepath.Join(j.scripts, "bench_job_api.py")})
	cmd.Stdin, cmd.Stderr = bytes.NewReader(must(json.Marshal(order))), os.Stderr

	check(json.Unmarshal(must(cmd.Output()), &result))
	if result.Documents != n || result.Repeated != 0 {
		check(fmt.Errorf("got %d results and %d repeated calls, want %d and 0", result.Documents, result.Repeated, n))
	}
	return result
}
