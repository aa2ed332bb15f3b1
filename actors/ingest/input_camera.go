package ingest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/demand"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// CameraInput is a camera and how to decode it. A change of any field needs a new connection.
type CameraInput struct {
	Address         wire.CameraAddress
	Trust           video.Trust
	FFmpeg, HWAccel string
	DirectRead      bool
	Keyframes       bool
	Rotate          int
	Fit             wire.Fit
	FPS             float64
	Pixels          wire.Pixels
	Sizes           string // separated by spaces
	Record          wire.IngestRecord
	RecordAddress   wire.CameraAddress // of Record.URL
	Pinned          bool               // it runs here whoever owns its cluster
}

// Recorder stores the segments that a camera's ffmpeg copies.
type Recorder interface {
	// Begin is called before each connection. After an error, the camera runs unrecorded,
	// and Begin is tried again every few seconds.
	Begin(wire.SourceID, wire.IngestRecord) (video.Recording, error)
}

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

// cameraFetcher ingests the frames of a camera. A camera cannot wait, so frames that cannot be
// ingested at once are dropped and counted.
type cameraFetcher struct {
	*Fetcher
	log        *slog.Logger
	backlog    chan cameraFrame
	unrecorded atomic.Bool    // the recorder has refused the current connection
	frameTimes []time.Time    // the times of the frames in rateWindow
	missed     groupstore.Gap // since the latest frame that entered the backlog
	damagedAt  time.Time      // guarded by mu: the latest decoding error
	slowAt     time.Time      // guarded by mu: the latest sign that decoding is too slow
	effort     video.Effort   // guarded by mu: at that time

	gate demand.Gate
	// Only store uses these:
	sessions []string                      // that may get the next frame
	demandAt time.Time                     // when they were last asked for
	gaps     map[TargetName]groupstore.Gap // that are not reported yet
}

// runCamera returns when ctx has ended and ffmpeg is gone.
func (f *Fetcher) runCamera(ctx context.Context, log *slog.Logger) {
	in := f.Input.Camera
	c := &cameraFetcher{Fetcher: f, log: log.With("camera", in.Address.String()), backlog: make(chan cameraFrame, cameraBacklog)}
	c.gate.Consumers = f.Consumers
	camera := &video.Camera{
		Address: in.Address, Trust: in.Trust, RecordOnly: in.Record.Only, Deliver: c.deliver, Failed: c.failed, Record: c.record,
		Options: video.Options{
			FFmpeg: in.FFmpeg, HWAccel: in.HWAccel, FPS: in.FPS, Keyframes: in.Keyframes, Rotate: in.Rotate, Fit: in.Fit,
			Pixels: in.Pixels, Sizes: strings.Fields(in.Sizes), DirectRead: in.DirectRead, Alloc: c.alloc,
			Skip: func() bool { return c.gate.Skips(time.Now()) },
		},
	}
	c.update(func(s *FetchStatus) { s.Camera.State, s.Camera.Cause, s.Trouble = wire.CameraConnecting, "", nil })
	task.Run(ctx, func(ctx context.Context) {
		defer close(c.backlog)
		c.connect(ctx, camera)
	}, c.store)
}

// Suspended reports that a camera is not running, and why.
func (f *Fetcher) Suspended(cause string) {
	f.update(func(s *FetchStatus) {
		s.Camera.State, s.Camera.Cause, s.Camera.FPS, s.Trouble = wire.CameraDown, cause, 0, errors.New(cause)
	})
}

func (f *Fetcher) update(change func(*FetchStatus)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.status)
}

// pictureMemory is the ingestion memory of one picture.
type pictureMemory struct {
	*Grant
	data []byte
}

func (g pictureMemory) Bytes() []byte { return g.data }

func (c *cameraFetcher) alloc(size string, n int) video.Buffer {
	grant, data, err := c.Service.Reserve(c.Source, size, n)
	if err != nil {
		return nil
	}
	return pictureMemory{grant, data}
}

func (c *cameraFetcher) record() video.Recording {
	to := c.Input.Camera.Record
	if c.Recorder == nil || to.Instance == "" {
		return nil
	}
	recording, err := c.Recorder.Begin(c.Source, to)
	if c.unrecorded.Store(err != nil); err != nil {
		c.log.Warn("the camera runs without recording", "err", err)
		return nil
	}
	return recording
}

func (c *cameraFetcher) failed(reason *video.Failure) {
	if reason.Cause == wire.CauseNoFFmpeg || reason.Cause == wire.CauseBadFFmpeg {
		reason.Cause += " on " + string(c.Service.cfg.Agent)
	}
	if c.Status().Camera.Cause != reason.Cause {
		c.log.Warn("the camera is down; reconnecting", "err", reason)
	}
	c.frameTimes = nil
	c.Service.metrics.cameraRestarts.Inc()
	c.update(func(s *FetchStatus) {
		s.Camera.State, s.Camera.Cause, s.Camera.FPS, s.Trouble = wire.CameraDown, reason.Cause, 0, reason
		s.Camera.Restarts++
	})
}

func (c *cameraFetcher) deliver(f video.Frame, size string) {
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
	c.Service.metrics.cameraDecodeErrors.Add(float64(f.Errors))
	c.update(func(s *FetchStatus) {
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
	case c.Input.Camera.Record.Only:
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
func (c *cameraFetcher) pixelPath(fallback error) (path, reason string) {
	switch {
	case c.Input.Camera.Pixels != wire.PixelsBGR24:
		return "", ""
	case !c.Input.Camera.DirectRead:
		return "socket", "the setting ffmpeg_direct_read is off"
	case fallback != nil:
		return "socket", fallback.Error()
	}
	return "direct", ""
}

// finished counts dropped frames. Their reason is the camera's trouble until frames are stored.
// Without a reason, the trouble is slow decoding, recent decoding errors, or both.
func (c *cameraFetcher) finished(dropped int, cause error) {
	c.Service.metrics.cameraDropped.Add(float64(dropped))
	c.update(func(s *FetchStatus) {
		if cause == nil {
			cause = c.decodingTroubleLocked(s.Camera.DecodeErrors)
		}
		if s.Camera.Dropped += int64(dropped); s.Camera.State == wire.CameraStreaming {
			s.Trouble = cause
		}
	})
}

// decodingTroubleLocked names both causes if both apply, because each has its own remedy.
func (c *cameraFetcher) decodingTroubleLocked(decodeErrors int64) error {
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
func (c *cameraFetcher) store(ctx context.Context) {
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

func (c *cameraFetcher) storeBatch(ctx context.Context, batch []cameraFrame) {
	raw := c.Input.Camera.Pixels == wire.PixelsBGR24
	var grant *Grant
	frames := make([]ingest.Frame, len(batch))
	for i, f := range batch {
		if frames[i].Time = f.Time; raw {
			frames[i].Format = string(wire.PixelsBGR24)
		}
		if f.Unpadded != "" {
			frames[i].Meta = fmt.Sprintf(`{"unpadded_size":%q}`, f.Unpadded)
		}
		for _, p := range f.Pictures {
			frames[i].Sizes = append(frames[i].Sizes, ingest.Size{Name: p.Size, Data: p.Data})
			grant = grant.Add(p.Buffer.(pictureMemory).Grant)
		}
	}
	results, err := c.Service.Ingest(ctx, c.Source, frames, Options{Grant: grant, Level: ingest.Level{NoSpool: raw}})
	failed := slices.DeleteFunc(results, func(r ingest.Result) bool { return r.Error == nil })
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
