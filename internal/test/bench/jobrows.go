package main

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"

	"github.com/framedb/framedb/client/objects"
)

// rowJobResult is the output of python/bench_job_rows.py.
type rowJobResult struct {
	Seconds float64 // of the processor
	Peak    float64 // bytes
	Busy    float64 // the average number of calls in progress
}

// runRowJob processes one JSONL file. It adds the processor time of the agent and the database to that of the worker.
func (j jobBench) runRowJob(name string, rows, workers int, secondsOfCall string) rowJobResult {
	var file bytes.Buffer
	for n := range rows {
		fmt.Fprintf(&file, `{"id": %d, "prompt": "Say in one sentence what the number %[1]d is known for."}`+"\n", n)
	}
	must(j.store.Put(j.ctx, objects.Key(name+"/prompts.jsonl"), &file, objects.PutOptions{}))

	pids := slices.Concat([]int{j.agent.Pid}, j.agent.serverPIDs("mariadbd"), j.agent.serverPIDs("mysqld"))
	before := cpuTime(pids...)

	result := runScript[rowJobResult](j.bench, "bench_job_rows.py", "unix://"+j.agent.socket, jobBucket+"/"+name, name, strconv.Itoa(workers), secondsOfCall)
	result.Seconds += (cpuTime(pids...) - before).Seconds()
	return result
}

// measureRowJob shows that the cost of a file grows with its rows and no faster, and that workers share one file.
func measureRowJob(b *bench, name string) {
	j, rows := b.startJobBench(), max(b.scaled(100_000), 1000)
	short, long := j.runRowJob("short", rows, 1, "0"), j.runRowJob("long", 10*rows, 1, "0")

	b.report(name+", processor time with an empty function", 1e6*short.Seconds/float64(rows), "µs a row", goal{upper: 100}, fmt.Sprintf("%d rows", rows))
	b.report(name+", processor time for ten times as many", long.Seconds/short.Seconds, "times", goal{upper: 11}, fmt.Sprintf("%.1f s", long.Seconds))
	b.report(name+", growth of the memory", (long.Peak-short.Peak)/float64(9*rows), "bytes a row", goal{upper: 100}, "")

	shared := j.runRowJob("shared", max(b.scaled(2500), 100), 50, "0.2")
	b.report(name+", calls in progress with workers=50", shared.Busy, "calls", goal{lower: 45}, "0.2 s each")
}
