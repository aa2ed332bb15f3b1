package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

const (
	busyPrograms = 24
	busyWindow   = 2 * time.Minute
	// busyFrames is the length of the camera's loop. A frame would have to be that old to be mistaken.
	busyFrames = 15 * sceneFrames
)

// measureBusy measures cameras beside busy programs, and the cost of a recording's own connection.
func measureBusy(b *bench) {
	v := videoBench{bench: b}
	v.step(func() { v.busyCamera(640, 360, "500k") })
	v.step(func() { v.busyCamera(1920, 1080, "4M") })
	v.step(v.secondConnection)
}

// withArchive returns a bench with a new agent that has a cluster and the bucket "archive".
func (v videoBench) withArchive() videoBench {
	v.agent = v.newAgent()
	v.start(v.agent)
	v.createCluster(v.agent, 1)
	must(v.agent.api.CreateStorage(v.ctx, wire.CreateStorage{ID: "archive", StorageSpec: wire.StorageSpec{NodeTag: benchTag, Bodies: &wire.Bodies{}}}, timeout))
	return v
}

// busyCamera records a default camera, and compares the times of its frames with their captures.
func (v videoBench) busyCamera(width, height int, bitRate string) {
	size := fmt.Sprintf("%dx%d", width, height)
	name := fmt.Sprintf("busy: %s beside %d programs", size, busyPrograms)
	if v.skips(name) {
		return
	}

	spec := scene(width, height, bitRate)
	spec.Frames = busyFrames
	camera := videotest.NewCamera(v, spec, "")
	v = v.withArchive()
	api := v.agent.api
	must(api.AddCamera(v.ctx, "gate", wire.AddCamera{CameraSettings: wire.CameraSettings{URL: camera.URL(), Record: "archive"}}, timeout))

	window := busyWindow
	if v.small {
		window /= 3
	}

	var frames int
	var worst time.Duration
	var status wire.Camera
	plays := camera.Plays.Load()
	period := wire.Period{From: time.Now(), To: time.Now().Add(window)}
	v.step(func() {
		v.crowdAgent()
		frames, worst = v.timeErrors(camera, size, period.To)
		status = must(api.Cameras(v.ctx))[0]
	})

	v.report(name+": largest error of a frame's time", worst.Seconds(), "s", goal{upper: 0.5},
		fmt.Sprintf("%d frames in %v, %d dropped, %d new connections, %d failures; %s", frames, window, status.Status.Dropped, camera.Plays.Load()-plays, status.Status.Restarts, status.Trouble))

	share, gaps := v.recordedShare("gate", period)
	v.report(name+": recorded", 100*share, "%", goal{lower: 99}, fmt.Sprintf("of the camera's pictures; %d gaps; the camera has discarded %d packets for slow connections", gaps, camera.Overflows.Load()))
}

// crowdAgent moves the agent and its ffmpeg processes to one core, and starts busy programs there.
func (v videoBench) crowdAgent() {
	var allowed, one unix.CPUSet
	check(unix.SchedGetaffinity(0, &allowed))
	for core := 0; one.Count() == 0; core++ {
		if allowed.IsSet(core) {
			one.Set(core)
		}
	}

	pids := append(v.decoders(v.agent.Pid), v.agent.Pid)
	for range busyPrograms {
		cmd := command("sh", []string{"-c", "while :; do :; done"})
		check(cmd.Start())
		v.cleanup(func() error { cmd.Process.Kill(); cmd.Wait(); return nil })
		pids = append(pids, cmd.Process.Pid)
	}

	for _, pid := range pids {
		for _, thread := range must(procfs.AllThreads(pid)) {
			if err := unix.SchedSetaffinity(thread.PID, &one); !errors.Is(err, unix.ESRCH) {
				check(err)
			}
		}
	}
}

// benchTB lets videotest.Number fail a measurement.
type benchTB struct{ testing.TB }

func (benchTB) Helper()                           {}
func (benchTB) Fatalf(format string, args ...any) { check(fmt.Errorf(format, args...)) }

