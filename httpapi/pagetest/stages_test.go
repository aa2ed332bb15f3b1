package pagetest

import (
	"encoding/json"
	"testing"

	"github.com/framedb/framedb/client"
)

func TestStagesAndBoxesAreShown(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.cameras("gate")
	api, err := client.New(client.Config{Addrs: []string{n.url()}, AddrsOnly: true})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(err)
	defer api.Close()
	detector, err := api.Consume(t.Context(), client.Consume{Sources: []string{"gate"}, Group: "detector", Forward: true})
	must(err)
	defer detector.Close()
	classifier, err := api.Consume(t.Context(), client.Consume{Sources: []string{"detector.*"}, Group: "classifier"})
	must(err)
	defer classifier.Close()
	n.send("gate", 1)
	got, err := detector.Take(t.Context(), 1)
	must(err)
	must(got[0].Forward(t.Context(), json.RawMessage(`{"boxes_size":"320x90","boxes":[[10,10,60,40],
		{"box":[160,20,260,80],"label":"<b>person</b>","score":0.9,"track":0},[1,2,3],"text",null,{"box":[0,0,"1",1]}]}`)))
	got, err = classifier.Take(t.Context(), 1)
	must(err)

	b := open(t, 1280, 900)
	b.visit(n.url() + "#/sources")
	b.waitUntil("a tile has the boxes", "document.querySelectorAll('.tile svg.boxes rect').length === 2")
	b.screenshot("boxes-on-tiles")
	must(got[0].Ack(t.Context())) // the classifier has taken as long as the browser
	b.visit(n.url() + "#/sources/detector.gate")
	b.waitUntil("the label is text", "document.querySelector('.screen svg.boxes text')?.textContent === '<b>person</b> #0 0.90'")
	b.waitUntil("the box is scaled to the picture", `(() => {
		const [img, box] = ['.screen img', '.screen rect:nth-of-type(2)'].map((x) => document.querySelector(x).getBoundingClientRect());
		return Math.abs(box.left - img.left - img.width / 2) < 3 && Math.abs(box.height - img.height * 2 / 3) < 5;
	})()`)
	b.waitUntil("the chain marks the slowest", `/^detector.*reads gate.*ms.*classifierslowestreads detector.gate/.test(document.querySelector('.chain')?.textContent)`)
	b.screenshot("stages")
	b.waitUntil("the source links to its origin", "document.querySelector('.origin a').getAttribute('href') === '#/sources/gate/node-1'")
}
