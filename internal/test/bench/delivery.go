package main

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

// cell is one case of the comparison of deliveries.
type cell struct {
	language     string // python or go
	size, groups int
	path         string // direct, ingestion or local, which is direct to a local source
}

// String returns the name that -cells matches, such as python/300KiB/2/direct.
func (c cell) String() string {
	return fmt.Sprintf("%s/%s/%d/%s", c.language, strings.ReplaceAll(sizeName(c.size), " ", ""), c.groups, c.path)
}

// interval is the time between two frames while latency and processor time are measured.
func (c cell) interval() time.Duration {
	if c.size > 1<<20 {
		return time.Second / 25
	}
	return time.Second / 200
}

// window is the number of frames in flight while the rate is measured.
func (c cell) window() int { return min(32, max(4, (4<<20)/c.size)) }

// deliveryGoals holds the highest ratios to Redis Streams for the three figures of reportDelivery.
var deliveryGoals = map[string][3]float64{
	"python/1KiB/2/direct":      {2.22, 1.81, 2.22},
	"python/300KiB/2/direct":    {1.33, 1.42, 1.42},
	"python/300KiB/2/ingestion": {1.66, 1.66, 1.66},
	"python/300KiB/8/direct":    {1, 1, 1},
	"python/6MiB/2/direct":      {0.4, 0.4, 0.3},
	"python/6MiB/2/ingestion":   {0.45, 0.5, 0.41},
	"python/6MiB/2/local":       {0.25, 0.25, 0.14},
}

// selectCells returns the cells that match one of the patterns. "goals" matches those with a goal.
func selectCells(patterns []string) (cells []cell, err error) {
	var all []cell
	for _, language := range []string{"python", "go"} {
		for _, size := range []int{1 << 10, 300 << 10, 6 << 20} {
			for _, groups := range []int{1, 2, 8} {
				for _, path := range []string{"direct", "ingestion", "local"} {
					all = append(all, cell{language, size, groups, path})
				}
			}
		}
	}
	chosen := map[cell]bool{}
	for _, pattern := range patterns {
		found := false
		for _, c := range all {
			_, hasGoal := deliveryGoals[c.String()]
			if matches, _ := path.Match(pattern, c.String()); matches || hasGoal && pattern == "goals" {
				chosen[c], found = true, true
			}
		}
		if !found {
			return nil, fmt.Errorf("-cells: %q matches nothing; a cell is named like %s", pattern, all[0])
		}
	}
	return slices.DeleteFunc(all, func(c cell) bool { return !chosen[c] }), nil
}

// keepFreedMemory makes the allocators of all processes that start from now on reuse large
// blocks. By default they return them to the kernel, and the page faults cost Redis Streams more
// than half of its time. It does not matter much to FrameDB, so the defaults would flatter it.
func (b *bench) keepFreedMemory() {
	for name, value := range map[string]string{
		"MALLOC_CONF":            "oversize_threshold:0,dirty_decay_ms:-1", // jemalloc, in Redis
		"MALLOC_MMAP_THRESHOLD_": "268435456",                              // glibc, in Python
		"MALLOC_TRIM_THRESHOLD_": "536870912",
	} {
		check(os.Setenv(name, value))
		b.cleanup(func() error { return os.Unsetenv(name) })
	}
}

// measureDelivery compares the way from the start of a write to the consumers with Redis
// Streams in the same language, with iceoryx2, and with -release. Each cell has its own servers.
//
// The writer and the consumer of each group are processes. Latency and processor time are
// measured at a steady pace with one frame in flight, and the rate with several. No frame is
// dropped. Processor time covers the clients and all servers.
func measureDelivery(b *bench) {
	b.keepFreedMemory()
	for _, c := range b.cells {
		fmt.Fprintln(os.Stderr, "bench: cell", c)
		check(b.try(func(b *bench) { b.compareDelivery(c) }))
	}
}

// sample is the result of one round on one side.
type sample struct {
	delays []time.Duration
	cpu    time.Duration // for each frame
	rate   float64
}

