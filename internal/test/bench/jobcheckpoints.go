package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

const checkpointScript = "bench_job_checkpoints.py"

// checkpointResult is the output of checkpointScript.
type checkpointResult struct {
	Seconds  float64 // of the processor, without the start of Python
	Restored int
	Bytes    float64 // by which the peak of the memory has grown
}

// checkpointInputs is a directory with this many small files, or with one table of this many rows.
type checkpointInputs struct {
	kind, directory string
	count           int
}

func (b *bench) newCheckpointRows(count int) checkpointInputs {
	in := checkpointInputs{kind: "rows", directory: b.tempDir(), count: count}

	var table bytes.Buffer
	for n := range count {
		fmt.Fprintf(&table, `{"id": %d, "prompt": "Say in one sentence what the number %[1]d is known for."}`+"\n", n)
	}
	check(os.WriteFile(filepath.Join(in.directory, "prompts.jsonl"), table.Bytes(), 0o600))
	return in
}

func (b *bench) newCheckpointFiles(count int) checkpointInputs {
	in := checkpointInputs{kind: "files", directory: b.tempDir(), count: count}
	for n := range count {
		check(os.WriteFile(filepath.Join(in.directory, fmt.Sprintf("%07d.txt", n)), documentOf(tinyBytes, n), 0o600))
	}
	return in
}

// runWithCheckpoints runs an empty function on a new agent, and returns the CPU seconds of the worker, the agent and
// its database. An empty checkpointDir leaves the option out. It fails unless so many answers are restored.
func (b *bench) runWithCheckpoints(in checkpointInputs, checkpointDir string, restored int) (seconds float64) {
	check(b.try(func(b *bench) {
		j := b.startJobBench()
		pids := slices.Concat([]int{j.agent.Pid}, j.agent.serverPIDs("mariadbd"), j.agent.serverPIDs("mysqld"))
		before := cpuTime(pids...)

		j.link("inputs/", in.directory)
		result := runScript[checkpointResult](b, checkpointScript, in.kind, checkpointDir, "unix://"+j.agent.socket, jobBucket+"/inputs/")
		if result.Restored != restored {
			check(fmt.Errorf("the job has restored %d %s, want %d", result.Restored, in.kind, restored))
		}
		seconds = result.Seconds + (cpuTime(pids...) - before).Seconds()
	}))
	return seconds
}

func measureCheckpointedImages(b *bench, name string) {
	p := b.startPictureBench()

	var with, without pictureCosts
	for range min(b.rounds, 3) {
		without = append(without, p.measure(func() pictureOrder { return p.newJob(0) }))
		with = append(with, p.measure(func() pictureOrder {
			order := p.newJob(0)
			order.CheckpointDir = b.tempDir()
			return order
		}))
	}
	p.reportCost(name+", CPU time against a job without them", with, without, goal{upper: 1.2})
}

func measureCheckpointedRows(b *bench, name string) {
	few := b.newCheckpointRows(b.scaled(50_000))

	var with, without []float64
	for range min(b.rounds, 3) {
		without = append(without, b.runWithCheckpoints(few, "", 0))
		with = append(with, b.runWithCheckpoints(few, b.tempDir(), 0))
	}

	detail := fmt.Sprintf("%d rows and an empty function: %.2f s against %.2f s", few.count, median(with), median(without))
	b.report(name+", CPU time against a job without them", median(with)/median(without), "times", goal{upper: 1.33}, detail)
	b.reportCheckpointGrowth(name, few, b.newCheckpointRows(10*few.count))
}

func measureCheckpointedFiles(b *bench, name string) {
	count := b.scaled(5000)
	b.reportCheckpointGrowth(name, b.newCheckpointFiles(count), b.newCheckpointFiles(10*count))
}

func (b *bench) reportCheckpointGrowth(name string, few, many checkpointInputs) {
	ofFew, ofMany := b.tempDir(), b.tempDir()
	report := func(what string, short, long float64) {
		detail := fmt.Sprintf("%d %s: %.2f s against %.2f s", many.count, many.kind, long, short)
		b.report(name+what, long/short, "times", goal{upper: 12}, detail)
	}

	report(", CPU time for ten times as many", b.runWithCheckpoints(few, ofFew, 0), b.runWithCheckpoints(many, ofMany, 0))
	report(", the same to restore them", b.runWithCheckpoints(few, ofFew, few.count), b.runWithCheckpoints(many, ofMany, many.count))
}

// measureCheckpointMemory takes the rows of absent tables, because the rows of other tables need no index.
func measureCheckpointMemory(b *bench, name string) {
	count := b.scaled(1_000_000)

	for _, kind := range []string{"files", "rows"} {
		result := runScript[checkpointResult](b, checkpointScript, "index-"+kind, b.tempDir(), strconv.Itoa(count))
		detail := fmt.Sprintf("%d checkpoints, read in %.1f s", count, result.Seconds)
		b.report(name+" of the index of "+kind, result.Bytes/float64(count), "bytes each", goal{upper: 100}, detail)
	}
}
