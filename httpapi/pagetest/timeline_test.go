package pagetest

import (
	"bytes"
	"fmt"
	"image"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// The camera has two scenes of two seconds. The detector labels each frame with its number in the scene.
func TestTimelinePlaysAResultWithItsBoxes(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.cameras("gate")
	n.mustRequest("POST", "v1/storage?wait=3m", "application/json", `{"framedb_id":"archive","node_tag":"node-1"}`)
	n.mustRequest("PUT", "v1/ingestions/gate", "application/json", `{"record":{"instance":"archive"}}`)
	n.mustRequest("POST", "v1/recorded-stages", "application/json", `{"stage":"detector","instance":"archive"}`)
	detector := n.consume(client.Consume{Sources: []string{"gate"}, Group: "detector", Forward: true})

	now := time.Now()
	// The first visit lasts long enough for several marks.
	for i := range 4 {
		n.sendAt("gate", image.Pt(320, 180), now.Add(-30*time.Minute+time.Duration(i-4)*4*time.Second))
		n.hold(detector)(`{"label":"car"}`)
	}
	for scene, label := range []string{"car", "<b>person</b>"} {
		for i := range 10 {
			n.sendAt("gate", image.Pt(320, 180), now.Add(time.Duration(scene-2)*15*time.Minute+time.Duration(i)*time.Second/5))
			n.hold(detector)(fmt.Sprintf(`{"boxes":[{"box":[128,72,192,126],"label":%q,"score":0.%d}]}`, label, i))
		}
	}

	// A later frame closes the segments.
	n.sendAt("gate", image.Pt(320, 180), now.Add(time.Hour))
	n.hold(detector)("{}")
	lastFrame := now.Add(-15*time.Minute + 1790*time.Millisecond).UTC().Format(time.RFC3339Nano)
	n.waitFor("v1/recordings/gate/ranges?to=now&from=" + lastFrame)
	n.waitFor("v1/recordings/detector.gate/ranges?to=now&from=" + lastFrame)

	n.storeJobResult("gate", now.Add(-50*time.Minute))

	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/sources/gate")
	b.waitUntil("the job is offered", "[...document.querySelector('[name=stage]')?.options ?? []].map(said).join() === 'detector,people'")
	const marks = "document.querySelector('.track .marks').getBoundingClientRect()"
	b.waitUntil("both scenes are marked", "visible('.track').length && "+marks+".width > 100")
	b.waitUntil("the labels are text", "[...document.querySelector('[name=label]').options].map(said).join() === 'Any,<b>person</b>,car'")

	const clipStart = "Date.parse(document.querySelector('.recording [name=from]').value)"
	b.click("Next result")
	b.click("Next result")
	b.waitUntil("the second visit is chosen", fmt.Sprintf("%s > %d", clipStart, now.Add(-20*time.Minute).UnixMilli()))
	b.waitUntil("it plays in the picture's place", "visible('.viewer video').length && !visible('.screen').length")

	const distance = "(visible('.track')[0].getBoundingClientRect().top - visible('.screen')[0]?.getBoundingClientRect().bottom)"
	b.click("Live")
	b.waitUntil("the timeline is below the live picture", "!visible('video').length && "+distance+" > 0 && "+distance+" < 64")

	b.eval("Object.assign(document.querySelector('[name=label]'), { selectedIndex: 1 }).dispatchEvent(new Event('change'))")
	b.waitUntil("one scene is marked", marks+".width < 10")

	b.eval("visible('.track')[0].dispatchEvent(new MouseEvent('click', { clientX: " + marks + ".left - 2 }))")
	b.waitUntil("the video has played", "visible('video')[0]?.ended")
	for _, frame := range []int{3, 7} {
		b.eval(fmt.Sprintf("visible('video')[0].currentTime = %d / 5 + 0.1", frame))
		b.waitForText(".player text", fmt.Sprintf("<b>person</b> 0.%d0", frame))
	}

	b.checkLayout("timeline-narrow", narrowWidth, narrowHeight)
	b.checkLayout("timeline-wide", wideWidth, wideHeight)

	n.damageLastSegment("gate", now)
	b.click("List the recorded ranges")
	b.waitUntil("the form is shown", "visible('.recording form').length")
	b.eval("document.querySelector('.recording [name=from]').value = '2020-01-01T10:00'")
	b.click("Play this period")
	b.waitUntil("the cause is shown", "visible('.recording .trouble')[0]?.textContent.includes('cannot become a video: segment')")

	n.storeSidewaysVideo("gate", time.Date(2020, 1, 2, 10, 0, 0, 0, time.UTC))
	b.eval("document.querySelector('.recording [name=to]').value = '2020-01-04T10:00'")
	b.click("Play this period")
	b.waitUntil("the video is upright", "visible('video')[0]?.videoWidth === 72 && visible('video')[0].videoHeight === 128")
}

// storeJobResult stores what the job people has found in a segment, which is gone.
func (n *node) storeJobResult(source wire.SourceID, at time.Time) {
	header := http.Header{
		"X-Framedb-Meta-Start": {at.Format(time.RFC3339)}, "X-Framedb-Meta-End": {at.Add(time.Second).Format(time.RFC3339)},
		"X-Framedb-Meta-Frames": {"1"},
	}
	key := fmt.Sprintf("results/people/recordings/%s/%s.ts", source, at.UTC().Format("2006-01-02/15/04-05.000"))
	_, err := n.request("PUT", "v1/framedbs/archive/objects/"+key, header, "")
	n.check(err)
}

// storeSidewaysVideo stores a segment of 128x72 from a camera with --rotate 90.
func (n *node) storeSidewaysVideo(source wire.SourceID, at time.Time) {
	api, err := client.New(client.Config{Addrs: []string{n.url()}, AddrsOnly: true})
	n.check(err)
	defer api.Close()
	store, err := api.Objects(n.t.Context(), "archive")
	n.check(err)

	data, err := os.ReadFile(videotest.File(n.t, videotest.Spec{Name: "v.ts", Frames: 5}))
	n.check(err)
	segment, err := recording.ScanVideo(bytes.NewReader(data), at, at.Add(time.Minute))
	n.check(err)

	segment.Rotate = new(90)
	n.check(recording.Put(n.t.Context(), store, source, &segment, bytes.NewReader(data), time.Hour, time.Time{}))
}

func TestRecordOnAStageRecordsItsResults(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.cameras("gate")
	n.mustRequest("POST", "v1/storage", "application/json", `{"framedb_id":"archive","node_tag":"node-1"}`)
	n.consume(client.Consume{Sources: []string{"gate"}, Group: "detector", Forward: true})
	n.waitFor("v1/sources/detector.gate")

	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/sources/detector.gate")
	b.click("Record results")
	b.click("Start the recording")
	b.click("Stop recording results")
	if status, _ := n.request("GET", "v1/ingestions/detector.gate", http.Header{}, ""); status != http.StatusNotFound {
		t.Errorf("got the status %d for the stage's ingestion settings, want none that record its pictures", status)
	}

	b.click("Stop the recording")
	b.waitForText(".camera-actions button", "Record results")
}

// damageLastSegment overwrites the last segment of a recording before a time.
func (n *node) damageLastSegment(source wire.SourceID, before time.Time) {
	ctx := n.t.Context()
	api, err := client.New(client.Config{Addrs: []string{n.url()}, AddrsOnly: true})
	n.check(err)
	defer api.Close()

	found, err := api.Recording(ctx, source, wire.Period{To: before}, true)
	n.check(err)
	last := found.Segments[len(found.Segments)-1]
	store, err := api.Objects(ctx, last.Instance)
	n.check(err)
	info, err := store.Stat(ctx, objects.Key(last.Key))
	n.check(err)
	_, err = store.Put(ctx, info.Key, strings.NewReader("damaged"), objects.PutOptions{User: info.User})
	n.check(err)
}
