package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

const (
	fullHD   = "1920x1080"
	detector = "640x360"
	// The metadata of sources with groups.
	inRedis = `{"groups":true}`
	local   = `{"groups":true,"local_source":true}`
)

// costRow compares the processor time for one array in a Python program with that of cv2.
type costRow struct {
	name   string
	goal   float64
	size   string
	every  int // one frame in so many is kept; 0 means all
	isJPEG bool

	// A file is the clip, repeated until it gives so many arrays.
	clip   func() string
	arrays int64
	flags  string
}

func (v videoBench) costs() {
	v.step(func() {
		url := videotest.NewCamera(v, scene(1920, 1080, "4M"), "").URL()
		v.compareDefaults(url)
		v.step(func() { v.jpegCamera(url) })
		for _, row := range []costRow{
			{name: "camera as JPEG", goal: 2.5, size: fullHD, isJPEG: true},
			{name: "camera as 640x360 at 5 fps", goal: 1.11, size: detector, every: 5},
		} {
			v.reportCost(row, func(isPeer bool) time.Duration { return v.cameraCost(row, url, isPeer) })
		}
	})
	dir := v.tempDir()
	clip := func(name string, s videotest.Spec, args ...string) func() string { // encoded only for rows that run
		return sync.OnceValue(func() string {
			s.Args, name = append(s.Args, args...), filepath.Join(dir, name)
			check(os.Rename(videotest.File(v, s), name))
			return name
		})
	}
	plain, reordered := clip("plain.mp4", scene(1920, 1080, "4M")), clip("reordered.mp4", scene(1920, 1080, "4M"), "-bf", "3")
	for _, row := range []costRow{
		{name: "file, raw and local, otherwise defaults", goal: 2, size: fullHD, clip: plain, arrays: 400},
		{name: "file with B-frames as 640x360 at 5 fps", goal: 0.8, size: detector, every: 5, clip: reordered, arrays: 120, flags: "--fps 5"},
		{name: "file's keyframes as 640x360", goal: 0.125, size: detector, every: sceneFrames, clip: plain, arrays: 60, flags: "--keyframes"},
		{name: "file of 640x360, raw and local", goal: 2.85, size: detector, clip: clip("small.mp4", scene(640, 360, "500k")), arrays: 2000},
	} {
		v.step(func() {
			if v.skips(row.name) {
				return
			}
			long := filepath.Join(v.tempDir(), "clip.mp4")
			check(video.Run(v.ctx, "", nil, nil, "-stream_loop", fmt.Sprint(row.arrays*int64(max(row.every, 1))/sceneFrames-1), "-i", row.clip(), "-c", "copy", long))
			v.reportCost(row, func(isPeer bool) time.Duration { return v.fileCost(row, long, isPeer) })
		})
	}
	v.reportMemory("after a file ten times the cluster's memory")
}

func (v videoBench) reportCost(row costRow, cost func(isPeer bool) time.Duration) {
	if v.skips(row.name) {
		return
	}
	var ours, theirs time.Duration
	v.step(func() { ours = cost(false) })
	v.step(func() { theirs = cost(true) })
	v.report("video: processor time for an array, "+row.name, ours.Seconds()/theirs.Seconds(), "×", goal{upper: row.goal},
		fmt.Sprintf("%.1f ms for each; cv2.VideoCapture: %.1f ms", 1e3*ours.Seconds(), 1e3*theirs.Seconds()))
}

// source returns the name and the metadata of the row's source.
func (v videoBench) source(row costRow) (wire.SourceID, string) {
	name := wire.SourceID(strings.NewReplacer(" ", "-", ",", "", "'", "").Replace(row.name))
	if row.isJPEG {
		return name, inRedis
	}
	return name, local
}

func (v videoBench) peer(frames *tally, row costRow, from string) int {
	return v.program(frames, "peer", from, row.size, fmt.Sprint(max(row.every, 1)))
}

func (v videoBench) cameraCost(row costRow, url string, isPeer bool) time.Duration {
	var frames tally
	var pids []int
	source, metadata := v.source(row)
	if isPeer {
		pids = append(pids, v.peer(&frames, row, url))
	} else {
		spec := wire.IngestionSpec{Sizes: []string{row.size}}
		if !row.isJPEG {
			spec.Pixels = wire.PixelsBGR24
		}
		if row.every > 0 {
			spec.FPS = 25 / float64(row.every)
		}
		v.addCamera(source, metadata, url, spec)
		pids = append(pids, v.program(&frames, "framedb", string(source), row.size, string(source)))
	}

	v.await(&frames, int64(60/max(row.every, 1)))
	if !isPeer {
		pids = slices.Concat(pids, []int{v.agent.Pid}, v.decoders(v.agent.Pid), v.agent.serverPIDs("redis"))
	}
	rate, cores := v.window(&frames, pids)
	return time.Duration(cores[0] / rate * float64(time.Second))
}

// fileCost leaves out the start of the programs, and the end, at which some are gone.
func (v videoBench) fileCost(row costRow, path string, isPeer bool) time.Duration {
	var frames tally
	between := func(from, to int64, pids func() []int) time.Duration {
		v.await(&frames, from)
		all := pids()
		first, before := frames.Load(), cpuTime(all...)
		v.await(&frames, to)
		return (cpuTime(all...) - before) / time.Duration(frames.Load()-first)
	}
	if isPeer {
		pid := v.peer(&frames, row, path)
		return between(2, 2+min(row.arrays/2, 1000/int64(max(row.every, 1)*2)), func() []int { return []int{pid} })
	}
	source, metadata := v.source(row)
	v.mapSource(v.agent.api, source, []byte(metadata))
	program := v.program(&frames, "framedb", string(source), row.size, string(source))
	args := fmt.Sprintf("ingest --source %s --wait-for %[1]s --pixels bgr24 --sizes %s %s --addr", source, row.size, row.flags)
	ingest := v.startServer(command(v.binary, append(strings.Fields(args), "unix://"+v.agent.socket, path)), v.tempDir())
	defer func() { // a writer that is stopped would fail the run
		v.await(&frames, row.arrays)
		<-ingest.exited
	}()
	return between(row.arrays/6, row.arrays*3/4, func() []int {
		return slices.Concat([]int{program, ingest.Pid, v.agent.Pid}, v.decoders(ingest.Pid), v.agent.serverPIDs("redis"))
	})
}
