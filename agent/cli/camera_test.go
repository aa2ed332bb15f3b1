package cli

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestCameraTableSaysWhyRecordURLGivesNoVideo(t *testing.T) {
	var out strings.Builder
	s := session{app: &app{}, out: &out}
	status := wire.CameraStatus{State: wire.CameraStreaming, RecordState: wire.CameraDown, RecordTrouble: "login refused"}

	s.cameraTable([]wire.IngestInput{{Source: "gate", Camera: &status}})
	if want := "its record URL gives no video: login refused"; !strings.Contains(out.String(), want) {
		t.Errorf("got %q, want %q in it", out.String(), want)
	}
}
