package capture

import (
	"context"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/retry"
)

// recordRetry is the pause between two attempts to record a camera that runs unrecorded.
const recordRetry = 2 * time.Second

// run runs a camera until ctx ends. Only a new connection can be recorded, so it connects
// again once the recorder accepts a camera that it has refused.
func (c *cameraRun) run(ctx context.Context, camera *video.Camera) {
	if c.settings.Record.Instance == "" {
		camera.Run(ctx)
	}
	for ctx.Err() == nil {
		connected, reconnect := context.WithCancel(ctx)
		task.Run(connected, camera.Run, func(ctx context.Context) {
			defer reconnect()
			c.awaitRecorder(ctx)
		})
		reconnect()
	}
}

// awaitRecorder returns when an unrecorded connection could be recorded, or ctx ends.
func (c *cameraRun) awaitRecorder(ctx context.Context) {
	for retry.Sleep(ctx, retry.NextTick(recordRetry)) {
		if !c.unrecorded.Load() {
			continue
		}
		if trial, err := c.cfg.Recorder.Begin(c.source, c.settings.Record); err == nil {
			trial.End()
			if c.unrecorded.Swap(false) {
				return
			}
		}
	}
}
