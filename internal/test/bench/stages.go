package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/prometheus/procfs"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// chain is the argument of python/bench_stages.py, which starts Hops+1 programs. Without a
// camera, it writes frames for each order on its stdin, and answers with an outcome. With one, its
// last program writes a byte for each frame.
type chain struct {
	Name    string `json:"name"` // begins the names of its sources and groups
	Way     string `json:"way"`  // forward, put or queue
	Address string `json:"address"`
	Hops    int    `json:"hops"`
	Size    int    `json:"size"`
	Sources int    `json:"sources"`
	Camera  string `json:"camera,omitempty"`
	// Result is the size of an array that each stage makes and the next one reads. It travels as named
	// data, or else as an object in Instance.
	Result   int    `json:"result,omitempty"`
	Instance string `json:"instance,omitempty"`

	local bool
}

// stageHops is the length of the measured chains.
const stageHops = 2

// measureStages compares a hop between two Python programs by forward, by db.put and by
// multiprocessing.Queue. A hop costs the processor time that all processes need for a chain, less
// that for the same writer and consumer alone. Then it compares whole pipelines behind a camera.
func measureStages(b *bench) {
	b.keepFreedMemory()
	v := videoBench{b, b.newAgent(), b.pythonProgram()}
	b.start(v.agent)
	b.createCluster(v.agent, 1)
	var small []float64
	for i, c := range []struct {
		chain
		againstPut, againstQueue float64
	}{
		{chain{Size: 1 << 10}, 0.76, 0}, {chain{Size: 300 << 10}, 0.76, 0}, {chain{Size: 6 << 20}, 1, 0}, {chain{Size: 6 << 20, local: true}, 0.33, 0.1},
	} {
		c.Name, c.Sources = fmt.Sprint("size", i), 1
		name := "hop of " + sizeName(c.Size)
		costs := v.hopCosts(c.by("forward"), c.by("put"), c.by("queue"))
		if i == 0 {
			small = costs[0]
		}
		if c.local {
			name += ", local"
			b.report(name+", against a hop of 1 KiB", median(costs[0])/median(small), "×", goal{upper: 1.3})
		}
		b.reportCosts(name+", against db.put", costs[0], costs[1], c.againstPut)
		b.reportCosts(name+", against multiprocessing.Queue", costs[0], costs[2], c.againstQueue)
	}
	costs := v.hopCosts(chain{Name: "many", Size: 1 << 10, Sources: 1000}.by("forward"), chain{Name: "few", Size: 1 << 10, Sources: 10}.by("forward"))
	b.reportCosts("hop of 1 KiB with 1,000 sources, against 10", costs[0], costs[1], 1)
	v.compareCameraChains()
}

func (c chain) by(way string) chain {
	c.Way, c.Name, c.Hops = way, c.Name+way, stageHops
	return c
}

func (b *bench) reportCosts(name string, ours, theirs []float64, upper float64) {
	ratios := make([]float64, len(ours))
	for i := range ours {
		ratios[i] = ours[i] / max(theirs[i], 1e-6)
	}
	b.reportRatios(name, ratios, upper, fmt.Sprintf("%.2f ms; peer: %.2f ms", 1e3*median(ours), 1e3*median(theirs)))
}

// hopCosts returns the seconds of processor time for one hop, by chain and round.
func (v videoBench) hopCosts(chains ...chain) (costs [][]float64) {
	v.step(func() {
		var sides []func() float64
		for _, c := range chains {
			sides = append(sides, v.startHop(c))
		}
		costs = v.inTurns(sides...)
	})
	return costs
}

// inTurns returns the results of each side, by round.
func (b *bench) inTurns(sides ...func() float64) [][]float64 {
	results := make([][]float64, len(sides))
	for round := range b.rounds {
		for turn := range sides {
			i := (round + turn) % len(sides)
			results[i] = append(results[i], sides[i]())
		}
	}
	return results
}

