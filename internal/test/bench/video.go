package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

const (
	videoWindow = 4 * time.Second // of each measurement of cameras
	sceneFrames = 50              // of which the first is the only keyframe
	videoMemory = 160 << 20
)

// scene returns two seconds of noisy H.264 at 25 fps, in BT.709.
func scene(width, height int, bitRate string) videotest.Spec {
	return videotest.Spec{Frames: sceneFrames, Width: width, Height: height, Filter: "noise=alls=12:allf=t,setparams=colorspace=bt709:range=tv",
		Args: []string{"-preset", "veryfast", "-b:v", bitRate, "-bf", "0", "-g", fmt.Sprint(sceneFrames), "-sc_threshold", "0", "-colorspace", "bt709"}}
}

// videoBench is an agent with a cluster. It lets videotest treat the bench as a test.
type videoBench struct {
	*bench
	agent  *agent
	python string
}

func (videoBench) Helper()              {}
func (videoBench) Fatal(args ...any)    { check(errors.New(fmt.Sprint(args...))) }
func (v videoBench) TempDir() string    { return v.tempDir() }
func (v videoBench) Cleanup(end func()) { v.cleanup(func() error { end(); return nil }) }

// measureVideo compares cameras and files with cv2.VideoCapture in each program. The processor
// time of the RTSP server counts for neither side.
func measureVideo(b *bench) {
	v := videoBench{b, b.newAgent(), b.pythonProgram()}
	b.start(v.agent)
	spec := wire.ClusterSpec{NodeTag: benchTag, Replicas: 1, Quorum: 1, MaxMemory: videoMemory}
	must(v.agent.api.CreateCluster(b.ctx, wire.CreateCluster{Name: benchCluster, ClusterSpec: spec}, timeout))
	v.step(v.manyCameras)
	v.costs()
}

// step runs f, and then stops what it started.
func (v videoBench) step(f func()) { check(v.try(func(*bench) { f() })) }

func (v videoBench) addCamera(source wire.SourceID, metadata, url string, spec wire.IngestionSpec) {
	v.mapSource(v.agent.api, source, []byte(metadata))
	spec.Camera = &wire.IngestCamera{URL: url}
	must(v.agent.api.PutIngestion(v.ctx, source, spec))
	v.cleanup(func() error { return errOf(v.agent.api.DeleteIngestion(context.WithoutCancel(v.ctx), source)) })
}

func (v videoBench) decoders(parent int) (pids []int) {
	for _, p := range must(procfs.AllProcs()) {
		if stat, err := p.Stat(); err == nil && stat.PPID == parent && stat.Comm == "ffmpeg" {
			pids = append(pids, p.PID)
		}
	}
	return pids
}

// tally counts frames, as the bytes that a program writes.
type tally struct{ atomic.Int64 }

func (t *tally) Write(p []byte) (int, error) { t.Add(int64(len(p))); return len(p), nil }

// await waits until n frames are counted.
func (v videoBench) await(t *tally, n int64) {
	v.agent.await(v.ctx, func(context.Context) error {
		if got := t.Load(); got < n {
			return fmt.Errorf("%d of %d frames have arrived", got, n)
		}
		return nil
	})
}

// consume counts the frames of the sources in one group.
func (v videoBench) consume(sources string) *tally {
	ctx, cancel := context.WithCancel(v.ctx)
	consumer := must(v.agent.api.Consume(ctx, client.Consume{Sources: []string{sources}, KeepLast: 10}))
	frames, done := new(tally), make(chan struct{})
	go func() {
		defer close(done)
		for _, err := range consumer.All() {
			if err != nil {
				return
			}
			frames.Add(1)
		}
	}()
	v.cleanup(func() error { cancel(); <-done; consumer.Close(); return nil })
	return frames
}

// program starts bench_video.py, and returns its process ID.
func (v videoBench) program(frames *tally, args ...string) int {
	cmd := command(v.python, append([]string{filepath.Join(v.scripts, "bench_video.py")}, args...),
		"FRAMEDB_ADDR=unix://"+v.agent.socket)
	cmd.Stdout, cmd.Stderr = frames, os.Stderr
	check(cmd.Start())
	v.cleanup(func() error { cmd.Process.Kill(); cmd.Wait(); return nil })
	return cmd.Process.Pid
}

// window returns the frames per second, and the cores that each set of processes uses.
func (v videoBench) window(frames *tally, sets ...[]int) (rate float64, cores []float64) {
	start, before := time.Now(), frames.Load()
	for _, pids := range sets {
		cores = append(cores, cpuTime(pids...).Seconds())
	}
	retry.Sleep(v.ctx, videoWindow)
	check(v.ctx.Err())
	took := time.Since(start).Seconds()
	for i, pids := range sets {
		cores[i] = (cpuTime(pids...).Seconds() - cores[i]) / took
	}
	return float64(frames.Load()-before) / took, cores
}

func (v videoBench) jpegCamera(url string) {
	if v.skips("JPEG camera") {
		return
	}
	v.addCamera("jpeg", inRedis, url, wire.IngestionSpec{FPS: 5, Sizes: []string{"1920x1080", "640x360"}})
	frames := v.consume("jpeg")
	v.await(frames, 10)
	rate, cores := v.window(frames, []int{v.agent.Pid}, v.decoders(v.agent.Pid))
	v.report("video: agent's processor time beyond ffmpeg's, JPEG camera", 100*cores[0]/cores[1], "%", goal{upper: 25},
		fmt.Sprintf("%.1f fps in two sizes; agent %.3f cores, ffmpeg %.3f", rate, cores[0], cores[1]))
}

// reportMemory leaves out shared memory, which has a limit of its own.
func (v videoBench) reportMemory(phase string) {
	status := must(must(procfs.NewProc(v.agent.Pid)).NewStatus())
	v.report("video: agent's own memory "+phase, float64(status.RssAnon)/(1<<20), "MiB", goal{}, fmt.Sprintf("and %d MiB of shared memory", status.RssShmem>>20))
}

// manyCameras adds cameras until a group gets less than 95 % of their frames.
func (v videoBench) manyCameras() {
	if v.skips("cameras of 640x360") {
		return
	}
	url := videotest.NewCamera(v, scene(640, 360, "500k"), "").URL()
	frames, held, detail := v.consume("small-*"), 0, ""
	for cameras := 0; cameras == held && cameras < 96; {
		for range 16 {
			cameras++
			v.addCamera(wire.SourceID(fmt.Sprint("small-", cameras)), inRedis, url, wire.IngestionSpec{FPS: 5})
		}
		v.await(frames, frames.Load()+int64(25*cameras)) // five seconds, in which the new ones connect
		rate, cores := v.window(frames, []int{v.agent.Pid}, v.decoders(v.agent.Pid))
		if detail = fmt.Sprintf("in steps of 16; with %d: %.0f fps, agent %.2f cores, ffmpeg %.2f", cameras, rate, cores[0], cores[1]); rate >= 0.95*5*float64(cameras) {
			held = cameras
		}
		if cameras <= 32 {
			v.reportMemory(fmt.Sprintf("with %d cameras", cameras))
		}
	}
	v.report("video: cameras of 640x360 at 5 of 25 fps, one group", float64(held), "cameras", goal{}, detail)
}
