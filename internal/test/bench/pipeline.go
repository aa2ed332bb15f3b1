package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// role is the argument of a process that writes or consumes frames; see runWorker and
// python/bench.py.
//
// Consumers report through a pipe to the writer, which is descriptor 3 in each. A report is
// two numbers of 64 bits in native byte order: the group, and CLOCK_MONOTONIC in nanoseconds.
// A consumer sends one when it is ready, and one for each frame. A frame of one byte ends it.
type role struct {
	System  string `json:"system"`  // FrameDB, Redis Streams or iceoryx2
	Address string `json:"address"` // a unix socket, or a directory for iceoryx2
	Way     string `json:"way"`
	Size    int    `json:"size"`
	Groups  int    `json:"groups"`
	Window  int    `json:"window"` // the most frames in flight
	Group   int    `json:"group"`  // -1 for the writer
}

// order is a line on a writer's stdin. The writer stores at least one frame, and answers with
// an outcome when all groups have all frames.
type order struct {
	For      time.Duration `json:"for"`
	Interval time.Duration `json:"interval"` // 0 for no pause
	Window   int           `json:"window"`
}

type outcome struct {
	Frames int             `json:"frames"`
	Took   time.Duration   `json:"took"`
	Delays []time.Duration `json:"delays"` // only with an interval
}

// pipeline is a writer with its consumers and servers.
type pipeline struct {
	name     string
	pids     []int
	orders   *json.Encoder
	answers  *os.File
	outcomes *json.Decoder
}

// startFrameDB starts a pipeline whose first process is the agent.
func (b *bench) startFrameDB(a *agent, c cell) *pipeline {
	socket, pids := b.startServers(a, c)
	return b.startPipeline(c, role{System: "FrameDB", Address: socket}, pids...)
}

// startServers starts an agent and maps the source. It returns the socket, and the process IDs
// of that agent and its servers.
func (b *bench) startServers(a *agent, c cell) (socket string, pids []int) {
	b.start(a)
	b.createCluster(a, 1)
	metadata := `{"groups":true,"ref_count":1}`
	if c.path == "local" {
		metadata = `{"groups":true,"ref_count":1,"local_source":true}`
	}
	b.mapSource(a.api, benchSource, json.RawMessage(metadata))
	return a.socket, append([]int{a.Pid}, a.serverPIDs("")...)
}

func (b *bench) startStreams(c cell) *pipeline {
	dir := b.tempDir()
	socket := filepath.Join(dir, "redis.sock")
	s := b.startServer(command("redis-server", []string{"--port", "0", "--unixsocket", socket, "--save", "", "--dir", dir}), dir)
	s.await(b.ctx, func(context.Context) error {
		conn, err := net.Dial("unix", socket)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return b.startPipeline(c, role{System: "Redis Streams", Address: socket}, s.Pid)
}

func (b *bench) startPipeline(c cell, r role, servers ...int) *pipeline {
	r.Way, r.Size, r.Groups, r.Window = c.path, c.size, c.groups, c.window()
	p := &pipeline{name: r.System, pids: servers}
	reports, reporter, err := os.Pipe()
	check(err)
	defer reports.Close()
	defer reporter.Close()
	start := func(cmd *exec.Cmd, pipe *os.File) {
		cmd.ExtraFiles = []*os.File{pipe}
		check(cmd.Start())
		p.pids = append(p.pids, cmd.Process.Pid)
		b.cleanup(func() error {
			defer time.AfterFunc(5*time.Second, func() { cmd.Process.Kill() }).Stop()
			return cmd.Wait()
		})
	}
	for r.Group = range c.groups {
		start(b.worker(c.language, r), reporter)
	}
	r.Group = -1
	writer := b.worker(c.language, r)
	orders := must(writer.StdinPipe())
	p.answers = must(writer.StdoutPipe()).(*os.File)
	start(writer, reports)
	b.cleanup(orders.Close)
	p.orders, p.outcomes = json.NewEncoder(orders), json.NewDecoder(p.answers)
	return p
}

func (b *bench) worker(language string, r role) *exec.Cmd {
	argument := string(must(json.Marshal(r)))
	if language == "go" {
		return child("worker", argument)
	}
	cmd := command(b.pythonProgram(), []string{filepath.Join(b.scripts, "bench.py"), argument})
	cmd.Stderr = os.Stderr
	return cmd
}

// pythonProgram returns a Python that has the peers.
func (b *bench) pythonProgram() string {
	if b.python == "" {
		prepare := exec.CommandContext(b.ctx, "python3", filepath.Join(b.pythonDir, "check.py"), "bench")
		prepare.Stderr = os.Stderr
		b.python = strings.TrimSpace(string(must(prepare.Output())))
	}
	return b.python
}

func (p *pipeline) run(o order) (result outcome) {
	check(p.orders.Encode(o))
	check(p.answers.SetReadDeadline(time.Now().Add(timeout)))
	if err := p.outcomes.Decode(&result); err != nil {
		check(fmt.Errorf("the writer for %s did not answer: %w", p.name, err))
	}
	return result
}

// sample measures at a steady pace for one slot, and at full speed for another.
func (p *pipeline) sample(c cell, slot time.Duration) sample {
	before := cpuTime(p.pids...)
	paced := p.run(order{For: slot, Interval: c.interval(), Window: 1})
	cpu := cpuTime(p.pids...) - before
	fast := p.run(order{For: slot, Window: c.window()})
	return sample{paced.Delays, cpu / time.Duration(paced.Frames), float64(fast.Frames) / fast.Took.Seconds()}
}