// timeErrors takes the frames of the source "gate" until end, and returns the largest error of their times.
func (v videoBench) timeErrors(camera *videotest.Camera, size string, end time.Time) (frames int, worst time.Duration) {
	ctx, cancel := context.WithDeadline(v.ctx, end)
	defer cancel()
	consumer := must(v.agent.api.Consume(v.ctx, client.Consume{Sources: []string{"gate"}}))
	defer consumer.Close()

	for {
		taken, err := consumer.Take(ctx, 1)
		if ctx.Err() != nil {
			break
		}
		check(err)

		for _, f := range taken {
			captured := camera.Captured(videotest.Number(benchTB{}, size, f.Data))
			frames, worst = frames+1, max(worst, f.Time.Sub(captured).Abs())
		}
	}
	if frames == 0 {
		check(errors.New("no frame has arrived"))
	}
	return frames, worst
}

// recordedShare counts pictures, so that video which is filed across too long a time does not count.
func (v videoBench) recordedShare(source wire.SourceID, p wire.Period) (share float64, gaps int) {
	// The first connection may still have a backlog, and the last segment is open.
	retry.Sleep(v.ctx, 3*segmentLength)
	found := must(v.agent.api.Recording(v.ctx, source, p, true))

	var pictures float64
	for _, s := range found.Segments {
		length := s.To.Sub(s.From)
		inside := length - max(p.From.Sub(s.From), 0) - max(s.To.Sub(p.To), 0)
		pictures += float64(s.Frames) * inside.Seconds() / length.Seconds()
	}
	return pictures / (25 * p.To.Sub(p.From).Seconds()), len(found.Gaps)
}

// secondConnection compares what a record URL adds to a decoded camera with a camera that is only recorded.
func (v videoBench) secondConnection() {
	const name = "busy: processor time of a second connection, against --record-only"
	if v.skips(name) {
		return
	}

	sub := videotest.NewCamera(v, videotest.Spec{FPS: 5}, "").URL() // cheap, so that its noise is small
	main := videotest.NewCamera(v, scene(1280, 720, "4M"), "").URL()
	v = v.withArchive()
	for i := range v.cameras {
		v.mapSource(v.agent.api, recordedCamera(i), []byte(inRedis))
	}

	idle := v.coresWith(nil)
	only := v.coresWith(&wire.IngestionSpec{Camera: &wire.IngestCamera{URL: main}, Record: &wire.IngestRecord{Instance: "archive", Only: true}}) - idle
	decoded := v.coresWith(&wire.IngestionSpec{Camera: &wire.IngestCamera{URL: sub}})
	second := v.coresWith(&wire.IngestionSpec{Camera: &wire.IngestCamera{URL: sub}, Record: &wire.IngestRecord{Instance: "archive", URL: main}}) - decoded

	v.report(name, second/only, "×", goal{upper: 1.2}, fmt.Sprintf("%.1f %% of a core for %d cameras; --record-only: %.1f %%", 100*second, v.cameras, 100*only))
}

// coresWith gives all cameras the settings, unless they are nil, and returns the cores that the agent and its ffmpeg processes use.
func (v videoBench) coresWith(spec *wire.IngestionSpec) float64 {
	if spec != nil {
		for i := range v.cameras {
			must(v.agent.api.PutIngestion(v.ctx, recordedCamera(i), *spec))
		}
		v.agent.await(v.ctx, v.allStream)
	}

	pids := append(v.decoders(v.agent.Pid), v.agent.Pid)
	start, before := time.Now(), cpuTime(pids...)
	retry.Sleep(v.ctx, time.Duration(min(v.rounds, 3))*segmentLength)
	return (cpuTime(pids...) - before).Seconds() / time.Since(start).Seconds()
}

// allStream returns nil once all connections of all cameras have their current settings and video.
func (v videoBench) allStream(ctx context.Context) error {
	retry.Sleep(ctx, time.Second)
	cameras, err := v.agent.api.Cameras(ctx)
	if slices.ContainsFunc(cameras, func(c wire.Camera) bool {
		lacksSecond := c.Record != nil && c.Record.URL != "" && c.Status.RecordState != wire.CameraStreaming
		return lacksSecond || c.Status.State != wire.CameraStreaming || c.Status.ModifyIndex != c.ModifyIndex
	}) {
		return errors.New("a camera is not streaming")
	}
	return err
}
