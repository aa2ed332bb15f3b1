package pagetest

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// A user of an agent without a cluster mistypes a password, corrects it, records, and cleans up.
func TestCameraIsAddedCorrectedRecordedAndRemoved(t *testing.T) {
	t.Parallel()
	const password = "secret@:/#?%'"
	camera := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "admin:"+password)
	n := start(t)
	n.mustRequest("POST", "v1/storage?wait=0", "application/json", `{"framedb_id":"archive","node_tag":"node-1"}`)

	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/sources")
	b.click("Add a camera")
	b.fill("name", "gate")
	b.fill("url", camera.URL())
	b.fill("user", "admin")
	b.fill("password", "secret-typo")
	b.fill("fps", "5")
	b.confirm("Add the camera", "framedb camera add gate "+strings.TrimSuffix(camera.URL(), "main")+"... --login-file login.txt --fps 5")
	b.goTo("gate")
	b.waitForText(".input .state", "down: login refused")

	b.click("Record")
	b.fill("hours", "2")
	b.confirm("Start the recording", "framedb recording start gate --to archive --keep 2h")
	b.waitForText(".input dd", "archive")

	b.click("Correct")
	b.fill("user", "admin")
	b.fill("password", password)
	b.screenshot("correct-camera")
	b.confirm("Change the camera", "framedb camera update gate --login-file login.txt")
	b.waitForText(".input .state", "streaming")
	b.waitUntil("its picture is shown", "pictures('.screen')")
	b.screenshot("camera-actions")
	if b.eval(`/secret|\d\/main/.test(document.documentElement.outerHTML)`) == true {
		t.Error("the page shows a secret of the camera")
	}

	b.click("Stop recording")
	b.confirm("Stop the recording", "framedb recording stop gate")
	b.waitForText(".camera-actions button", "Record")

	masked := strings.TrimSuffix(camera.URL(), "main") + "..."
	b.click("Record")
	b.fill("recordURL", camera.URL()+"?secret")
	b.confirm("Start the recording", "framedb camera update gate --record archive --record-keep 24h --record-url "+masked)
	b.waitForText(".camera-actions button", "Stop recording")
	b.click("Correct")
	b.fill("recordURL", strings.Replace(camera.URL(), "://", "://admin:secret-typo@", 1))
	b.fill("offset", "200")
	b.confirm("Change the camera", "framedb camera update gate --record-url "+masked+" --record-offset 200ms")
	b.waitUntil("the camera's panel has the cause", `visible('.input p').some((p) => p.textContent.includes('record URL gives no video: login refused'))`)

	b.click("Remove")
	b.confirm("Remove the camera", "framedb camera remove gate")
	b.waitForText(".empty h2", "No camera is mapped")
}
