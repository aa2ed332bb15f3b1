package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/procfs"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/internal/testkit/videotest"
)

const (
	segmentLength = 10 * time.Second
	// maxSegmentRounds limits a measurement. Each round is one segment of each camera.
	maxSegmentRounds = 9
)

// recordingCost is what the agent, its ffmpeg processes and the database use together.
type recordingCost struct {
	cores   float64
	written float64 // bytes, for each stored one
}

// measureRecording records cameras of 4 Mbit/s without decoding them, into a bucket and into an instance.
func measureRecording(b *bench) {
	url := videotest.NewCamera(videoBench{bench: b}, scene(1280, 720, "4M"), "").URL()
	bucket := b.record(url, &wire.Bodies{})
	instance := b.record(url, nil)

	b.report("recording: bytes written for a byte, bucket", bucket.written, "×", goal{upper: 1.7}, fmt.Sprintf("instance: %.2f", instance.written))
	b.report(fmt.Sprintf("recording: processor time for %d cameras, bucket against instance", b.cameras), bucket.cores/instance.cores, "×", goal{upper: 0.7},
		fmt.Sprintf("%.1f %% of a core; instance: %.1f %%", 100*bucket.cores, 100*instance.cores))
}

// record measures a new agent, from the time when each camera has stored its first segment.
func (b *bench) record(url string, bodies *wire.Bodies) (cost recordingCost) {
	v := videoBench{bench: b}
	v.step(func() {
		v.agent = b.newAgent()
		b.start(v.agent)
		b.createCluster(v.agent, 1)
		must(v.agent.api.CreateStorage(b.ctx, wire.CreateStorage{ID: "archive", StorageSpec: wire.StorageSpec{NodeTag: benchTag, Bodies: bodies}}, timeout))
		archive := must(v.agent.api.Objects(b.ctx, "archive"))
		for i := range b.cameras {
			v.addCamera(wire.SourceID(fmt.Sprint("camera-", i)), inRedis, url, wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "archive", Only: true}})
		}

		stored := v.awaitSegments(archive, b.cameras)
		pids := slices.Concat([]int{v.agent.Pid}, v.decoders(v.agent.Pid), v.agent.serverPIDs("mariadbd"))
		start, cpu, written := time.Now(), cpuTime(pids...), bytesToDisk(pids)

		rounds := min(b.rounds, maxSegmentRounds)
		retry.Sleep(b.ctx, time.Duration(rounds)*segmentLength-time.Second)
		stored = v.awaitSegments(archive, b.cameras*(1+rounds)) - stored

		cost.cores = (cpuTime(pids...) - cpu).Seconds() / time.Since(start).Seconds()
		cost.written = float64(bytesToDisk(pids)-written) / float64(stored)
	})
	return cost
}

// awaitSegments returns the bytes of the segments once there are n. It lists seldom, because that is measured too.
func (v videoBench) awaitSegments(archive *objects.Store, n int) (bytes int64) {
	v.agent.await(v.ctx, func(ctx context.Context) error {
		page, err := archive.List(ctx, objects.ListOptions{Prefix: "recordings/", Limit: 1000})
		if err != nil || len(page.Objects) < n {
			retry.Sleep(ctx, time.Second/2)
			return fmt.Errorf("%d of %d segments are stored: %v", len(page.Objects), n, err)
		}

		for _, o := range page.Objects {
			bytes += o.Size
		}
		return nil
	})
	return bytes
}

// bytesToDisk returns what the processes have written, less what was deleted before it reached the disk.
func bytesToDisk(pids []int) (bytes int64) {
	for _, pid := range pids {
		io := must(must(procfs.NewProc(pid)).IO())
		bytes += int64(io.WriteBytes) - io.CancelledWriteBytes
	}
	return bytes
}
