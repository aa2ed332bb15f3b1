package main

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/jpeg"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// storedBench is an agent with a cluster, and with the persistent instance "archive".
type storedBench struct {
	videoBench
	db      *client.FrameDB
	archive *objects.Store
}

// measureStored measures how programs take stored videos and recordings. The names of the rows that
// depend on the machine's load have the word "rate", and those of the others "bytes".
func measureStored(b *bench) {
	s := storedBench{videoBench: videoBench{bench: b, agent: b.newAgent()}}
	b.start(s.agent)
	b.createCluster(s.agent, 1)
	b.mapSource(s.agent.api, benchSource, []byte(`{"groups":true,"ref_count":1}`))
	must(s.agent.api.CreateStorage(b.ctx, wire.CreateStorage{ID: "archive", StorageSpec: wire.StorageSpec{NodeTag: benchTag}}, timeout))
	s.db, s.archive = must(client.Open(b.ctx, configFor(s.agent))), must(s.agent.api.Objects(b.ctx, "archive"))
	b.cleanup(s.db.Close)

	s.compareDecoding()
	_, size := s.storeVideo("hour.mp4", scene(320, 180, "250k"), time.Hour)
	s.compareOpen("hour.mp4", size)
	if name := "bytes read for the last 10 s of an hour's video"; !b.skips(name) {
		read := s.ingest(250, "--objects archive/hour.mp4 --from 59:50 --sizes 32x18").read
		b.report(name, 100*float64(read)/float64(size), "%", goal{upper: 5}, fmt.Sprintf("%.1f of %.0f MB", float64(read)/1e6, float64(size)/1e6))
	}
	s.compareMemory("ingest, a period of 300 s against 30 s", func(scale int) float64 {
		return s.ingest(750*scale, fmt.Sprint("--objects archive/hour.mp4 --to ", 30*scale)).peakMiB
	})
	s.compareMemory("ingest, a folder of 2,000 pictures against 200", func(scale int) float64 {
		var picture bytes.Buffer
		check(jpeg.Encode(&picture, image.NewGray(image.Rect(0, 0, 1280, 720)), nil))
		for i := range 200 * scale {
			must(s.archive.Put(b.ctx, objects.Key(fmt.Sprintf("%d/%d.jpg", scale, i)), bytes.NewReader(picture.Bytes()), objects.PutOptions{}))
		}
		return s.ingest(200*scale, fmt.Sprintf("--objects archive/%d/ --resume %s/progress.json", scale, b.tempDir())).peakMiB
	})
	s.compareMemory("agent, frames and MP4 of 300 s of a recording against 30 s", s.readRecording)
}

// readRecording records 30 s times scale, and returns the peak memory of a new agent that serves them.
func (s storedBench) readRecording(scale int) (peakMiB float64) {
	must(s.agent.api.PutIngestion(s.ctx, benchSource, wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "archive"}}))
	s.agent.await(s.ctx, func(ctx context.Context) error {
		return errOf(s.agent.api.Group(ctx, wire.GroupName("recording-"+benchSource)))
	})
	start := time.Now().Add(time.Duration(scale-12) * time.Hour).Truncate(time.Second)
	period, recording := wire.Period{From: start, To: start.Add(time.Duration(30*scale) * time.Second)}, s.db.Recording(benchSource)
	s.ingest(750*scale+500, fmt.Sprintf("--objects archive/hour.mp4 --to %d --start %s", 30*scale+20, start.Format(time.RFC3339)))
	isStored := func(ctx context.Context) error {
		found, err := recording.Ranges(ctx, period)
		if err == nil && len(found.Gaps) > 0 {
			return fmt.Errorf("the recording has the gaps %v", found.Gaps)
		}
		return err
	}
	s.agent.await(s.ctx, isStored)
	check(s.agent.stop())
	s.start(s.agent)
	s.agent.await(s.ctx, isStored)

	clip := must(recording.MP4(s.ctx, period, client.RecordingOptions{}))
	defer clip.Close()
	must(io.Copy(io.Discard, clip))
	frames, left := must(recording.Frames(s.ctx, period, client.RecordingOptions{})), 750*scale
	defer frames.Close()
	for _, err := range frames.All() {
		check(err)
		left--
	}
	if left != 0 {
		check(fmt.Errorf("the recording lacks %d frames", left))
	}
	_, peakMiB = memoryMiB(s.agent.Pid)
	return peakMiB
}

