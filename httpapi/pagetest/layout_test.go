package pagetest

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/jpeg"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// longSource is a camera with an upright picture, so that the page crops it or adds bars to it.
const longSource = "warehouse_north_loading_dock_7_upright_camera_above_the_door"

// awkwardBoxes lie inside the picture, at its edges, across them and outside it.
const awkwardBoxes = `{"boxes_size":"100x100","boxes":[
	{"box":[40,40,60,70],"label":"person","score":0.93},
	{"box":[0,0,20,20],"label":"top left","score":0.5},
	{"box":[92,92,100,100],"label":"bottom right corner","score":0.5},
	{"box":[85,-30,140,25],"label":"across the edge","score":0.5},
	{"box":[-500,-500,900,900]},
	{"box":[200,200,300,300],"label":"outside","score":0.5},
	{"box":[70,58,80,80],"label":"WWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWW","score":0.5}]}`

// overflowsScript lists the elements that leave their containers. The container of a box or of a
// label is the visible part of its picture.
const overflowsScript = `((windowWidth) => {
	const margin = 8; // the largest negative margin in the styles
	const found = [];
	const rendered = (selector) => visible(selector).filter((x) => x.checkVisibility({ contentVisibilityAuto: true }));
	const name = (x) => [x.localName, ...x.classList].join('.');
	const text = (r) => [r.left, r.top, r.right, r.bottom].map(Math.round).join(' ');
	const check = (x, outer, slack) => {
		const r = x.getBoundingClientRect();
		const beyond = Math.max(outer.left - r.left, outer.top - r.top, r.right - outer.right, r.bottom - outer.bottom);
		if (beyond > slack) found.push(name(x.parentNode) + ' > ' + name(x) + ' is at ' + text(r) + ', outside ' + text(outer));
	};
	const pictureOf = (img) => {
		const r = img.getBoundingClientRect();
		if (getComputedStyle(img).objectFit !== 'contain') return r;

		const own = [img.naturalWidth ?? img.videoWidth, img.naturalHeight ?? img.videoHeight];
		const [width, height] = own.map((side) => side * Math.min(r.width / own[0], r.height / own[1]));
		return new DOMRect(r.x + (r.width - width) / 2, r.y + (r.height - height) / 2, width, height);
	};

	for (const x of rendered('main *:not(svg *, .unseen, wbr)')) {
		let parent = x.parentElement;
		while (getComputedStyle(parent).display === 'inline') parent = parent.parentElement;

		const outer = getComputedStyle(parent);
		const isCutOnPurpose = outer.overflowX === 'auto' || outer.textOverflow === 'ellipsis';
		if (!isCutOnPurpose) check(x, parent.getBoundingClientRect(), margin);

		const spills = getComputedStyle(x).overflowX === 'visible' && x.clientWidth > 0 && x.scrollWidth > x.clientWidth + margin;
		if (spills) found.push('the content of ' + name(x) + ' is ' + x.scrollWidth + ' wide, in ' + x.clientWidth);
	}

	for (const x of rendered('svg.boxes > *')) {
		check(x, pictureOf(x.parentNode.previousElementSibling), 1);

		const height = x.getBoundingClientRect().height;
		if (x.localName === 'text' && (height < 12 || height > 20)) found.push('a label is ' + Math.round(height) + ' high');
	}

	const pageWidth = document.documentElement.scrollWidth;
	if (pageWidth > windowWidth) found.push('the page is ' + pageWidth + ' wide');
	return [...new Set(found)].join('\n');
})`

// Each view is opened in a wide window, which then becomes narrow and wide again.
func TestLayoutKeepsElementsInTheirContainers(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.recordedStages()
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url())

	for _, view := range []struct {
		name, address string
		clicks        []string
		ready         string
	}{
		{name: "overview", address: "#/", ready: "visible('.now svg.boxes').length === 2 && visible('.plot').length === 6"},
		{name: "sources", address: "#/sources", ready: "visible('.tile svg.boxes').length === 2 && visible('.lags li').length"},
		{name: "upright", address: "#/sources/detector." + longSource, ready: "visible('.screen text').length && visible('.chain').length"},
		{name: "recorded", address: "#/sources/classifier.gate", clicks: []string{"List the recorded ranges"},
			ready: "visible('.screen text').length && pictures('.strip')"},
		{name: "playing", address: "#/sources/classifier.gate", clicks: []string{"Play this period"},
			ready: "pictures('.strip') && visible('video')[0]?.videoWidth"},
		{name: "groups", address: "#/groups", ready: "visible('.groups tbody tr').length >= 4"},
		{name: "objects", address: "#/objects/archive/events/", clicks: []string{longSource + ".jpg"}, ready: "pictures('.preview')"},
		{name: "clusters", address: "#/clusters", ready: "visible('td .members').length"},
		// These come last, because a source counts as silent only after half a minute.
		{name: "findings", address: "#/", ready: "pictures('.finding')"},
		{name: "silent", address: "#/sources", ready: "visible('.tile.silent svg.boxes').length === 2"},
	} {
		b.eval("location.hash = " + quoted(view.address))
		for _, name := range view.clicks {
			b.click(name)
		}
		b.waitUntil("the view "+view.name+" is complete", view.ready)

		b.checkLayout(view.name+"-narrow", narrowWidth, narrowHeight)
		b.checkLayout(view.name+"-wide", wideWidth, wideHeight)
	}
}