func (b *bench) compareDelivery(c cell) {
	sides := []*pipeline{b.startFrameDB(b.newAgent(), c), b.startStreams(c)}
	if b.release != "" {
		former := b.startFrameDB(b.newReleasedAgent(), c)
		former.name = "the release"
		sides = append(sides, former)
	}
	if c.language == "python" && c.groups == 2 && c.path != "ingestion" {
		sides = append(sides, b.startPipeline(c, role{System: "iceoryx2", Address: b.tempDir()}))
	}
	samples := make([][]sample, len(sides))
	for round := -1; round < b.rounds; round++ { // the first is the warm-up
		for turn := range sides {
			i := (max(round, 0) + turn) % len(sides)
			if s := sides[i].sample(c, 2*b.slot); round >= 0 {
				samples[i] = append(samples[i], s)
			}
			check(b.ctx.Err())
		}
	}
	for peer := 1; peer < len(sides); peer++ {
		var goals [3]float64
		if peer == 1 {
			goals = deliveryGoals[c.String()]
		}
		b.reportDelivery(c, sides[peer].name, goals, samples[0], samples[peer])
	}
}

func (b *bench) reportDelivery(c cell, peer string, goals [3]float64, ours, theirs []sample) {
	for i, figure := range []struct {
		name     string
		cost     func(sample) float64 // in seconds
		describe func(cost float64, all []sample) string
	}{
		{"P50", func(s sample) float64 { return median(s.delays).Seconds() }, func(cost float64, all []sample) string {
			var delays []time.Duration
			for _, s := range all {
				delays = append(delays, s.delays...)
			}
			return fmt.Sprintf("%.2f ms (P99 %.1f)", cost*1e3, p99Millis(delays))
		}},
		{"processor time", func(s sample) float64 { return s.cpu.Seconds() }, func(cost float64, _ []sample) string { return fmt.Sprintf("%.2f ms", cost*1e3) }},
		{"time at full rate", func(s sample) float64 { return 1 / s.rate }, func(cost float64, _ []sample) string { return fmt.Sprintf("%.0f/s", 1/cost) }},
	} {
		var ratios, ourValues, theirValues []float64
		for round := range ours {
			ourValues, theirValues = append(ourValues, figure.cost(ours[round])), append(theirValues, figure.cost(theirs[round]))
			ratios = append(ratios, ourValues[round]/theirValues[round])
		}
		b.reportRatios(fmt.Sprintf("%s, %s, against %s", c, figure.name, peer), ratios, goals[i],
			figure.describe(median(ourValues), ours)+"; peer: "+figure.describe(median(theirValues), theirs))
	}
}

// measureWaiting measures what eight groups cost while no frame is written.
func measureWaiting(b *bench) {
	c := cell{"python", 1 << 10, 8, "direct"}
	socket, servers := b.startServers(b.newAgent(), c)
	without := b.idleLoad(servers)[0]
	ours, theirs := b.startPipeline(c, role{System: "FrameDB", Address: socket}, servers...), b.startStreams(c)
	ours.run(order{Window: 1})
	theirs.run(order{Window: 1})
	load := b.idleLoad(ours.pids, servers[:1], theirs.pids)
	b.report("8 waiting groups, all processes", load[0], "% of a core", goal{upper: 1}, fmt.Sprintf("the agent: %.2f; Redis Streams: %.2f", load[1], load[2]))
	b.report("the same without groups", without, "% of a core", goal{}, "agent, Redis, Sentinel and forwarder")
}

// idleLoad returns the percentage of a core that each set of processes uses.
func (b *bench) idleLoad(sets ...[]int) []float64 {
	retry.Sleep(b.ctx, b.idle/2) // they finish their start
	before := make([]time.Duration, len(sets))
	for i, pids := range sets {
		before[i] = cpuTime(pids...)
	}
	retry.Sleep(b.ctx, b.idle)
	check(b.ctx.Err())
	load := make([]float64, len(sets))
	for i, pids := range sets {
		load[i] = 100 * (cpuTime(pids...) - before[i]).Seconds() / b.idle.Seconds()
	}
	return load
}
