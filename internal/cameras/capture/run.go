package capture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/actors/task"
	client "github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/demand"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

const (
	// cameraBacklog is the number of decoded frames that may wait for Ingest. More are dropped.
	cameraBacklog = 256
	// rateWindow is the time over which a camera's rate is measured.
	rateWindow = 5 * time.Second
	// damageReport is how long a decoding error is the camera's trouble.
	damageReport = time.Minute
)

// errNoRoom is the trouble of a camera whose frames find no memory.
var errNoRoom = errors.New("frames are dropped, because ingest_memory_bytes is full or their target is too slow")

// cameraRun ingests the frames of a camera, across reconnections, until the camera is stopped or
// suspended. A camera cannot wait, so frames that cannot be ingested at once are dropped and counted.
type cameraRun struct {
	*fetcher
	backlog    chan cameraFrame
	unrecorded atomic.Bool    // the recorder has refused the current connection
	frameTimes []time.Time    // the times of the frames in rateWindow
	missed     groupstore.Gap // since the latest frame that entered the backlog
	damagedAt  time.Time      // guarded by mu: the latest decoding error
	slowAt     time.Time      // guarded by mu: the latest sign that decoding is too slow
	effort     video.Effort   // guarded by mu: at that time

	gate demand.Gate
	// Only store uses these:
	sessions []string                             // that may get the next frame
	demandAt time.Time                            // when they were last asked for
	gaps     map[ingest.TargetName]groupstore.Gap // that are not reported yet
}

// runCamera returns when ctx has ended and ffmpeg is gone.
func (f *fetcher) runCamera(ctx context.Context) {
	in := f.settings
	c := &cameraRun{fetcher: f, backlog: make(chan cameraFrame, cameraBacklog)}
	c.gate.Consumers = f.cfg.Consumers
	camera := &video.Camera{
		Address: in.Address, Trust: in.Trust, RecordOnly: in.Record.Only, Deliver: c.deliver, Failed: c.failed, Record: c.record,
		Options: video.Options{
			FFmpeg: c.cfg.FFmpeg, HWAccel: c.cfg.HWAccel, FPS: in.FPS, Keyframes: in.Keyframes, Rotate: in.Rotate, Fit: in.Fit,
			Pixels: in.Pixels, Sizes: strings.Fields(in.Sizes), DirectRead: c.cfg.DirectRead, Alloc: c.alloc,
			Skip: func() bool { return c.gate.Skips(time.Now()) },
		},
	}
	c.update(func(s *fetchStatus) { s.Camera.State, s.Camera.Cause, s.Trouble = wire.CameraConnecting, "", nil })
	task.Run(ctx, func(ctx context.Context) {
		defer close(c.backlog)
		c.connect(ctx, camera)
	}, c.store)
}

// pictureMemory is the ingestion memory of one picture.
type pictureMemory struct {
	*ingest.Grant
	data []byte
}

func (g pictureMemory) Bytes() []byte { return g.data }

func (c *cameraRun) alloc(size string, n int) video.Buffer {
	grant, data, err := c.service.Reserve(c.source, size, n)
	if err != nil {
		return nil
	}
	return pictureMemory{grant, data}
}

func (c *cameraRun) record() video.Recording {
	to := c.settings.Record
	if c.cfg.Recorder == nil || to.Instance == "" {
		return nil
	}
	recording, err := c.cfg.Recorder.Begin(c.source, to)
	if c.unrecorded.Store(err != nil); err != nil {
		c.log.Warn("the camera runs without recording", "err", err)
		return nil
	}
	return recording
}

func (c *cameraRun) failed(reason *video.Failure) {
	if reason.Cause == wire.CauseNoFFmpeg || reason.Cause == wire.CauseBadFFmpeg {
		reason.Cause += " on " + string(c.cfg.Node)
	}
	if c.current().Camera.Cause != reason.Cause {
		c.log.Warn("the camera is down; reconnecting", "err", reason)
	}
	c.frameTimes = nil
	c.restarts.Inc()
	c.update(func(s *fetchStatus) {
		s.Camera.State, s.Camera.Cause, s.Camera.FPS, s.Trouble = wire.CameraDown, reason.Cause, 0, reason
		s.Camera.Restarts++
	})
}