// checkLayout resizes the window, and fails the test if an element leaves its container.
func (b *browser) checkLayout(name string, width, height int) {
	b.t.Helper()
	b.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600}, nil)
	b.waitUntil("the window is resized", fmt.Sprintf("matchMedia('(width: %dpx)').matches", width))

	// The page redraws the boxes of a resized picture only with its next frame.
	var got any
	fits := eventually(func() bool {
		got = b.eval(fmt.Sprintf("%s(%d)", overflowsScript, width))
		return got == ""
	})

	b.screenshot("layout-" + name)
	if !fits {
		b.t.Fatalf("%s: got these faults of layout, want none:\n%s", name, got)
	}
}

// recordedStages passes two cameras through the stage detector, and gate also through classifier,
// whose frames are recorded. Both stages add boxes. That makes five sources; with more, the agent
// would report their silence in one finding without pictures.
func (n *node) recordedStages() {
	n.t.Helper()
	n.cameras("gate", longSource)
	n.mustRequest("POST", "v1/storage?wait=3m", "application/json", `{"framedb_id":"archive","node_tag":"node-1"}`)
	n.mustRequest("PUT", "v1/ingestions/classifier.gate", "application/json", `{"record":{"instance":"archive"}}`)
	n.mustRequest("PUT", "v1/framedbs/archive/objects/events/"+longSource+".jpg", "image/jpeg", picture(0))

	detector := n.consume(client.Consume{Group: "detector", Sources: []string{"gate", longSource}, Forward: true})
	classifier := n.consume(client.Consume{Group: "classifier", Sources: []string{"detector.gate"}, Forward: true})
	// This group takes no frame, so that all stay in memory.
	n.consume(client.Consume{Group: "alerts_for_the_night_shift_of_the_northern_warehouse", Sources: []string{"detector.*", "classifier.*"}})
	n.waitFor("v1/groups/recording-classifier.gate")

	// The last frame is an hour later, which closes the segment.
	now := time.Now()
	before := now.Add(-time.Hour)
	n.sendAt("gate", image.Pt(640, 360), before, before.Add(time.Second/5), before.Add(2*time.Second/5), now)
	n.sendAt(longSource, image.Pt(360, 480), now)

	n.forwardBoxes(detector, 5)
	n.forwardBoxes(classifier, 4)
	n.waitFor("v1/recordings/classifier.gate/ranges")
}

// waitFor waits until the agent has the resource at path.
func (n *node) waitFor(path string) {
	n.t.Helper()
	err := testkit.Try(waitTimeout, func() error {
		_, err := n.request("GET", path, http.Header{}, "")
		return err
	})
	if err != nil {
		n.t.Fatal(err)
	}
}

// sendAt writes a frame of the given size for each of the times.
func (n *node) sendAt(source string, size image.Point, times ...time.Time) {
	n.t.Helper()
	img := image.NewRGBA(image.Rectangle{Max: size})
	draw.Draw(img, img.Rect, image.NewUniform(color.RGBA{70, 100, 140, 255}), image.Point{}, draw.Src)
	person := image.Rect(size.X*40/100, size.Y*40/100, size.X*60/100, size.Y*70/100) // the first of awkwardBoxes
	draw.Draw(img, person, image.NewUniform(color.RGBA{240, 190, 60, 255}), image.Point{}, draw.Src)

	var data bytes.Buffer
	if err := jpeg.Encode(&data, img, nil); err != nil {
		n.t.Fatal(err)
	}

	var stream strings.Builder
	for _, at := range times {
		f := ingest.Frame{Time: at, Sizes: []ingest.Size{{Name: fmt.Sprintf("%dx%d", size.X, size.Y), Data: data.Bytes()}}}
		f.Write(&stream)
	}

	if _, err := n.request("POST", "v1/ingest/"+source, http.Header{"Content-Type": {wire.ContentFrames}}, stream.String()); err != nil {
		n.t.Fatal(err)
	}
}

// forwardBoxes has a stage forward a number of frames with awkwardBoxes.
func (n *node) forwardBoxes(stage *client.Consumer, frames int) {
	n.t.Helper()
	for range frames {
		n.hold(stage)(awkwardBoxes)
	}
}