// startHop returns a function that measures the seconds of processor time for one hop of a chain.
func (v videoBench) startHop(c chain) func() float64 {
	alone := c
	alone.Name, alone.Hops = c.Name+"0", 0
	with, without := v.startChain(c), v.startChain(alone)
	return func() float64 { return (with() - without()) / stageHops }
}

// startChain returns a function that measures the chain's seconds of processor time for a frame.
func (v videoBench) startChain(c chain) func() float64 {
	for i := range c.Sources {
		v.mapChainSource(c, fmt.Sprint("s", i))
	}
	for i := 0; c.Way == "put" && i < c.Hops; i++ {
		v.mapChainSource(c, fmt.Sprint("put", i))
	}
	cmd := v.chainCommand(c)
	p := &pipeline{name: c.Name, orders: json.NewEncoder(must(cmd.StdinPipe())), answers: must(cmd.StdoutPipe()).(*os.File)}
	p.outcomes = json.NewDecoder(p.answers)
	v.startGroup(cmd)
	o := order{For: 2 * v.slot, Interval: cell{size: c.Size + c.Result}.interval()}
	p.run(o)
	pids := v.chainPIDs(c, cmd.Process.Pid)
	return func() float64 {
		before := cpuTime(pids...)
		frames := p.run(o).Frames
		return (cpuTime(pids...) - before).Seconds() / float64(frames)
	}
}

func (v videoBench) mapChainSource(c chain, suffix string) {
	if c.Way != "queue" {
		v.mapSource(v.agent.api, wire.SourceID(c.Name+"-"+suffix), fmt.Appendf(nil, `{"groups":true,"ref_count":1,"local_source":%t}`, c.local))
	}
}

func (v videoBench) chainCommand(c chain) *exec.Cmd {
	c.Address = v.agent.socket
	cmd := command(v.python, []string{filepath.Join(v.scripts, "bench_stages.py"), string(must(json.Marshal(c)))})
	cmd.Stderr = os.Stderr
	return cmd
}

// startGroup starts a program, and kills it with its children at cleanup.
func (b *bench) startGroup(cmd *exec.Cmd) {
	check(cmd.Start())
	b.cleanup(func() error {
		defer cmd.Wait()
		return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	})
}

// groupPIDs returns a program that startGroup has started, and its children.
func groupPIDs(parent int) (pids []int) {
	for _, p := range must(procfs.AllProcs()) {
		if stat, err := p.Stat(); err == nil && stat.PGRP == parent {
			pids = append(pids, p.PID)
		}
	}
	return pids
}

// chainPIDs returns the programs of a chain, and the servers and decoders that it uses.
func (v videoBench) chainPIDs(c chain, parent int) []int {
	pids := groupPIDs(parent)
	if c.Way == "queue" {
		return pids
	}
	pids = slices.Concat(pids, []int{v.agent.Pid}, v.agent.serverPIDs(""), v.decoders(v.agent.Pid))
	slices.Sort(pids)
	return slices.Compact(pids)
}

// compareCameraChains sends a 1080p camera through three programs.
func (v videoBench) compareCameraChains() {
	url := videotest.NewCamera(v, scene(1920, 1080, "4M"), "").URL()
	var costs [2][]float64
	for i, way := range []string{"forward", "queue"} {
		v.step(func() {
			c, frames := chain{Name: "camera", Camera: url}.by(way), new(tally)
			if way == "forward" {
				v.addCamera(wire.SourceID(c.Name+"-s0"), `{"groups":true,"ref_count":1,"local_source":true}`, url, wire.IngestionSpec{Pixels: wire.PixelsBGR24})
			}
			cmd := v.chainCommand(c)
			must(cmd.StdinPipe()) // it stays open
			cmd.Stdout = frames
			v.startGroup(cmd)
			v.await(frames, 25)
			for range 3 {
				rate, cores := v.window(frames, v.chainPIDs(c, cmd.Process.Pid))
				costs[i] = append(costs[i], cores[0]/rate)
			}
		})
	}
	v.reportCosts("1080p camera through three stages, against cv2 and queues", costs[0], costs[1], 0.5)
}
