package recordings

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestUnstoredVideoOutlastsItsInstance(t *testing.T) {
	t.Parallel()
	fx, lost := newFixture(t), mysqltest.Start(t)
	fx.must(fmt.Sprintf("storage create lost --node-tag node-1 --external %s:%d", lost.Host, lost.Port))
	lost.Kill()

	file := videotest.File(t, videotest.Spec{Frames: 5})
	for _, source := range []string{"gate", "again"} {
		fx.must("recording start " + source + " --to lost")
		fx.must(fmt.Sprintf("ingest --source %s --wait-for recording-%[1]s %s", source, file))
	}
	fx.expectOutput(4, "storage remove lost --yes", "framedb recording start again --to NEW")

	fx.must("recording stop again")
	fx.must("recording stop gate")
	fx.expectOutput(0, "storage remove lost --yes", "To store it elsewhere, run framedb recording start gate --to NEW")
	fx.expectOutput(0, "recording stop gate", "keeps that on its disk")
	fx.expectOutput(0, "recording stop again --discard-unstored", "discarded ")

	fx.agent.FollowOutput("recording stop gate", 0, "framedb recording start", "NEW", "archive")
	fx.agent.AwaitOutput("recording list gate", 0, "frames archive")
	testkit.Eventually(t, func() error {
		if got, err := fx.client.Unstored(t.Context()); err != nil || len(got.Waiting) > 0 {
			return fmt.Errorf("got %+v and %v, want no waiting segment", got, err)
		}
		return nil
	})
}

func TestResultsSayThatTheirEndIsNotStored(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.must("recording start --stage detector --to archive")
	stage := fx.stage("detector", "gate")

	// The first segment ends at once, because the next frame is an hour later.
	var stream bytes.Buffer
	start := time.Now().Add(-2 * time.Hour)
	for _, after := range []time.Duration{0, time.Hour, time.Hour + time.Second} {
		frame := ingest.Frame{Time: start.Add(after), Sizes: []ingest.Size{{Name: "1x1", Data: []byte("x")}}}
		check(t, frame.Write(&stream))
	}
	_, _, err := fx.agent.Request(http.MethodPost, "/v1/ingest/gate", http.Header{"Content-Type": {wire.ContentFrames}}, &stream)
	check(t, err)

	forward := func() {
		got, err := stage.Take(t.Context(), 1)
		check(t, err)
		check(t, got[0].Forward(t.Context(), json.RawMessage(`{"label":"car"}`)))
	}
	forward()
	forward()
	fx.agent.AwaitOutput("recording results detector.gate", 0, "car", "incomplete: the part from")

	forward()
	fx.agent.AwaitOutput("recording results detector.gate", 0, "3 results")
	if out, _ := fx.framedb("recording results detector.gate"); strings.Contains(out, "incomplete") {
		t.Errorf("got %q, want a complete answer", out)
	}
}
