package capture

import (
	"context"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
)

// connect runs a camera until ctx ends, and beside it the stream of its recording, if that has a URL.
func (c *cameraRun) connect(ctx context.Context, camera *video.Camera) {
	if c.settings.Record.URL == "" {
		c.run(ctx, camera)
		return
	}

	copier := c.splitOffRecording(camera)
	c.setRecordState(wire.CameraConnecting)
	defer c.setRecordState("")
	task.Run(ctx, camera.Run, func(ctx context.Context) { c.run(ctx, copier) })
}

// splitOffRecording returns the copier of the record URL, which records in place of camera.
func (c *cameraRun) splitOffRecording(camera *video.Camera) *video.Camera {
	in := c.settings
	copier := &video.Camera{
		Address: in.recordAddress(), Trust: in.Trust, RecordOnly: true, Options: video.Options{FFmpeg: c.cfg.FFmpeg},
		Record: c.recordWithOffset, Failed: c.recordingFailed,
		Deliver: func(video.Frame, string) { c.setRecordState(wire.CameraStreaming) },
	}
	camera.Record, camera.RecordedApart = nil, true
	if video.SameServer(in.Address, in.RecordAddress) {
		pairStreams(camera, copier)
	}
	return copier
}

// recordAddress returns RecordAddress with the camera's login, which never goes to another host.
func (in *settings) recordAddress() wire.CameraAddress {
	address := in.RecordAddress
	if address.Login == "" && video.SameServer(address, in.Address) {
		address.Login = in.Address.Login
	}
	return address
}

func (c *cameraRun) setRecordState(state wire.CameraState) {
	c.update(func(s *fetchStatus) { s.Camera.RecordState, s.Camera.RecordTrouble = state, "" })
}

func (c *cameraRun) recordingFailed(reason *video.Failure) {
	in := &c.settings
	if reason.Cause == wire.CauseLogin && in.recordAddress().Login == "" {
		reason.Detail = "it gets the camera's login only on the same protocol, host and port: put user:password into the URL"
	}
	if c.current().Camera.RecordState != wire.CameraDown {
		c.log.Warn("the stream of the camera's recording is down; reconnecting", "record_url", in.Record.URL, "err", reason)
	}

	c.update(func(s *fetchStatus) {
		s.Camera.RecordState, s.Camera.RecordTrouble = wire.CameraDown, reason.Error()
		s.Camera.RecordRestarts++
	})
}

func (c *cameraRun) recordWithOffset() video.Recording {
	recording := c.record()
	if recording == nil {
		return nil
	}
	return offsetRecording{recording, time.Duration(c.settings.Record.Offset) * time.Millisecond}
}

// offsetRecording is the recording of a stream whose pictures leave the camera late.
type offsetRecording struct {
	video.Recording
	offset time.Duration
}

func (r offsetRecording) Clock(pts int64, at time.Time) { r.Recording.Clock(pts, at.Add(-r.offset)) }

var (
	_ video.RetimedRecording = offsetRecording{}
	_ video.WatchedRecording = offsetRecording{}
)

func (r offsetRecording) EndBefore(pts int64) {
	if retimed, ok := r.Recording.(video.RetimedRecording); ok {
		retimed.EndBefore(pts)
	}
}

func (r offsetRecording) Respace(lag time.Duration) {
	if retimed, ok := r.Recording.(video.RetimedRecording); ok {
		retimed.Respace(lag + r.offset)
	}
}

func (r offsetRecording) Fail(reason string) {
	if watched, ok := r.Recording.(video.WatchedRecording); ok {
		watched.Fail(reason)
	}
}
