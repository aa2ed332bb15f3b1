package pagetest

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// A user looks at a raw frame, finds a sender with a wrong size, and adds a camera that is off.
func TestInputsAreShown(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.cameras("raw")
	meta := http.Header{wire.HeaderFrameMeta: {`{"ns":1700000000123456789,"note":"` + hostile + `"}`}}
	if !eventually(func() bool {
		_, err := n.request("POST", "v1/ingest/raw?size=64x36&format=bgr24", meta, strings.Repeat("\x20\x80\xf0", 64*36))
		return err == nil
	}) {
		t.Fatal("the raw frame is refused")
	}
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/sources/raw")
	b.waitUntil("the raw frame is shown", "pictures('.screen')")
	b.waitForText("pre.meta", "{\n  \"ns\": 1700000000123456789,\n  \"note\": \""+hostile+"\"\n}")

	n.mustRequest("PUT", "v1/ingestions/raw", "application/json", `{"sizes":["64x36"]}`)
	if _, err := n.request("POST", "v1/ingest/raw", http.Header{"Content-Type": {"video/x-motion-jpeg"}}, strings.Repeat(picture(1), 3)); err != nil {
		t.Fatal(err)
	}
	b.waitForText(".head .state", "frames are refused")
	b.waitForText(".input dd", "3 frames")
	b.screenshot("refused")

	off, err := net.Listen("tcp", n.host+":0")
	if err != nil {
		t.Fatal(err)
	}
	off.Close()
	b.goTo("Sources")
	b.waitForText(".lags span", "frames are refused")
	b.click("Add a camera")
	b.fill("name", "gate")
	b.fill("url", "rtsp://"+off.Addr().String()+"/secret-path")
	b.fill("user", "admin")
	b.fill("password", "secret@:/#?%'")
	b.fill("fps", "5")
	b.screenshot("add-camera")
	b.confirm("Add the camera", "framedb camera add gate rtsp://"+off.Addr().String()+"/... --login-file login.txt --fps 5")
	b.goTo("gate")
	b.waitForText(".input dd", "rtsp://"+off.Addr().String()+"/...")
	b.waitForText(".head .state", "camera down: unreachable")
	b.waitForText(".input dd", "edge-1")
	if b.eval("document.documentElement.outerHTML.includes('secret')") == true {
		t.Error("the page shows a secret of the camera")
	}
	b.screenshot("camera")
}
