package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// videoJobResult is the output of python/bench_job_video.py.
type videoJobResult struct {
	Frames  int
	Seconds float64 // of the processor
	Peak    float64 // MiB
}

// withVideo stores a video that repeats a scene as the only object of a folder, and returns its file.
func (j jobBench) withVideo(folder, scene string, repeats int) string {
	path := filepath.Join(j.tempDir(), "video.mp4")
	check(video.Run(j.ctx, "", nil, nil, "-stream_loop", strconv.Itoa(repeats-1), "-i", scene, "-c", "copy", path))

	file := must(os.Open(path))
	defer file.Close()
	must(j.store.Put(j.ctx, objects.Key(folder+"/video.mp4"), file, objects.PutOptions{}))
	return path
}

// runVideoJob adds the processor time of the agent and the database to that of the worker.
func (j jobBench) runVideoJob(folder string, fps, round int) videoJobResult {
	pids := slices.Concat([]int{j.agent.Pid}, j.agent.serverPIDs("mariadbd"), j.agent.serverPIDs("mysqld"))
	before := cpuTime(pids...)

	name := fmt.Sprintf("%s-%d-%d", folder, fps, round)
	result := runScript[videoJobResult](j.bench, "bench_job_video.py", strconv.Itoa(fps), "framedb", "unix://"+j.agent.socket, jobBucket+"/"+folder, name)
	result.Seconds += (cpuTime(pids...) - before).Seconds()
	return result
}

// measureVideoJob compares a job with OpenCV, on 40 s of 720p that have a keyframe each 2 s.
func measureVideoJob(b *bench, name string) {
	j, repeats := b.startJobBench(), max(b.scaled(20), 1)
	clip := videotest.File(videoBench{bench: b}, scene(1280, 720, "4M"))
	file := j.withVideo("short", clip, repeats)

	var short videoJobResult
	for _, rate := range []struct {
		fps  int
		name string
		goal float64
	}{{0, "all frames", 1.1}, {5, "5 fps", 1.2}, {1, "1 fps", 0.8}} {
		var ours, peer []float64
		for round := range min(b.rounds, 3) {
			opencv := runScript[videoJobResult](b, "bench_job_video.py", strconv.Itoa(rate.fps), "opencv", file)
			short = j.runVideoJob("short", rate.fps, round)
			if short.Frames != opencv.Frames {
				check(fmt.Errorf("the job has got %d frames at %s, and OpenCV %d", short.Frames, rate.name, opencv.Frames))
			}
			ours, peer = append(ours, short.Seconds), append(peer, opencv.Seconds)
		}

		detail := fmt.Sprintf("%d frames: %.2f s against %.2f s", short.Frames, median(ours), median(peer))
		b.report(name+", processor time against OpenCV, "+rate.name, median(ours)/median(peer), "times", goal{upper: rate.goal}, detail)
	}

	j.withVideo("long", clip, 5*repeats)
	long := j.runVideoJob("long", 1, 0)
	detail := fmt.Sprintf("%.0f MiB against %.0f MiB", long.Peak, short.Peak)
	b.report(name+", growth of the memory for five times the length", long.Peak/short.Peak, "times", goal{upper: 1.1}, detail)
}
