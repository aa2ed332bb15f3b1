package sources

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func TestIngestRatesAreComputedFromCounters(t *testing.T) {
	before := wire.IngestStatus{Lanes: []wire.IngestLane{{Source: "a", Frames: 10, Bytes: 100}, {Source: "b", Frames: 50}}}
	after := wire.IngestStatus{Lanes: []wire.IngestLane{{Source: "a", Frames: 30, Bytes: 300}, {Source: "b", Frames: 8}, {Source: "c", Frames: 4}}}
	now := ratesOf(before, after, 2)
	if fmt.Sprint(now.FramesPerSecond, now.BytesPerSecond) != "[10 4 2] [100 0 0]" {
		t.Errorf("rates %v %v", now.FramesPerSecond, now.BytesPerSecond)
	}
}

func TestIngestStatusShowsPartitions(t *testing.T) {
	f := newFakeAPI(t)
	f.Answer("GET /v1/ingest", wire.IngestStatus{Node: "node1", SpoolFrames: 5, LagMS: 2500,
		Lanes: []wire.IngestLane{{Source: "cam-1", Target: "tag:node-1", SpoolFrames: 5, LagMS: 2500, Trouble: "no master"}},
		Inputs: []wire.IngestInput{{Source: "cam-1", Directory: &wire.IngestDirectory{Node: "node1", Path: "/in"}, Trouble: "no such directory"},
			{Source: "cam-2", Queue: &wire.IngestQueue{Kind: wire.QueueList, Cluster: "c", Key: "q"}, Refused: 3, Refusal: "too large"}}})
	o := clitest.Fixture{API: f}.Run(t, "ingest", "status", "cam-1")
	for _, want := range []string{"lag 2.5s", "no master", "/in on node1", "no such directory", "list q in c", "last refusal: too large"} {
		if o.Code != 0 || !strings.Contains(o.Stdout, want) {
			t.Errorf("exit %d, without %q: %s %s", o.Code, want, o.Stdout, o.Stderr)
		}
	}
}

func TestCameraTableSaysWhyRecordURLGivesNoVideo(t *testing.T) {
	var out strings.Builder
	s := command.Session{App: &command.App{}, Out: &out}
	status := wire.CameraStatus{State: wire.CameraStreaming, RecordState: wire.CameraDown, RecordTrouble: "login refused"}

	cameraTable(&s, []wire.IngestInput{{Source: "gate", Camera: &status}})
	if want := "its record URL gives no video: login refused"; !strings.Contains(out.String(), want) {
		t.Errorf("got %q, want %q in it", out.String(), want)
	}
}
