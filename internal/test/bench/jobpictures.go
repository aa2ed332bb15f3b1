package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

const (
	manyPictures = 20_000
	pictureBatch = 64
)

// pictureOrder is the input of python/bench_job_pictures.py.
type pictureOrder struct {
	Way      string `json:"way"` // make, loop, daft or job
	Files    string `json:"files"`
	Pictures int    `json:"pictures"`
	Batch    int    `json:"batch"`

	Address string `json:"address"`
	Folder  string `json:"folder"`
	Name    string `json:"name"`
	Version string `json:"version"`
	// CheckpointDir is empty for a job without that option.
	CheckpointDir string `json:"checkpoint_dir,omitempty"`

	// Calls is a file that gets a byte for each finished call. The call KillAt kills Victims, and then its own process.
	Calls   string `json:"calls"`
	KillAt  int    `json:"kill_at"`
	Victims []int  `json:"victims"`
}

// pictureCost is what one way from the folder to the table has taken, in seconds.
type pictureCost struct {
	// The processor times of the program, the agent and its database.
	program, agent, database float64
	elapsed, firstCall       float64
}

func (c pictureCost) total() float64 { return c.program + c.agent + c.database }

// pictureBench is an agent with a bucket, and a folder of pictures.
type pictureBench struct {
	jobBench
	files    string
	pictures int
	links    int // so far
	// env has further variables of the programs.
	env []string
}

func (b *bench) startPictureBench() *pictureBench {
	p := &pictureBench{jobBench: b.startJobBench(), files: b.tempDir(), pictures: b.scaled(b.pictures)}
	p.run(p.peer("make", 0))
	return p
}

// warmUp runs each way on one picture, because Python compiles a package at its first import.
func (p *pictureBench) warmUp() {
	one := &pictureBench{jobBench: p.jobBench, files: p.tempDir(), pictures: 1, links: p.links}
	for _, way := range []string{"make", "loop", "daft"} {
		one.run(one.peer(way, 0))
	}

	one.run(one.newJob(0))
	p.links = one.links
}

func (p *pictureBench) peer(way string, batch int) pictureOrder {
	return pictureOrder{Way: way, Files: p.files, Pictures: p.pictures, Batch: batch}
}

// newJob links the pictures to a new folder, so that the job pays for a first scan.
func (p *pictureBench) newJob(batch int) pictureOrder {
	p.links++
	name := fmt.Sprint("pictures-", p.links)
	p.link(name+"/", p.files)

	order := p.peer("job", batch)
	order.Address, order.Folder, order.Name, order.Version = "unix://"+p.agent.socket, jobBucket+"/"+name+"/", name, "1"
	return order
}

func (p *pictureBench) command(order pictureOrder) *exec.Cmd {
	script := filepath.Join(p.scripts, "bench_job_pictures.py")
	cmd := command(p.pythonProgram(), []string{script}, append([]string{"PYTHONDONTWRITEBYTECODE="}, p.env...)...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(must(json.Marshal(order))), os.Stderr
	return cmd
}

// run fails unless the table has a row for each picture.
func (p *pictureBench) run(order pictureOrder) (used time.Duration, firstCall time.Time) {
	var result struct {
		Rows      int     `json:"rows"`
		FirstCall float64 `json:"first_call"`
	}

	cmd := p.command(order)
	check(json.Unmarshal(must(cmd.Output()), &result))
	if result.Rows != p.pictures {
		check(fmt.Errorf("the table of the way %s has %d rows, want %d", order.Way, result.Rows, p.pictures))
	}
	check(p.ctx.Err())

	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), time.UnixMicro(int64(result.FirstCall * 1e6))
}

// measure includes what prepare does. The idle agent does not count against a peer.
func (p *pictureBench) measure(prepare func() pictureOrder) pictureCost {
	databases := slices.Concat(p.agent.serverPIDs("mariadbd"), p.agent.serverPIDs("mysqld"))
	agent, database, start := cpuTime(p.agent.Pid), cpuTime(databases...), time.Now()

	order := prepare()
	used, firstCall := p.run(order)

	cost := pictureCost{program: used.Seconds(), elapsed: time.Since(start).Seconds(), firstCall: firstCall.Sub(start).Seconds()}
	if order.Way == "job" {
		cost.agent, cost.database = (cpuTime(p.agent.Pid) - agent).Seconds(), (cpuTime(databases...) - database).Seconds()
	}
	return cost
}