func (c *cameraRun) deliver(f video.Frame, size string) {
	begins := c.frameTimes == nil
	if begins {
		c.log.Info("the camera is streaming", "size", size)
	}
	if begins || f.First { // some reconnections are no failure
		c.missed.Restarted = true
	}
	for len(c.frameTimes) > 1 && f.Time.Sub(c.frameTimes[0]) > rateWindow {
		c.frameTimes = c.frameTimes[1:]
	}
	if !begins && f.Time.Before(c.frameTimes[0]) { // the clock was set back
		c.frameTimes = c.frameTimes[:0]
	}
	c.frameTimes = append(c.frameTimes, f.Time)
	c.decodeErrors.Add(float64(f.Errors))
	c.update(func(s *fetchStatus) {
		if s.Camera.Frames++; begins {
			s.Camera.State, s.Camera.Cause, s.Camera.Size, s.Trouble = wire.CameraStreaming, "", size, nil
			s.Camera.SendsJPEG = f.FromJPEG
		}
		s.Camera.PixelPath, s.Camera.PixelPathReason = c.pixelPath(f.Fallback)
		if s.Camera.DecodeErrors += int64(f.Errors); f.Errors > 0 {
			c.damagedAt = time.Now()
		}
		if span := f.Time.Sub(c.frameTimes[0]); span > 0 {
			s.Camera.FPS = float64(len(c.frameTimes)-1) / span.Seconds()
		}
	})
	c.noteSlowness(&f)

	switch {
	case c.settings.Record.Only:
	case f.Damaged || f.Late:
		c.drop(1, nil)
	case (f.Pictures == nil && !f.Skipped) || len(c.backlog) == cap(c.backlog):
		f.Release()
		c.drop(1, errNoRoom)
	default:
		c.backlog <- cameraFrame{f, c.missed}
		c.missed = groupstore.Gap{}
	}
}

// pixelPath returns the fields of wire.CameraStatus that say how raw pixels leave ffmpeg.
func (c *cameraRun) pixelPath(fallback error) (path, reason string) {
	switch {
	case c.settings.Pixels != wire.PixelsBGR24:
		return "", ""
	case !c.cfg.DirectRead:
		return "socket", "the setting ffmpeg_direct_read is off"
	case fallback != nil:
		return "socket", fallback.Error()
	}
	return "direct", ""
}

// finished counts dropped frames. Their reason is the camera's trouble until frames are stored.
// Without a reason, the trouble is slow decoding, recent decoding errors, or both.
func (c *cameraRun) finished(dropped int, cause error) {
	c.dropped.Add(float64(dropped))
	c.update(func(s *fetchStatus) {
		if cause == nil {
			cause = c.decodingTroubleLocked(s.Camera.DecodeErrors)
		}
		if s.Camera.Dropped += int64(dropped); s.Camera.State == wire.CameraStreaming {
			s.Trouble = cause
		}
	})
}

// decodingTroubleLocked names both causes if both apply, because each has its own remedy.
func (c *cameraRun) decodingTroubleLocked(decodeErrors int64) error {
	slow := c.slownessLocked()
	if c.damagedAt.IsZero() || time.Since(c.damagedAt) >= damageReport {
		return slow
	}

	damaged := fmt.Errorf("its video arrives damaged, with %d decoding errors so far: check its network, or lower its bit rate", decodeErrors)
	if slow != nil {
		return fmt.Errorf("%w. Also, %w", slow, damaged)
	}
	return damaged
}

// store ingests the backlog until it is closed.
func (c *cameraRun) store(ctx context.Context) {
	for first := range c.backlog {
		batch := []cameraFrame{first}
		for range len(c.backlog) {
			batch = append(batch, <-c.backlog)
		}

		// Skipped frames are counted in their place, so that the next stored one reports them.
		for len(batch) > 0 {
			n := 1
			for n < len(batch) && batch[n].Skipped == batch[0].Skipped && batch[n].gap == (groupstore.Gap{}) {
				n++
			}

			c.addGap(batch[0].gap)
			c.reportGaps(ctx)
			if batch[0].Skipped {
				c.countSkipped(ctx, n)
			} else {
				c.storeBatch(ctx, batch[:n])
			}
			batch = batch[n:]
		}
		c.checkDemand(ctx)
	}
}

func (c *cameraRun) storeBatch(ctx context.Context, batch []cameraFrame) {
	raw := c.settings.Pixels == wire.PixelsBGR24
	var grant *ingest.Grant
	frames := make([]client.Frame, len(batch))
	for i, f := range batch {
		if frames[i].Time = f.Time; raw {
			frames[i].Format = string(wire.PixelsBGR24)
		}
		if f.Unpadded != "" {
			frames[i].Meta = fmt.Sprintf(`{"unpadded_size":%q}`, f.Unpadded)
		}
		for _, p := range f.Pictures {
			frames[i].Sizes = append(frames[i].Sizes, client.Size{Name: p.Size, Data: p.Data})
			grant = grant.Add(p.Buffer.(pictureMemory).Grant)
		}
	}
	results, err := c.service.Ingest(ctx, c.source, frames, ingest.Options{Grant: grant, Level: client.Level{NoSpool: raw}})
	failed := slices.DeleteFunc(results, func(r client.Result) bool { return r.Error == nil })
	switch {
	case ctx.Err() != nil: // the service finishes what it has accepted
	case err != nil:
		c.storeFailed(len(frames), err)
	case len(failed) > 0:
		c.storeFailed(len(failed), failed[0].Error)
	default:
		c.finished(0, nil)
	}
}
