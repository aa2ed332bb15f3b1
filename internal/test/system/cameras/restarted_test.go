package cameras

import (
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestCameraMarksTheFirstFrameOfANewConnection(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{}, "")
	p := agenttest.StartWithSource(t)
	p.Framedb("camera add gate --pixels jpeg --sizes 128x72 --wait 2m "+server.URL(), 0)

	consumer, err := p.Client().Consume(t.Context(), client.Consume{Group: "g", Sources: []string{"gate"}, KeepLast: 10000})
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()

	p.Framedb("camera update gate --sizes 64x36 --wait 2m", 0)
	for f, err := range consumer.All() {
		if err != nil {
			t.Fatal(err)
		}
		if _, size, _ := wire.ParseDataKey(f.Key); size == "64x36" {
			if !f.Restarted {
				t.Errorf("got %+v as the first frame of the second connection, want restarted", f.ConsumedFrame)
			}
			return
		}
	}
}
