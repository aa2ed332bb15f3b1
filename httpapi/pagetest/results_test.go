package pagetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

const adminToken, gateToken = "a-token-that-may-do-all", "a-token-for-the-gate-only"

// The cases share an agent and a browser, and each uses a folder of its own.
func TestPageShowsObjectsWithTheirResults(t *testing.T) {
	t.Parallel()
	dir := proctest.TempDir(t)
	for name, line := range map[string]string{"all": "ann admin " + adminToken, "narrow": "eve reader " + gateToken + " sources=gate instances=corpus"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	origin := proctest.TempDir(t)
	n := start(t, "FRAMEDB_ORIGINS="+origin, "FRAMEDB_API_TOKENS_FILE="+filepath.Join(dir, "all"), "FRAMEDB_NARROW_TOKENS_FILE="+filepath.Join(dir, "narrow"))
	n.token = adminToken
	n.mustRequest(http.MethodPost, "v1/buckets?wait=2m", "application/json", `{"name": "corpus"}`)

	b := open(t, wideWidth, wideHeight)
	b.call("Emulation.setScrollbarsHidden", map[string]any{"hidden": true}, nil)
	b.visit(n.url())
	b.fill("token", adminToken)
	b.click("Continue")
	b.waitForText("h2", "Buckets")

	n.detectInStreets()
	checkJobGrid(b)
	checkJobFilters(b)
	checkFolderGrid(b)
	checkSearchStops(n, b)
	checkFormsOfResults(n, b)
	checkParsersKeepToTheirBytes(b)
	checkVideoWithBoxes(n, b)
	checkVideoAtOneFrameASecond(n, b)
	checkSegmentsOfARecording(n, b)
	checkLinkedFolder(n, b, origin)
	checkNarrowToken(n, b)
}

// put stores an object in corpus, without a telling content type.
func (n *node) put(key, data string) {
	n.t.Helper()
	n.mustRequest(http.MethodPut, "v1/framedbs/corpus/objects/"+url.PathEscape(key), "application/octet-stream", data)
}

// client returns a client with the node's token, until the end of the test.
func (n *node) client() *client.Client {
	n.t.Helper()
	cfg := client.Config{Addrs: []string{n.url()}}
	if n.token != "" {
		cfg.TokenFile = filepath.Join(proctest.TempDir(n.t), "token")
		n.check(os.WriteFile(cfg.TokenFile, []byte(n.token), 0o600))
	}

	c, err := client.New(cfg)
	n.check(err)
	n.t.Cleanup(func() { c.Close() })
	return c
}

// runJob runs a job of corpus to its end. Its results have no telling content type.
func (n *node) runJob(name, folder string, f func(name string) (string, error)) {
	n.t.Helper()
	n.run(n.client().Job("corpus", wire.JobName(name)), client.JobOptions{Folder: folder, Workers: 4}, "", f)
}

func (n *node) run(job *client.Job, opts client.JobOptions, contentType string, f func(name string) (string, error)) {
	n.t.Helper()
	progress, err := job.Run(n.t.Context(), opts, func(_ context.Context, item *client.JobItem) (client.JobResult, error) {
		text, err := f(path.Base(string(item.Key)))
		return client.JobResult{Data: []byte(text), ContentType: contentType}, err
	})
	if err != nil && progress.Failed == 0 {
		n.t.Fatal(err)
	}
}

// detectInStreets runs the job detect over 200 pictures. It fails on three, which are cut off. Each
// fourth picture has a person.
func (n *node) detectInStreets() {
	var streets [12]street
	for i := range streets {
		streets[i] = drawStreet(i)
	}

	results := map[string]string{}
	for i := range 200 {
		name, s := fmt.Sprintf("street-%03d.jpg", i), streets[i%len(streets)]
		if i == 6 || i == 77 || i == 191 {
			n.put("photos/"+name, s.jpeg[:2000])
			continue
		}

		n.put("photos/"+name, s.jpeg)
		text, _ := json.Marshal(map[string]any{"boxes": s.boxes})
		results[name] = string(text)
	}

	n.runJob("detect", "photos/", func(name string) (string, error) {
		if results[name] == "" {
			return "", errors.New("image file is truncated")
		}
		return results[name], nil
	})
}

// boxIsAt is true if the first box in an element has these corners in a picture of that size.
func boxIsAt(selector string, box [4]int, width, height int) string {
	return fmt.Sprintf(`((rect) => {
		const [r, outer] = [rect.getBBox(), rect.parentNode.getBoundingClientRect()];
		const scale = Math.min(outer.width / %[2]d, outer.height / %[3]d);
		const [x, y] = [(r.x - outer.width / 2) / scale + %[2]d / 2, (r.y - outer.height / 2) / scale + %[3]d / 2];
		return [x - %[4]d, y - %[5]d, x + r.width / scale - %[6]d, y + r.height / scale - %[7]d].every((d) => Math.abs(d) < 3);
	})(visible(%[1]s + ' svg.boxes rect')[0])`, quoted(selector), width, height, box[0], box[1], box[2], box[3])
}

const cardsAreLoaded = "visible('.card').length && visible('.card .frame').every((x) => x.firstChild)"

func (b *browser) openCard(name string) {
	b.t.Helper()
	b.waitUntil("there is the card "+name, "click(visible('.card').find((x) => x.title === "+quoted(name)+"))")
	b.waitForText(".large h2", name)
}

func (b *browser) closeViewer() {
	b.t.Helper()
	b.press("Escape")
	b.waitUntil("the viewer closes", "!document.querySelector('dialog')")
}

func (b *browser) setTheme(name string) {
	b.call("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]string{"name": "prefers-color-scheme", "value": name}}}, nil)
}

func checkJobGrid(b *browser) {
	b.goTo("Jobs")
	b.click("detect")
	b.waitUntil("the cards are loaded", cardsAreLoaded)
	b.waitUntil("the boxes are scaled from the original", boxIsAt(".card", drawStreet(0).boxes[0].Box, 640, 426))
	b.waitForText(".card text", "person 0.91")
	b.waitForText(".card small", "car, person")
	b.waitForText(".card.failed small", "image file is truncated")

	requested := b.eval("performance.getEntriesByType('resource').filter((e) => e.name.includes('/thumbnail?')).length").(float64)
	if requested > 40 {
		b.t.Errorf("got %v requests for thumbnails, want only those near the window", requested)
	}

	b.checkLayout("job-small", 1140, 910)
	b.waitUntil("the cards are loaded", cardsAreLoaded)
	b.screenshot("job-small")
	b.checkLayout("job-narrow", narrowWidth, narrowHeight)
	b.checkLayout("job-tablet", 768, 1024)
	b.checkLayout("job-wide", wideWidth, wideHeight)

	// The keyboard reaches the last card, and returns to the one that the viewer has shown.
	b.waitUntil("the labels are counted", "visible('.chip').length === 2 && (visible('.chip')[1].focus(), true)")
	b.press("Tab")
	b.press("End")
	b.press("ArrowLeft")
	b.press("Enter")
	b.waitForText(".large h2", "street-198.jpg")
	b.press("ArrowLeft")
	b.press("ArrowLeft")
	b.waitForText(".large h2", "street-196.jpg")
	b.waitUntil("the boxes are on the large picture", boxIsAt(".large", drawStreet(196 % 12).boxes[0].Box, 640, 426))
	b.waitUntil("the JSON is readable", `visible('.result pre')[0].textContent.includes('\n    {"box": [44, 162, 106, 326], "label": "person", "score": 0.91}\n')`)
	b.screenshot("viewer")
	b.click("Show its boxes: car, person")
	b.waitUntil("the boxes are off", "!visible('.large svg.boxes').length")
	b.closeViewer()
	b.waitUntil("the focus is back", "document.activeElement.title === 'street-196.jpg' && visible('.card').length < 50")
}

func checkJobFilters(b *browser) {
	b.fill("label", "person")
	b.press("Enter")
	b.waitForText(".progress span", "Searched all 200 objects: 50 with this label.")
	b.waitUntil("only they are shown", cardsAreLoaded+" && visible('.card small').every((x) => said(x) === 'car, person')")

	b.setTheme("dark")
	b.click("Only failures")
	b.waitForText(".progress span", "Searched all 200 objects: 3 failures.")
	b.waitUntil("only they are shown", cardsAreLoaded+" && visible('.card').length === 3 && visible('.card.failed .blank').length === 3")
	b.screenshot("failures-dark")

	b.click("photos/street-077.jpg")
	b.waitForText(".large h2", "street-077.jpg")
	b.waitForText(".large .cause", "image file is truncated")
	b.waitUntil("the object is read", "!visible('.shown')[0].textContent.includes('Reading')")
	b.screenshot("failure-dark")
	b.setTheme("light")
}

func checkFolderGrid(b *browser) {
	b.click("corpus/photos/")
	b.waitUntil("a folder of pictures is a grid", "!document.querySelector('dialog') && visible('.drop').length && "+cardsAreLoaded)
	b.screenshot("folder")
	b.checkLayout("folder-narrow", narrowWidth, narrowHeight)

	b.openCard("street-000.jpg")
	b.waitForText(".large text", "person 0.91")
	b.waitForText(".result h3", "Result of detect")
	b.screenshot("viewer-narrow")
	b.waitUntil("the viewer fits a phone", "visible('.large')[0].scrollWidth <= innerWidth")
	b.closeViewer()
	b.checkLayout("folder-wide", wideWidth, wideHeight)

	b.fill("start", "street-19")
	b.press("Enter")
	b.waitUntil("ten names begin like that", "visible('.card').length === 10")
	b.openCard("street-199.jpg")
	b.click("Delete")
	b.confirm("Delete the object", "framedb object rm corpus/photos/street-199.jpg")
	b.waitUntil("nine are left", "visible('.card').length === 9")
}

// The results are so large that a step reads two of them.
func checkSearchStops(n *node, b *browser) {
	for _, name := range []string{"a", "b", "c"} {
		n.put("long/"+name, name)
	}
	n.runJob("long", "long/", func(string) (string, error) {
		return `{"label": ` + quoted(hostile) + `}` + strings.Repeat(" ", 2<<20), nil
	})

	b.eval("location.hash = '#/jobs/corpus/long'")
	b.waitForText("h1", "Job long")
	b.eval(`(window.realFetch = fetch, window.fetch = (url, options) => (/label=.*after=c/.test(url)
		? new Promise((_, fail) => options.signal.addEventListener('abort', fail)) : realFetch(url, options)), true)`)
	b.fill("label", hostile)
	b.press("Enter")
	b.waitForText(".progress span", "Searched 2 of 3 objects: 2 with this label.")
	b.click("Stop")
	b.waitForText(".progress span", "Stopped after 2 of 3 objects: 2 with this label.")

	b.eval("(window.fetch = realFetch, true)")
	b.click("Continue")
	b.waitForText(".progress span", "Searched all 3 objects: 3 with this label.")
	b.waitForText(".card small", hostile)
}

func (n *node) readFile(name string) string {
	n.t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		n.t.Fatal(err)
	}
	return string(data)
}

// Each input is a picture whose name says otherwise. Python's client has written the files in testdata.
func checkFormsOfResults(n *node, b *browser) {
	const script = `<svg xmlns="http://www.w3.org/2000/svg" onload="window.ran = true"><script>window.ran = true</script></svg>`
	reads := func(selector, text string) string {
		return "visible('.result " + selector + "')[0].textContent === " + quoted(text)
	}
	forms := map[string]struct{ result, shown string }{
		"array":     {n.readFile("testdata/array.npy"), reads(".no", "Array of float32, shape (2, 3)")},
		"clip1.mp4": {n.readFile("testdata/table.parquet"), "visible('.result .no')[0].textContent.startsWith('Table of 300 rows and 2 columns, ')"},
		"arrays":    {n.readFile("testdata/boxes.npz"), boxIsAt(".shown", [4]int{100, 50, 300, 200}, 640, 426)},
		"picture":   {picture(1), "pictures('.result')"},
		"digits":    {`{"ns":1767225600123456789,"loss":NaN}`, reads("pre", "{\n  \"ns\": 1767225600123456789,\n  \"loss\": NaN\n}")},
		"lines":     {"{\"a\":1}\n{\"a\":2}\n", reads("pre", "{\"a\":1}\n{\"a\":2}\n")},
		"cut-off":   {`{"note": "` + strings.Repeat(`\"NaN`, 1<<20), "visible('.result pre')[0].textContent.endsWith('…')"},
		"page.svg":  {script, reads("pre", script) + " && !window.ran"},
		"label":     {`{"boxes":[{"box":[9,9,99,99],"label":` + quoted(hostile) + `}]}`, "said(visible('.shown text')[0]) === " + quoted(hostile)},
		"broken":    {"PAR1\x00\x01", reads(".no", "Table of 6 B")},
		hostile:     {"BMW", reads("pre", "BMW")},
	}

	input := drawStreet(1).jpeg
	for name := range forms {
		n.put("forms/"+name, input)
	}
	n.runJob("forms", "forms/", func(name string) (string, error) { return forms[name].result, nil })

	b.eval("location.hash = '#/jobs/corpus/forms'")
	b.waitUntil("a picture lies beside its input", "visible('.card .inset').length === 1 && "+cardsAreLoaded)
	b.screenshot("forms")
	for name, form := range forms {
		b.openCard(name)
		b.waitUntil("the result of "+name+" is shown", "pictures('.shown') && "+form.shown)
		b.closeViewer()
	}

	b.eval("location.hash = '#/objects/corpus/results/forms/forms/'")
	b.click("clip1.mp4")
	b.waitUntil("a table is not a video", "visible('.shown .no')[0].textContent.startsWith('Table of 300 rows')")
	b.click("picture")
	b.waitUntil("a result is a picture", "pictures('.shown')")
}

// The work for a broken file must not grow faster than the file.
func checkParsersKeepToTheirBytes(b *browser) {
	for name, call := range map[string]string{
		"a list of booleans without bytes": `readParquetFooter(new Uint8Array([0x19, 0x91, 0x19, 0x1c, 0x55, 2, 0, 0x16, 2]))`,
		"an overlong header of an array": `readNpy(Uint8Array.from('\x93NUMPY\x01\0\xff\xff' + ' '.repeat(20000) + "'shape': (1,)",
			(c) => c.charCodeAt(0)))`,
	} {
		if b.eval(`import('./page/arrays.js').then((arrays) => { try { arrays.`+call+` } catch { return true } })`) != true {
			b.t.Errorf("%s is accepted, want an error", name)
		}
	}
}

var clipSpec = videotest.Spec{Name: "clip.mp4", Frames: 30, FPS: 10, Width: 320, Height: 180}

func checkVideoWithBoxes(n *node, b *browser) {
	n.put("videos/clip", n.readFile(videotest.File(n.t, clipSpec)))
	n.runJob("people", "videos/", func(string) (string, error) {
		return `{"position": 1.0, "meta": {"boxes": [{"box": [10, 20, 110, 120], "label": "first"}]}}
{"position": 1.5, "meta": {"boxes": [{"box": [200, 40, 300, 160], "label": "second"}]}}
`, nil
	})

	b.eval("location.hash = '#/jobs/corpus/people'")
	b.waitForText(".card small", "first, second")
	b.waitUntil("the card has the first frame with boxes", boxIsAt(".card", [4]int{10, 20, 110, 120}, 320, 180))
	b.openCard("clip")
	b.waitUntil("the video begins there", boxIsAt(".large", [4]int{10, 20, 110, 120}, 320, 180))
	b.screenshot("video")

	b.eval("visible('video')[0].currentTime = 1.65")
	b.waitUntil("the boxes follow", boxIsAt(".large", [4]int{200, 40, 300, 160}, 320, 180))
	b.eval("visible('video')[0].currentTime = 2.25")
	b.waitUntil("a frame without a result has none", "!visible('.large svg.boxes').length")
	b.closeViewer()

	// Chromium often does not report the frame at which a paused video has arrived.
	b.eval("(HTMLVideoElement.prototype.requestVideoFrameCallback = () => {}, true)")
	b.openCard("clip")
	b.waitUntil("the boxes follow the video's clock", boxIsAt(".large", [4]int{10, 20, 110, 120}, 320, 180))
	b.closeViewer()
}

func checkLinkedFolder(n *node, b *browser, origin string) {
	s := drawStreet(4)
	clip := n.readFile(videotest.File(n.t, clipSpec))
	for name, data := range map[string]string{"street.jpg": s.jpeg, "clip.mp4": clip} {
		if err := os.WriteFile(filepath.Join(origin, name), []byte(data), 0o644); err != nil {
			n.t.Fatal(err)
		}
	}
	n.mustRequest(http.MethodPost, "v1/buckets/corpus/links", "application/json", `{"folder": "nas/", "origin": `+quoted(origin)+`}`)
	n.mustRequest(http.MethodPost, "v1/buckets/corpus/scan", "application/json", `{}`)
	n.runJob("nas", "nas/", func(string) (string, error) { return `{"boxes": [[10, 20, 300, 400]]}`, nil })

	b.click("Overview")
	b.waitForText("tbody small", "1 linked folder")
	b.click("corpus")
	b.waitForText(".links .state", "ready")
	b.waitUntil("the origin and the scan are shown", "['2 files', "+quoted(origin)+"].every((text) => visible('.links')[0].textContent.includes(text))")

	b.click("nas/")
	b.waitUntil("the files are listed", "find('street.jpg')")
	b.click("Grid")
	b.waitUntil("both have a thumbnail and a mark", "pictures('.card') === 2 && visible('.card small').every((x) => said(x).endsWith(', linked'))")
	b.checkLayout("link-narrow", narrowWidth, narrowHeight)
	b.checkLayout("link-wide", wideWidth, wideHeight)

	b.openCard("street.jpg")
	b.waitUntil("it has its boxes", boxIsAt(".large", [4]int{10, 20, 300, 400}, 640, 426))
	if b.eval("all('Delete').length + all('Upload').length") != 0.0 {
		b.t.Error("the page offers to change a linked folder")
	}
	b.closeViewer()
	b.click("List")
}

func checkNarrowToken(n *node, b *browser) {
	const own, foreign = "gate?0?0__1__8x8", "vault?0?0__1__8x8"
	n.put(own, picture(0))
	n.put(foreign, picture(1))
	n.runJob("all", "", func(string) (string, error) { return `{"label": "seen"}`, nil })

	b.click("Your token ann has the role admin. Use another one")
	b.fill("token", gateToken)
	b.click("Continue")
	b.goTo("Jobs")
	b.click("all")
	b.waitForText("h1", "Job all")
	b.waitUntil("there are cards", "click(visible('.card')[0])")
	b.closeViewer()
	b.press("End")
	b.waitUntil("the last object is not that of the other source", "document.activeElement.title === 'videos/clip' && !document.body.innerText.includes('vault')")

	header := http.Header{"Authorization": {"Bearer " + gateToken}}
	for _, route := range []string{"thumbnail", "outcomes"} {
		for key, want := range map[string]int{own: http.StatusOK, foreign: http.StatusForbidden, "results/all/" + foreign: http.StatusForbidden} {
			if got, _ := n.request(http.MethodGet, "v1/framedbs/corpus/"+route+"?key="+url.QueryEscape(key), header, ""); got != want {
				n.t.Errorf("%s of %s: got %d, want %d", route, key, got, want)
			}
		}
	}

	for _, query := range []string{"after=corpus/u", "after=corpus/u&label=seen"} {
		text := b.eval(fmt.Sprintf("fetch(%s, {headers: {Authorization: %s}}).then((r) => r.text())",
			quoted("v1/jobs/corpus/all/outcomes?"+query), quoted(header.Get("Authorization")))).(string)
		if strings.Contains(text, "vault") || !strings.Contains(text, "videos/clip") {
			n.t.Errorf("%s: got %s, want videos/clip and nothing of the other source", query, text)
		}
	}

	b.goTo("Objects")
	b.click("photos/")
	b.click("Grid")
	b.waitUntil("it sees thumbnails", "pictures('.card')")
}
