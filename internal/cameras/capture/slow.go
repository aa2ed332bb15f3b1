package capture

import (
	"fmt"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
)

// slowReport is how long a frame that was lost to slow decoding is the camera's trouble.
const slowReport = time.Minute

// noteSlowness counts the frames before f that were not decoded, and notes if decoding is too slow.
func (c *cameraRun) noteSlowness(f *video.Frame) {
	if !f.Late && f.Missed == 0 && f.Effort == video.DecodeAsAsked {
		return
	}

	c.update(func(s *fetchStatus) {
		s.Camera.Frames += int64(f.Missed)
		c.slowAt, c.effort = time.Now(), f.Effort
	})
	c.drop(f.Missed, nil)
}

// slownessLocked returns the trouble of a camera whose decoding has just been too slow, or nil.
func (c *cameraRun) slownessLocked() error {
	if c.slowAt.IsZero() || time.Since(c.slowAt) >= slowReport {
		return nil
	}

	consequence := "old frames are dropped"
	switch c.effort {
	case video.DecodeKeyframes:
		consequence = "only keyframes are decoded for now"
	case video.DecodeNothing:
		consequence = "the camera is only recorded for now"
	}
	return fmt.Errorf("%s, so %s: %s", wire.CauseTooSlow, consequence, video.SlowRemedy)
}
