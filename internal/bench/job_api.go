package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// apiThreads is the value of workers= for a model behind an API.
const apiThreads = 50

// measureAPIJob runs client/python/bench_job_api.py, whose mock API has a long tail and refuses 2 % of the calls.
func measureAPIJob(b *bench, name string) {
	j, n := b.startJobBench(), b.scaled(5000)
	j.fill(j.store, "docs/", n, func(int) []byte { return documentOf(documentBytes, 0) })

	order := struct {
		jobOrder
		Threads int `json:"threads"`
	}{j.order("api", 1, 1), apiThreads}
	cmd := command(b.pythonProgram(), []string{filepath.Join(b.pythonDir, "bench_job_api.py")})
	cmd.Stdin, cmd.Stderr = bytes.NewReader(must(json.Marshal(order))), os.Stderr

	var result struct {
		batchResult
		Repeated int
	}
	check(json.Unmarshal(must(cmd.Output()), &result))
	if result.Documents != n || result.Repeated != 0 {
		check(fmt.Errorf("got %d results and %d repeated calls, want %d and 0", result.Documents, result.Repeated, n))
	}

	detail := fmt.Sprintf("%d documents in %.1f s; no successful call was repeated", n, result.Seconds)
	b.report(name, result.Busy, "calls", goal{lower: 45}, detail)
}