// pictureCosts has the costs of one way in each round.
type pictureCosts []pictureCost

func (costs pictureCosts) median(of func(pictureCost) float64) float64 {
	var values []float64
	for _, cost := range costs {
		values = append(values, of(cost))
	}
	return median(values)
}

// measurePictures compares three ways from a folder of small pictures to a table of vectors. It has at
// most three rounds, because each runs all ways over all pictures.
func measurePictures(b *bench, name string) {
	p := b.startPictureBench()
	p.warmUp()

	var loop, daft, daftInBatches, job, jobInBatches, again pictureCosts

	for range min(p.rounds, 3) {
		var first pictureOrder
		loop = append(loop, p.measure(func() pictureOrder { return p.peer("loop", 0) }))
		daft = append(daft, p.measure(func() pictureOrder { return p.peer("daft", 0) }))
		job = append(job, p.measure(func() pictureOrder {
			first = p.newJob(0)
			return first
		}))

		first.Version = "2"
		again = append(again, p.measure(func() pictureOrder { return first }))
		daftInBatches = append(daftInBatches, p.measure(func() pictureOrder { return p.peer("daft", pictureBatch) }))
		jobInBatches = append(jobInBatches, p.measure(func() pictureOrder { return p.newJob(pictureBatch) }))
	}

	p.reportCost(name+", processor time against Daft", job, daft, goal{upper: 1.25})
	p.reportCost(fmt.Sprintf("%s, the same with batch=%d", name, pictureBatch), jobInBatches, daftInBatches, goal{upper: 1.25})
	p.reportCost(name+", the same with a new version", again, daft, goal{upper: 1.5})
	p.reportCost(name+", processor time against a plain loop", job, loop, goal{})

	reportTime := func(what string, of func(pictureCost) float64) {
		p.report(name+what, job.median(of), "s", goal{}, fmt.Sprintf("Daft: %.2f s; a plain loop: %.2f s", daft.median(of), loop.median(of)))
	}
	reportTime(", time to the first call", func(c pictureCost) float64 { return c.firstCall })
	reportTime(", time to the table", func(c pictureCost) float64 { return c.elapsed })
}

func (p *pictureBench) reportCost(name string, ours, theirs pictureCosts, g goal) {
	var ratios []float64
	for round := range ours {
		ratios = append(ratios, ours[round].total()/theirs[round].total())
	}

	agent := ours.median(func(c pictureCost) float64 { return c.agent })
	database := ours.median(func(c pictureCost) float64 { return c.database })
	detail := fmt.Sprintf("%d pictures: %.2f s (agent %.2f s, database %.2f s) against %.2f s",
		p.pictures, ours.median(pictureCost.total), agent, database, theirs.median(pictureCost.total))
	p.report(name, median(ratios), "times", g, detail)
}

func measureKilledPictures(b *bench, name string) {
	p := b.startPictureBench()
	loop, daft := p.repeatsAfterKill(p.peer("loop", 0)), p.repeatsAfterKill(p.peer("daft", 0))
	peers := fmt.Sprintf("Daft: %d; a plain loop: %d", daft, loop)
	p.report(name, float64(p.repeatsAfterKill(p.newJob(0))), "calls", goal{}, peers)

	order := p.newJob(0)
	order.Victims = []int{p.agent.Pid}
	p.report(name+", if the agent is killed too", float64(p.repeatsAfterKill(order)), "calls", goal{})
}

// repeatsAfterKill runs a program until it is killed, and then again. It counts the finished calls that were repeated.
func (p *pictureBench) repeatsAfterKill(order pictureOrder) int {
	order.Calls, order.KillAt = filepath.Join(p.tempDir(), "calls"), p.pictures/2
	killed := p.command(order)
	if err := killed.Run(); killed.ProcessState == nil || killed.ProcessState.Exited() {
		check(fmt.Errorf("the way %s was not killed: %v", order.Way, err))
	}

	if order.Victims != nil {
		<-p.agent.exited
		p.start(p.agent)
	}

	order.KillAt = 0
	p.run(order)
	return int(must(os.Stat(order.Calls)).Size()) - p.pictures
}
