package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func TestCameraChangeReportsRecordURLOnce(t *testing.T) {
	const start = "gate is streaming on n1\n"
	for _, c := range []struct {
		state                wire.CameraState
		trouble, want, fails string
	}{
		{state: wire.CameraStreaming, want: "it is recorded in archive for 24h from rtsp://h/...\n"},
		{state: wire.CameraConnecting, want: "an agent is connecting to its record URL: see framedb camera list\n"},
		{state: wire.CameraDown, trouble: "login refused", fails: "--record-url gives no video: login refused"},
	} {
		camera := wire.Camera{Notes: []string{"another note"}}
		camera.Source, camera.Record = "gate", &wire.IngestRecord{Instance: "archive", URL: "rtsp://h/..."}
		camera.Status = wire.CameraStatus{State: wire.CameraStreaming, Node: "n1", RecordState: c.state, RecordTrouble: c.trouble}
		if c.trouble != "" {
			camera.Notes = append(camera.Notes, "warning: nothing is recorded, because its record URL gives no video: "+c.trouble)
		}

		var out strings.Builder
		s := command.Session{App: &command.App{}, Out: &out}
		err := printCamera(&s, &camera, time.Second)
		if want := start + c.want + "another note\n"; out.String() != want {
			t.Errorf("%s: got %q, want %q", c.state, out.String(), want)
		}
		if (err == nil) != (c.fails == "") || (err != nil && !strings.Contains(err.Error(), c.fails)) {
			t.Errorf("%s: got the error %v, want %q", c.state, err, c.fails)
		}
	}
}

func TestCameraChangeSaysHowLongItIsRecorded(t *testing.T) {
	var camera wire.Camera
	camera.Source, camera.Record = "gate", &wire.IngestRecord{Instance: "archive"}
	camera.Status = wire.CameraStatus{State: wire.CameraStreaming, Node: "n1"}

	var out strings.Builder
	s := command.Session{App: &command.App{}, Out: &out}
	err := printCamera(&s, &camera, time.Second)
	if want := "gate is streaming on n1\nit is recorded in archive for 24h\n"; err != nil || out.String() != want {
		t.Errorf("got %q, %v; want %q", out.String(), err, want)
	}
}
