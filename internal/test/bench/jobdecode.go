package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// modelSeconds is how long the model sleeps for a batch of 32. No GPU runs.
const modelSeconds = 0.1

// decodeOrder is the input of python/bench_job_decode.py.
type decodeOrder struct {
	Way          string  `json:"way"` // make, DataLoader, Daft, job or unprepared
	Files        string  `json:"files"`
	Inputs       int     `json:"inputs"` // that make writes
	ModelSeconds float64 `json:"model_seconds"`

	Video bool `json:"video"`
	// Draft lets JPEGs decode at a fraction of their size.
	Draft bool `json:"draft"`
	// Simulated replaces the decoder with a sleep of DecodeSeconds, so that eight threads need no cores.
	Simulated     bool    `json:"simulated"`
	DecodeSeconds float64 `json:"decode_seconds"`

	Address string `json:"address"`
	Folder  string `json:"folder"`
	Name    string `json:"name"`
}

// decodeResult is its output.
type decodeResult struct {
	Inputs       int
	Elapsed, CPU float64 // seconds
	Busy         float64 // the model's share of Elapsed
	Peak         float64 // MiB
}

// decodeBench gives each job a new link, so that it pays for a first scan.
type decodeBench struct {
	jobBench
	links int
}

func (d *decodeBench) runProgram(order decodeOrder) (result decodeResult) {
	python := d.pythonProgram()
	if order.Way == "DataLoader" {
		python = d.torchProgram()
	}

	cmd := command(python, []string{filepath.Join(d.scripts, "bench_job_decode.py")}, "PYTHONDONTWRITEBYTECODE=")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(must(json.Marshal(order))), os.Stderr
	check(json.Unmarshal(must(cmd.Output()), &result))
	check(d.ctx.Err())
	return result
}

// run adds the CPU time of the agent and the database to that of a job.
func (d *decodeBench) run(order decodeOrder, way string) decodeResult {
	order.Way = way
	if way != "job" && way != "unprepared" {
		return d.runProgram(order)
	}

	pids := slices.Concat([]int{d.agent.Pid}, d.agent.serverPIDs("mariadbd"), d.agent.serverPIDs("mysqld"))
	before := cpuTime(pids...)

	d.links++
	order.Name = fmt.Sprint("decode-", d.links)
	order.Address, order.Folder = "unix://"+d.agent.socket, jobBucket+"/"+order.Name+"/"
	d.link(order.Name+"/", order.Files)

	result := d.runProgram(order)
	result.CPU += (cpuTime(pids...) - before).Seconds()
	return result
}

// compareWays reports a job's elapsed time against the faster peer's. It returns the median CPU times of the job and
// of the cheaper peer. There are at most three rounds.
func (d *decodeBench) compareWays(name string, order decodeOrder, g goal, further ...string) (ours, theirs float64) {
	ways := append([]string{"job", "DataLoader", "Daft"}, further...)
	elapsed, cpu, inputs := map[string][]float64{}, map[string][]float64{}, order.Inputs

	for range min(d.rounds, 3) {
		for _, way := range ways {
			result := d.run(order, way)
			if inputs != 0 && result.Inputs != inputs {
				check(fmt.Errorf("the way %s has %d results, want %d", way, result.Inputs, inputs))
			}

			inputs = result.Inputs
			elapsed[way], cpu[way] = append(elapsed[way], result.Elapsed), append(cpu[way], result.CPU)
		}
	}

	detail := fmt.Sprintf("%d inputs, no GPU", inputs)
	for _, way := range ways {
		detail += fmt.Sprintf("; %s %.1f s (CPU %.1f s)", way, median(elapsed[way]), median(cpu[way]))
	}
	fastest := min(median(elapsed["DataLoader"]), median(elapsed["Daft"]))
	d.report(name, median(elapsed["job"])/fastest, "times", g, detail)

	return median(cpu["job"]), min(median(cpu["DataLoader"]), median(cpu["Daft"]))
}

func measurePreparedPhotos(b *bench, name string) {
	d := &decodeBench{jobBench: b.startJobBench()}
	order := decodeOrder{Files: b.tempDir(), Inputs: b.scaled(256), ModelSeconds: modelSeconds}
	d.run(order, "make")

	_, peerInFull := d.compareWays(name+", time against the faster peer", order, goal{upper: 1.05}, "unprepared")

	order.Draft = true
	atLeast, _ := d.compareWays(name+", the same with at_least and draft decodes", order, goal{})
	b.report(name+", CPU time with at_least against full decodes", atLeast/peerInFull, "times", goal{upper: 0.5})
}

func measurePreparedVideo(b *bench, name string) {
	d := &decodeBench{jobBench: b.startJobBench()}
	order := decodeOrder{Files: b.tempDir(), Video: true, ModelSeconds: modelSeconds}

	clip, path := videotest.File(videoBench{bench: b}, scene(1920, 1080, "8M")), filepath.Join(order.Files, "video.mp4")
	check(video.Run(b.ctx, "", nil, nil, "-stream_loop", strconv.Itoa(b.scaled(14)), "-i", clip, "-c", "copy", path))
	check(os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour))) // a scan waits for a new file

	d.compareWays(name+", time against the faster peer", order, goal{upper: 1.05}, "unprepared")
}

// measureSimulatedCores replaces each decode by a sleep, so that eight threads act like eight cores.
func measureSimulatedCores(b *bench, name string) {
	d := &decodeBench{jobBench: b.startJobBench()}
	simulate := func(way string, inputs int, model, decode float64) decodeResult {
		order := decodeOrder{Files: b.tempDir(), Inputs: b.scaled(inputs), Simulated: true, ModelSeconds: model, DecodeSeconds: decode}
		d.run(order, "make")
		return d.run(order, way)
	}

	with, without := simulate("job", 3200, modelSeconds, 0.02), simulate("unprepared", 160, modelSeconds, 0.02)
	b.report(name+", the model is busy", 100*with.Busy, "%", goal{lower: 90}, fmt.Sprintf("no GPU; without prepare: %.0f %%", 100*without.Busy))

	few, many := simulate("job", 2000, 0, 0), simulate("job", 20_000, 0, 0)
	detail := fmt.Sprintf("%.0f MiB against %.0f MiB", many.Peak, few.Peak)
	b.report(name+", growth of the memory for ten times the inputs", many.Peak/few.Peak, "times", goal{upper: 1.1}, detail)
}
