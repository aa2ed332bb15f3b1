package video

import (
	"os/exec"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// teardownTimeout is how long ffmpeg may take to end a session of RTSP. Before that, it gets half
// as long to open its input.
const teardownTimeout = wire.CameraKilledWithin * 2 / 3

// session is what ffmpeg has at an RTSP camera. Without a TEARDOWN, the camera may keep it for a
// minute, and refuse another one meanwhile.
type session struct {
	timeout time.Duration
	opened  <-chan struct{} // closed when ffmpeg has written a header
}

// endInOrder makes the end of cmd's context ask ffmpeg to exit, and kill it only if it does not.
// reaped is closed after cmd.Wait.
func (s *session) endInOrder(cmd *exec.Cmd, reaped <-chan struct{}) {
	kill := cmd.Cancel
	cmd.WaitDelay += 2 * s.timeout

	// cmd.Wait waits for this function, so it must not wait for the process.
	cmd.Cancel = func() error {
		go func() {
			// While ffmpeg opens its input, a signal also interrupts the TEARDOWN.
			select {
			case <-reaped:
				return
			case <-s.opened:
			case <-time.After(s.timeout / 2):
			}

			terminate(cmd)
			select {
			case <-reaped:
			case <-time.After(s.timeout):
				_ = kill() // it may just have exited
			}
		}()
		return nil
	}
}
