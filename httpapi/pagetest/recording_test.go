package pagetest

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestRecordingsAndVideoObjectsArePlayed(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.cameras("gate-north")
	b := open(t, narrowWidth, narrowHeight)
	b.visit(n.url() + "#/sources/gate-north")
	b.click("List the recorded ranges")
	b.waitUntil("the remedy is shown", "visible('.recording .trouble')[0]?.textContent.includes('recording start')")

	n.mustRequest("POST", "v1/storage", "application/json", `{"framedb_id":"archive","node_tag":"node-1"}`)
	n.mustRequest("PUT", "v1/ingestions/gate-north", "application/json", `{"record":{"instance":"archive"}}`)
	exists := func(path string) func() error {
		return func() error {
			if status, err := n.request("GET", path, http.Header{}, ""); status != http.StatusOK {
				return fmt.Errorf("status %d: %v", status, err)
			}
			return nil
		}
	}
	testkit.Until(t, "the recorder has its group", exists("v1/groups/recording-gate-north"))
	var stream strings.Builder
	now := time.Now()
	for i := range 11 { // the last frame is an hour later, which closes the segment
		f := ingest.Frame{Time: now.Add(time.Duration(i)*time.Second/5 + time.Duration(i/10-1)*time.Hour), Sizes: []ingest.Size{{Name: "320x180", Data: []byte(picture(i))}}}
		f.Write(&stream)
	}
	if status, err := n.request("POST", "v1/ingest/gate-north", http.Header{"Content-Type": {wire.ContentFrames}}, stream.String()); status != http.StatusOK {
		t.Fatal(status, err)
	}
	testkit.Until(t, "a segment is stored", exists("v1/recordings/gate-north/ranges"))

	b.click("List the recorded ranges")
	b.waitUntil("the range is listed", "visible('.recording tbody button').length > 0")
	b.eval("visible('.recording tbody button').at(-1).click()")
	b.waitUntil("the video has played", "visible('video')[0]?.ended && visible('video')[0].videoWidth > 0 && visible('video')[0].currentTime > 1.5")
	b.screenshot("recording")

	b.eval("document.querySelector('.recording [name=from]').value = '2020-01-01T10:00', document.querySelector('.recording [name=to]').value = '2020-01-01T10:05'")
	b.click("Play this period")
	b.waitUntil("the nearest recording is named", "visible('.recording .trouble')[0]?.textContent.includes('the nearest one begins at') && !visible('video').length")

	clip, err := os.ReadFile(videotest.File(t, videotest.Spec{Frames: 10, Args: []string{"-movflags", "+frag_keyframe+empty_moov+default_base_moof"}}))
	if err != nil {
		t.Fatal(err)
	}
	n.mustRequest("PUT", "v1/framedbs/archive/objects/events/1.mp4", "application/octet-stream", string(clip))
	n.mustRequest("PUT", "v1/framedbs/archive/objects/events/broken", "video/mp4", "\x00\x00\x00\x18ftypisom, and no video")
	b.eval("location.hash = '#/objects/archive/events/'")
	b.click("1.mp4")
	b.waitUntil("the object is loaded", "visible('.preview video')[0]?.videoWidth === 128")
	b.eval("void Object.assign(visible('video')[0], { muted: true }).play()")
	b.waitUntil("the object has played", "visible('video')[0].ended && visible('video')[0].currentTime > 0.3")
	b.screenshot("video-object")
	b.click("broken")
	b.waitForText(".preview .no", "This browser cannot play the video. Download it, and open it in a player.")
}
