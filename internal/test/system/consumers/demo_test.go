package consumers

import (
	"errors"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/cameras/demo"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// Real processes on a real agent: one consumer is killed, and its group misses nothing.
func TestDemoSurvivesConsumerKill(t *testing.T) {
	t.Parallel()
	addr := agenttest.Start(t).SocketAddr()
	o := demo.Defaults()
	o.Program = []string{agenttest.Binary(), "demo", "--addr", addr}
	o.Frames, o.FPS, o.Replicas, o.Keep = 60, 30, 1, false
	o.Note = func(line string) { t.Log(line) }
	r, err := demo.Run(t.Context(), client.Config{Addrs: []string{addr}}, o)
	if err := errors.Join(err, r.Err()); err != nil {
		t.Fatalf("%v: %+v", err, r)
	}
	if r.VideoFrames != 75 {
		t.Errorf("%d frames of the video were checked, want 75", r.VideoFrames)
	}
	if again := r.Groups[0].Redelivered; again < 1 || r.Groups[1].Redelivered != 0 || r.RedisFaults != 0 {
		t.Errorf("the killed consumer's frame was not redelivered to its group alone: %+v", r)
	}
}
