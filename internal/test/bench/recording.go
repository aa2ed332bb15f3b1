package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/procfs"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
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
		for i := range b.cameras {
			v.addCamera(recordedCamera(i), inRedis, url, wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "archive", Only: true}})
		}

		stored := v.awaitSegments(1)
		pids := slices.Concat([]int{v.agent.Pid}, v.decoders(v.agent.Pid), v.agent.serverPIDs("mariadbd"))
		start, cpu, written := time.Now(), cpuTime(pids...), bytesToDisk(pids)

		rounds := min(b.rounds, maxSegmentRounds)
		retry.Sleep(b.ctx, time.Duration(rounds)*segmentLength-time.Second)
		stored = v.awaitSegments(1+rounds) - stored

		cost.cores = (cpuTime(pids...) - cpu).Seconds() / time.Since(start).Seconds()
		cost.written = float64(bytesToDisk(pids)-written) / float64(stored)
	})
	return cost
}

func recordedCamera(i int) wire.SourceID { return wire.SourceID(fmt.Sprint("camera-", i)) }

// awaitSegments returns the bytes of all segments once each camera has n. It asks seldom, because that is measured too.
func (v videoBench) awaitSegments(n int) (bytes int64) {
	for i := range v.cameras {
		v.agent.await(v.ctx, func(ctx context.Context) error {
			found, err := v.agent.api.Recording(ctx, recordedCamera(i), wire.Period{}, true)
			if len(found.Segments) < n {
				retry.Sleep(ctx, time.Second/2)
				return fmt.Errorf("%s has %d of %d segments: %v", recordedCamera(i), len(found.Segments), n, err)
			}

			bytes += found.Bytes
			return nil
		})
	}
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
