package pagetest

import (
	"context"
	"encoding/json"
	"fmt"
	"image"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// consume joins a group until the test ends.
func (n *node) consume(c client.Consume) *client.Consumer {
	n.t.Helper()
	api, err := client.New(client.Config{Addrs: []string{n.url()}, AddrsOnly: true})
	n.check(err)
	n.t.Cleanup(func() { api.Close() })

	c.KeepLast = 100
	consumer, err := api.Consume(n.t.Context(), c)
	n.check(err)
	n.t.Cleanup(func() { consumer.Close() })
	return consumer
}

func (n *node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// hold has a stage take a frame, and returns the function that forwards it with a meta.
func (n *node) hold(stage *client.Consumer) (forward func(meta string)) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), waitTimeout)
	defer cancel()

	got, err := stage.Take(ctx, 1)
	n.check(err)
	return func(meta string) { n.check(got[0].Forward(n.t.Context(), json.RawMessage(meta))) }
}

func TestStagesAndBoxesAreShown(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.cameras("gate", "cam-10", "cam-2")
	detector := n.consume(client.Consume{Sources: []string{"gate"}, Group: "detector", Forward: true})
	classifier := n.consume(client.Consume{Sources: []string{"detector.*"}, Group: "classifier", Forward: true})
	n.consume(client.Consume{Sources: []string{"classifier.*"}, Group: "alerts"})

	const boxes = `{"boxes_size":"320x90","boxes":[[10,10,60,40],
		{"box":[160,20,260,80],"label":"<b>person</b>","score":0.9,"track":0},[1,2,3],"text",null,{"box":[0,0,"1",1]}]}`
	detect := func() {
		n.sendAt("gate", image.Pt(160, 90), time.Now())
		n.hold(detector)(`{"boxes":[[1,1,9,9]]}`)
	}
	detect()
	n.hold(classifier)(boxes)

	b := open(t, 1280, 900)
	b.visit(n.url() + "#/sources")
	b.waitUntil("each camera has one tile, in natural order", "visible('.tile h2').map(said).join() === 'gate,cam-2,cam-10'")
	b.waitUntil("a tile has the last stage's boxes", "document.querySelectorAll('.tile svg.boxes rect').length === 2")
	b.screenshot("boxes-on-tiles")

	b.visit(n.url() + "#/sources/classifier.gate")
	b.waitUntil("the label is text", "document.querySelector('.screen svg.boxes text')?.textContent === '<b>person</b> #0 0.90'")
	b.waitUntil("the box is scaled to the picture", `(() => {
		const [img, box] = ['.screen img', '.screen rect:nth-of-type(2)'].map((x) => document.querySelector(x).getBoundingClientRect());
		return Math.abs(box.left - img.left - img.width / 2) < 3 && Math.abs(box.height - img.height * 2 / 3) < 5;
	})()`)
	b.waitUntil("the source links to its origin", "document.querySelector('.origin a').getAttribute('href') === '#/sources/gate/node-1'")
	b.waitUntil("only stages are listed as stages", "visible('.chain b').map(said).join() === 'detector,classifier'")

	// The agent forgets a frame's time after a minute, so frames must flow for as long as the page takes.
	// The classifier holds each one while the detector works on the next, which makes it the slower stage.
	detect()
	isMarked := eventually(func() bool {
		defer n.hold(classifier)(boxes)
		detect()
		return b.eval(`/^detector.*reads gate.*s.*classifierslowestreads detector.gate/.test(document.querySelector('.chain').textContent)`) == true
	})
	b.screenshot("stages")
	if !isMarked {
		t.Errorf("got the chain %q, want the classifier as the slowest", b.eval("document.querySelector('.chain').textContent"))
	}
}

// Each frame has another width, and that width as its label.
func TestLivePicturesHaveTheBoxesOfTheirFrames(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.cameras("gate")
	detector := n.consume(client.Consume{Sources: []string{"gate"}, Group: "detector", Forward: true})
	b := open(t, 800, 600)

	width := 100
	showNext := func() {
		width++
		n.sendAt("gate", image.Pt(width, 60), time.Now())
		n.hold(detector)(fmt.Sprintf(`{"boxes":[{"box":[0,20,100,40],"label":%d}]}`, width))
		b.waitForText("svg.boxes text", fmt.Sprint(width))
	}

	for _, address := range []string{"?one#/sources/detector.gate", "?all#/sources"} {
		b.visit(n.url() + address)
		showNext()
		b.eval(fastCameraScript)
		b.waitUntil("the slow polls have stopped", "window.mismatches >= 0")

		for range 5 {
			showNext()
		}
		if got := b.eval("mismatches"); got != 0.0 {
			t.Errorf("%s: got %v paints with the boxes of another frame, want none", address, got)
		}
	}
}

// fastCameraScript lets a test see the page's rate without measuring a time. The sources seem to send 25 frames
// a second, and the polls that give one picture a second never run again. It also compares each painted picture with its label.
const fastCameraScript = `void import(new URL('page/live.js', location.href)).then(({ allSources }) => {
	for (const s of allSources()) Object.defineProperties(s, { fps: { value: 25 }, age: { value: 0 } });

	const schedule = setTimeout;
	const tilePoll = 200;
	window.setTimeout = (f, ms) => (ms > 500 || ms === tilePoll ? 0 : schedule(f, ms));

	window.mismatches = 0;
	(function watch() {
		const label = document.querySelector('svg.boxes text');
		if (Number(label.textContent) !== label.parentNode.previousElementSibling.naturalWidth) mismatches++;
		requestAnimationFrame(watch);
	})();
})`

func TestSourcesAreShownWithANarrowToken(t *testing.T) {
	t.Parallel()
	const narrow, admin = "a-token-for-some-sources", "a-token-that-may-do-all"
	dir := proctest.TempDir(t)
	for name, line := range map[string]string{"all": "ann admin " + admin, "narrow": "eve reader " + narrow + " sources=g?te"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(line), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n := start(t, "FRAMEDB_API_TOKENS_FILE="+filepath.Join(dir, "all"), "FRAMEDB_NARROW_TOKENS_FILE="+filepath.Join(dir, "narrow"))
	n.token = admin
	n.cameras("gate", "vault")
	n.mustRequest("POST", "v1/groups", "application/json", `{"group":"hidden","sources":["gate"],"forward":true}`)
	n.send("gate", 1)

	b := open(t, wideWidth, wideHeight)
	b.visit(n.url())
	b.fill("token", narrow)
	b.click("Continue")
	b.waitUntil("only its source has a tile", "pictures('.tile') && visible('.tile h2').map(said).join() === 'gate'")
	b.goTo("gate")
	b.waitUntil("the source has a picture", "pictures('.screen')")
	b.screenshot("narrow-token")

	if got := b.eval("performance.getEntriesByType('resource').filter((r) => r.responseStatus === 403).map((r) => r.name).join()"); got != "" {
		t.Errorf("got the refused requests %v, want none", got)
	}
}
