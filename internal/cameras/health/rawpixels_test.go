package health

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestRawPixelsFromOtherNodesGetANotice(t *testing.T) {
	now, store := time.Now(), state.New()
	spec := wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9"}, Pixels: wire.PixelsBGR24}
	entry, _ := state.Encode(state.PutIngestion{Source: "gate", Spec: spec}, "", now)
	store.Apply(1, entry)

	var a RawPixels
	for _, c := range []struct {
		perSecond int64
		notices   int
	}{{45e6, 0}, {55e6, 1}, {0, 0}} {
		for range 25 {
			a.Fetched.Add("gate", c.perSecond, now)
			a.Fetched.Add("no-camera", 1e9, now)
			now = now.Add(time.Second)
		}
		if got := a.rawPixelFindings(store.View(), nil, now); len(got) != c.notices {
			t.Errorf("at %d bytes a second: got %+v, want %d notices", c.perSecond, got, c.notices)
		}
	}
}
