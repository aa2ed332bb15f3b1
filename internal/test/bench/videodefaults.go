package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// defaultsRow is a set of Python programs behind one camera that has the defaults of `camera add`.
type defaultsRow struct {
	name string
	goal float64
	// shape is "apart" if each program takes each frame, "stages" if they hand it on, and "slow"
	// if they take one frame in five.
	shape    string
	programs int
	rate     int64 // finished arrays in a second
}

// arrayCost is the processor time of all processes for one finished array.
type arrayCost struct {
	ms, rate float64
	parts    []float64 // of ms: the programs, and for FrameDB also ffmpeg, the agent and Redis
}

func (c arrayCost) String() string { return fmt.Sprintf("%.1f ms at %.1f/s", c.ms, c.rate) }

// compareDefaults compares FrameDB and a pipeline in Frigate's style with cv2.
func (v videoBench) compareDefaults(url string) {
	for _, row := range []defaultsRow{
		{"defaults, 1 program", 1.61, "apart", 1, 25},
		{"defaults, 2 programs", 0.9, "apart", 2, 50},
		{"defaults, 4 programs", 0.54, "apart", 4, 100},
		{"defaults, 3 stages", 0.8, "stages", 3, 25},
		{"defaults, a detector that takes 5 of 25 frames", 1.38, "slow", 1, 5},
	} {
		if v.skips(row.name) {
			continue
		}

		// cv2 runs before and after FrameDB, because each ratio depends on it.
		before := v.programsCost(row, "cv2", url)
		ours, status := v.defaultsCost(row, url)
		after := v.programsCost(row, "cv2", url)
		peer := (before.ms + after.ms) / 2

		name := "video: " + row.name
		v.report(name, ours.ms/peer, "×", goal{upper: row.goal},
			fmt.Sprintf("%v (programs, ffmpeg, agent, Redis: %.1f), %s, %d skipped; cv2: %v, then %v", ours, ours.parts, status.PixelPath, status.Skipped, before, after))

		ring := v.programsCost(row, "ring", url)
		v.report(name+": Frigate's style", ring.ms/peer, "×", goal{}, ring)
		ring = v.programsCost(row, "ring-one-thread", url)
		v.report(name+": the same with one OpenCV thread", ring.ms/peer, "×", goal{}, ring)
	}
}

// defaultsCost adds a camera, measures its programs, and removes it.
func (v videoBench) defaultsCost(row defaultsRow, url string) (cost arrayCost, status wire.CameraStatus) {
	v.step(func() {
		api, source := v.agent.api, wire.SourceID(fmt.Sprint(row.shape, row.programs))
		must(api.AddCamera(v.ctx, source, wire.AddCamera{CameraSettings: wire.CameraSettings{URL: url}}, timeout))
		v.cleanup(func() error { return errOf(api.RemoveCamera(context.WithoutCancel(v.ctx), source)) })

		cost = v.programsCost(row, "framedb", string(source))
		status = must(api.Cameras(v.ctx))[0].Status
	})
	return cost, status
}

// programsCost runs bench_camera.py. camera is a source for the way "framedb", and else a URL.
func (v videoBench) programsCost(row defaultsRow, way, camera string) (cost arrayCost) {
	v.step(func() {
		var arrays tally
		cmd := command(v.python, []string{filepath.Join(v.scripts, "bench_camera.py"), way, row.shape, fmt.Sprint(row.programs), camera},
			"FRAMEDB_ADDR=unix://"+v.agent.socket)
		cmd.Stdout, cmd.Stderr = &arrays, os.Stderr
		v.startGroup(cmd)
		v.awaitCameraRate(&arrays, row.rate)

		sets := [][]int{groupPIDs(cmd.Process.Pid)}
		if way == "framedb" {
			sets = append(sets, v.decoders(v.agent.Pid), []int{v.agent.Pid}, v.agent.serverPIDs("redis"))
		}

		// A count ends the window, because one array more or less would show at a low rate.
		v.await(&arrays, arrays.Load()+1)
		start, first := time.Now(), arrays.Load()
		var before []time.Duration
		for _, pids := range sets {
			before = append(before, cpuTime(pids...))
		}
		v.await(&arrays, first+row.rate*int64(videoWindow.Seconds()))

		n := float64(arrays.Load() - first)
		cost.rate = n / time.Since(start).Seconds()
		for i, pids := range sets {
			ms := 1e3 * (cpuTime(pids...) - before[i]).Seconds() / n
			cost.ms += ms
			cost.parts = append(cost.parts, ms)
		}
	})
	return cost
}

// awaitCameraRate waits until the programs have caught up with the camera. A decoder begins with a burst,
// in which an array costs less than it does later.
func (v videoBench) awaitCameraRate(arrays *tally, rate int64) {
	v.await(arrays, rate)
	for {
		start := time.Now()
		v.await(arrays, arrays.Load()+rate)
		if time.Since(start) > 950*time.Millisecond {
			return
		}
	}
}