// storeVideo repeats a scene without encoding it again. It returns the file, and its size.
func (s storedBench) storeVideo(key objects.Key, spec videotest.Spec, length time.Duration) (string, int64) {
	path := filepath.Join(s.tempDir(), string(key))
	check(video.Run(s.ctx, "", nil, nil, "-stream_loop", fmt.Sprint(int(length.Seconds())*25/sceneFrames-1), "-i", videotest.File(s, spec), "-c", "copy", path))
	file := must(os.Open(path))
	defer file.Close()
	return path, must(s.archive.Put(s.ctx, key, file, objects.PutOptions{})).Size
}

// ingested is what a framedb ingest has used until its last frame.
type ingested struct {
	read    uint64 // bytes, from the instance and from ffmpeg
	peakMiB float64
}

// ingest runs framedb ingest for a consumer that only acknowledges.
func (s storedBench) ingest(frames int, args string) (used ingested) {
	s.step(func() {
		c := must(s.db.Consume(s.ctx, client.Consume{Sources: []string{string(benchSource)}, Group: "bench", UntilEnd: true}))
		s.cleanup(c.Close)
		cmd := command(s.binary, strings.Fields(fmt.Sprintf("--addr unix://%s ingest --source %s --wait-for bench %s", s.agent.socket, benchSource, args)))
		writer := s.startServer(cmd, s.tempDir())
		go func() { // a command that fails early begins no run
			<-writer.exited
			if !cmd.ProcessState.Success() {
				c.Close()
			}
		}()
		left := frames
		for _, err := range c.All() {
			if err != nil {
				break // the command says why
			}
			if left--; left == 0 {
				used.read = must(must(procfs.NewProc(writer.Pid)).IO()).RChar
				_, used.peakMiB = memoryMiB(writer.Pid)
			}
		}
		if <-writer.exited; left != 0 || !cmd.ProcessState.Success() {
			check(fmt.Errorf("ingest %s gave %d of %d frames: %s", args, frames-left, frames, must(os.ReadFile(writer.log))))
		}
	})
	return used
}

func (s storedBench) compareDecoding() {
	const name, frames = "time of decoding a stored video, 720p", 500
	if s.skips(name) {
		return
	}
	path, _ := s.storeVideo("clip.mp4", scene(1280, 720, "4M"), frames/25*time.Second)
	whole := func(args string) side {
		return func(time.Duration) float64 {
			start := time.Now()
			s.ingest(frames, args)
			return frames / time.Since(start).Seconds()
		}
	}
	s.compare(comparison{name: name, peer: "the local file", goal: 1.11, rounds: min(s.rounds, 7), ours: whole("--objects archive/clip.mp4"), theirs: whole(path)})
}

func (s storedBench) compareOpen(key string, size int64) {
	const name = "time of Objects.open, in order"
	if s.skips(name) {
		return
	}
	s.step(func() {
		cmd := command(s.pythonProgram(), []string{filepath.Join(s.scripts, "bench_objects.py"), "unix://" + s.agent.socket, "archive", key})
		cmd.Stderr = os.Stderr
		orders, answers := must(cmd.StdinPipe()), must(cmd.StdoutPipe())
		s.startGroup(cmd)
		read := func(way string) side {
			return func(time.Duration) (rate float64) {
				must(io.WriteString(orders, way+"\n"))
				must(fmt.Fscanln(answers, &rate))
				return rate
			}
		}
		s.compare(comparison{name: name, peer: "stream", goal: 1.25, bytes: int(size), rounds: min(s.rounds, 9), ours: read("open"), theirs: read("stream")})
	})
}

// compareMemory reports the peak memory of a job ten times as large against that of the job.
func (s storedBench) compareMemory(name string, peakMiB func(scale int) float64) {
	if name = "bytes in memory: " + name; !s.skips(name) {
		small, large := peakMiB(1), peakMiB(10)
		s.report(name, large/small, "×", goal{upper: 1.25}, fmt.Sprintf("%.0f MiB; %.0f MiB", large, small))
	}
}
