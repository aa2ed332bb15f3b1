package ingest

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestRefusedFramesThatWereAcknowledgedAreCounted(t *testing.T) {
	t.Parallel()
	b := newFixture(t, nil)
	target := b.target("rack-1")
	target.Destination = &gate{Destination: b.memory, refuse: wire.Errorf(wire.CodeTooLarge, "too large")}
	b.routes.set(source, Settings{}, target)
	b.take(received, frame(source, 1))
	b.idle()
	b.take(received, frame(source, 2), frame(source, 3))
	b.idle()
	if n := b.metric("dropped_frames_total"); n != 3 {
		t.Errorf("%v frames were counted as dropped, want 3", n)
	}
}
