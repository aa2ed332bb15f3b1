package recordings

import (
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestRecordingRefusesMJPEGOverRTSP(t *testing.T) {
	t.Parallel()
	url := videotest.NewCameraWith(t, videotest.Quirks{MJPEG: true}, videotest.Spec{}, "").URL()
	d := agenttest.NewDeployment(t, 1)
	d.StartReady()
	a := d.Agents[0]
	a.Framedb("bucket create archive", 0)
	const remedy = "cannot be recorded: set it to H.264"

	a.Framedb("camera add gate "+url+" --wait 5m", 0)
	a.Framedb("recording start gate --to archive", 4, remedy)
	a.Framedb("camera update gate --record archive --wait 5m", 4, remedy)
	a.Framedb("camera add yard "+url+" --record archive --record-only --wait 5m", 5, remedy)
}
