package pagetest

import (
	"fmt"
	"strings"
	"time"

	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// The job has looked at one frame a second, and found something in two of the three.
func checkVideoAtOneFrameASecond(n *node, b *browser) {
	n.put("slow/clip", n.readFile(videotest.File(n.t, clipSpec)))
	n.runJob("slow", "slow/", func(string) (string, error) {
		return `{"position": 0, "meta": {"boxes": []}}
{"position": 1, "meta": {"boxes": [{"box": [10, 20, 110, 120], "label": "car"}]}}
{"position": 2, "meta": {"boxes": [[200, 40, 300, 160]], "labels": ["bus"], "scores": [0.5]}}
`, nil
	})

	b.eval("location.hash = '#/jobs/corpus/slow?open=clip'")
	b.waitForText(".marked small", "Result 1 of 2")
	b.waitUntil("the bar has two marks", "document.querySelector('.marked .marks').getAttribute('d') === 'M333 0v1M667 0v1'")

	b.press("n")
	b.waitUntil("N leads to the next result", boxIsAt(".large", [4]int{200, 40, 300, 160}, 320, 180))
	b.screenshot("video-marks")
	b.press("p")
	b.waitUntil("P leads back", boxIsAt(".large", [4]int{10, 20, 110, 120}, 320, 180))

	b.eval("visible('video')[0].currentTime = 1.55")
	b.waitUntil("half a second later, the box is gone", "!visible('.large svg.boxes').length")
	b.eval("((bar) => bar.dispatchEvent(new MouseEvent('click', { clientX: bar.getBoundingClientRect().left + bar.clientWidth * 2 / 3 + 4 })))(visible('.track')[0])")
	b.waitForText(".marked small", "Result 2 of 2")
	b.closeViewer()
}

// The lines of a segment's result have times. The second segment is from a camera that is turned.
func checkSegmentsOfARecording(n *node, b *browser) {
	store, err := n.client().Objects(n.t.Context(), "corpus")
	n.check(err)
	spec := clipSpec
	spec.Name = "clip.ts"
	data := n.readFile(videotest.File(n.t, spec))

	results := map[string]string{}
	for i, rotate := range []int{0, 90} {
		at := time.Date(2020, 1, 2, 10, i, 0, 0, time.UTC)
		segment, err := recording.ScanVideo(strings.NewReader(data), at, at.Add(time.Minute))
		n.check(err)
		length := segment.To.Sub(segment.From)
		segment.From, segment.To, segment.Rotate = at, at.Add(length), &rotate
		n.check(recording.Put(n.t.Context(), store, "yard", &segment, strings.NewReader(data), 0, time.Time{}))

		results[at.Format("04-05.000.ts")] = fmt.Sprintf(`{"time": %q, "meta": {"boxes": [{"box": [10, 20, 110, 120], "label": "fox"}]}}`,
			at.Add(2*time.Second).Format(time.RFC3339))
	}
	n.runJob("night", "recordings/", func(name string) (string, error) { return results[name], nil })

	b.eval("location.hash = '#/jobs/corpus/night'")
	box := [4]int{10, 20, 110, 120}
	b.waitUntil("the first card has its box", boxIsAt(`.card[title$="00-00.000.ts"]`, box, 320, 180))
	b.waitUntil("the second is upright", boxIsAt(`.card[title$="01-00.000.ts"]`, box, 180, 320))

	b.waitUntil("there is a card", "click(visible('.card')[0])")
	b.waitUntil("the segment is at its result", boxIsAt(".large", box, 320, 180)+" && Math.abs(visible('video')[0].currentTime - 2) < 0.1")
	b.screenshot("segment")
	b.eval("void Object.assign(visible('video')[0], { muted: true }).play()")
	b.waitUntil("it has played", "visible('video')[0].ended")

	b.click("Next object")
	b.waitUntil("the second is upright", boxIsAt(".large", box, 180, 320))
	b.closeViewer()
}
