package pagetest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"image/jpeg"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/image/tiff"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// The cases share a job on a directory, whose function returns what a pipeline of Hugging Face does.
func TestPageFiltersTheResultsOfAModel(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(proctest.TempDir(t), "holiday")
	results := writePhotos(t, dir)

	n := start(t, "FRAMEDB_ORIGINS="+dir, "FRAMEDB_FFMPEG="+filepath.Join(dir, "no-ffmpeg"))
	c := n.client()
	linked, err := c.LinkDirectory(t.Context(), dir)
	n.check(err)
	n.run(c.JobOn(linked, "detr"), client.JobOptions{}, "application/json", func(name string) (string, error) {
		switch {
		case results[name] != "":
			return results[name], nil
		case name == "cut.jpg":
			return "", errors.New("OSError: image file is truncated (17 bytes not processed)")
		}
		return "", fmt.Errorf("UnidentifiedImageError: cannot identify image file '%s/%s'", dir, name)
	})

	b := open(t, 1280, 720)
	b.call("Emulation.setScrollbarsHidden", map[string]any{"hidden": true}, nil)
	b.visit(n.url() + "#/jobs/" + string(linked.Bucket) + "/detr")
	checkSharedPredictions(b)
	checkLabelsAndScore(b)
	checkAddressAndHistory(b)
	checkCauses(b)
	checkWhatARunHasLeft(b)
	checkDownload(b)
	checkCaptionsAreApart(b)
	checkDirectoryHasNoPrefix(b, dir)

	photos := client.JobOptions{Kind: wire.KindImage}
	n.run(c.JobOn(linked, "photos"), photos, "application/json", func(name string) (string, error) {
		if results[name] == "" {
			return "", errors.New("OSError: image file is truncated")
		}
		return results[name], nil
	})
	checkDownloadLacksOnlyFailures(b, "#/jobs/"+string(linked.Bucket)+"/photos")

	// Opening a job scans its directory.
	n.check(os.WriteFile(filepath.Join(dir, "IMG_00.jpg"), []byte("replaced"), 0o644))
	b.eval("location.hash = " + quoted("#/jobs/"+string(linked.Bucket)+"/detr"))
	b.waitForText(".job dd", "13 done, 1 left, 6 failed")
}

// writePhotos returns the result for each picture. Each of 12 streets has a car, and three have a person.
// A TIFF has one more car, and an AVIF a doubtful kite. The job fails on five sidecars and one photo.
func writePhotos(t *testing.T, dir string) map[string]string {
	detection := func(f found) string {
		return fmt.Sprintf(`{"score": %v, "label": %q, "box": {"xmin": %d, "ymin": %d, "xmax": %d, "ymax": %d}}`,
			f.Score, f.Label, f.Box[0], f.Box[1], f.Box[2], f.Box[3])
	}
	files, results := map[string]string{"cut.jpg": "cut"}, map[string]string{}

	for i := range 12 {
		name, s := fmt.Sprintf("IMG_%02d.jpg", i), drawStreet(i)
		s.boxes[0].Score = float64(40+5*i) / 100

		var list []string
		for _, f := range s.boxes {
			list = append(list, detection(f))
		}
		files[name], results[name] = s.jpeg, "["+strings.Join(list, ", ")+"]"
	}
	for i := range 5 {
		files[fmt.Sprintf("IMG_%02d.xml", 2*i)] = fmt.Sprintf("<annotation id='%d'/>", i)
	}

	var scan bytes.Buffer
	img, err := jpeg.Decode(strings.NewReader(drawStreet(1).jpeg))
	if err == nil {
		err = tiff.Encode(&scan, img, nil)
	}
	avif, avifErr := os.ReadFile(videotest.File(t, videotest.Spec{
		Name: "a.avif", Frames: 1, Width: 480, Height: 240, Args: []string{"-c:v", "libaom-av1", "-cpu-used", "8"},
	}))
	files["A.tif"], results["A.tif"] = scan.String(), "["+detection(found{drawStreet(1).boxes[0].Box, "Car", 0.99})+"]"
	files["B.avif"], results["B.avif"] = string(avif), "["+detection(found{[4]int{100, 50, 300, 200}, "kite", 0.2})+"]"

	err = errors.Join(err, avifErr, os.Mkdir(dir, 0o755))
	for name, data := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(data), 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	return results
}

func checkSharedPredictions(b *browser) {
	cases, err := os.ReadFile("../../client/testdata/predictions.json")
	if err != nil {
		b.t.Fatal(err)
	}

	wrong := b.eval(`Promise.all(['predictions', 'content', 'arrays'].map((name) => import('./page/' + name + '.js'))).then(([page, content, arrays]) => {
		const fromBase64 = (text) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
		const linesOf = (c) => [page.lineOf(c.value), ...(c.npz ? content.fromArchive(arrays.zipEntries(fromBase64(c.npz))).lines : [])];

		return ` + string(cases) + `.flatMap((c) => linesOf(c).map((line) => {
			const got = JSON.stringify(line.predictions, ['label', 'score', 'box']);
			const isFound = (label) => page.hasLabel(line, label);
			const isRight = got === JSON.stringify(c.want) && (c.finds ?? []).every(isFound) && !(c.misses ?? []).some(isFound);
			return isRight ? '' : c.name + ': got ' + got + '\n';
		})).join('');
	})`)
	if wrong != "" {
		b.t.Error(wrong)
	}
}

func (b *browser) waitForLabels(want string) {
	b.t.Helper()
	b.waitUntil("the labels are "+want, "visible('.chip').map(said).join(', ') === "+quoted(want))
}

func (b *browser) slideScore(score string) {
	b.t.Helper()
	b.eval("['input', 'change'].map((name) => Object.assign(visible('[name=score]')[0], { value: " + score + " }).dispatchEvent(new Event(name)))")
}

func checkLabelsAndScore(b *browser) {
	b.waitForLabels("Car 13, person 3, kite 1")
	b.waitUntil("the TIFF has its box", boxIsAt(`.card[title="A.tif"]`, drawStreet(1).boxes[0].Box, 640, 426))
	b.waitUntil("the browser has decoded the AVIF", boxIsAt(`.card[title="B.avif"]`, [4]int{100, 50, 300, 200}, 480, 240))
	b.waitUntil("the cards are loaded", cardsAreLoaded)
	b.checkLayout("model-narrow", narrowWidth, narrowHeight)
	b.checkLayout("model", 1280, 720)

	b.slideScore("0.85")
	b.waitForLabels("Car 4, person 3")
	b.waitForText(`.card[title="B.avif"] small`, "nothing found")
	b.waitUntil("a doubtful box is gone", `visible('.card[title="IMG_00.jpg"] svg.boxes text').map(said).join() === 'person 0.91'`)

	b.click("Car 4")
	b.waitForText(".progress span", "Searched all 20 objects: 4 with this label.")
	b.waitUntil("the cards are loaded", cardsAreLoaded)
	b.screenshot("model-filtered")
}

func checkAddressAndHistory(b *browser) {
	b.openCard("A.tif")
	b.waitUntil("the large TIFF has its box", boxIsAt(".large", drawStreet(1).boxes[0].Box, 640, 426))
	b.press("ArrowRight")
	b.waitForText(".large h2", "IMG_09.jpg")
	b.waitUntil("the address has it all", "location.hash.endsWith('/detr?score=0.85&label=Car&open=IMG_09.jpg')")

	b.eval("history.back()")
	b.waitUntil("Back closes the object", "!document.querySelector('dialog') && visible('.card').length === 4")
	b.eval("history.back()")
	b.waitUntil("Back removes the label", "visible('.card').length > 4 && !visible('.chip[aria-pressed=true]').length")
	b.eval("history.go(2)")
	b.waitForText(".large h2", "IMG_09.jpg")

	b.visit(b.eval("location.href").(string))
	b.waitForText(".large text", "car 0.85")
	b.screenshot("model-object")
	b.closeViewer()
	b.waitForText(".chip[aria-pressed=true]", "Car 4")

	b.eval("(new MutationObserver(([{ target }]) => { window.told ||= target.textContent; }).observe(document.querySelector('#said'), { childList: true }), true)")
	b.eval("location.hash = location.hash.replace(/[?].*/, '?open=gone.jpg')")
	b.waitUntil("a missing object is named", "window.told === 'gone.jpg is not there any more.' && !document.querySelector('dialog')")
	b.waitForLabels("Car 13, person 3, kite 1")
}

// A status lists only the first failures of a job. Here it lists one.
func checkCauses(b *browser) {
	b.eval(`(window.realFetch = fetch, window.fetch = async (url, options) => {
		const answer = await realFetch(url, options);
		const job = String(url).endsWith('/detr') && answer.ok && await answer.json();
		return job ? Response.json({ ...job, failures: job.failures.slice(0, 1), ...window.moreStatus }) : answer;
	}, true)`)
	b.goTo("Jobs")
	b.click("detr")

	b.waitForText(".part h2", "6 failures with 2 causes")
	b.waitUntil("the most frequent one is first", "visible('.failure > b').map(said).join() === '5 ×,1 ×'")
	b.waitUntil("a row of results is on the screen", "(scrollTo(0, 0), visible('.card .frame')[0].getBoundingClientRect().bottom < innerHeight)")

	b.click("show all 5")
	b.waitForText(".progress span", "Searched all 20 objects: 5 failures with this cause.")
	b.click("Only failures")
	b.waitForText(".progress span", "20 objects")
}

// The tests of internal/jobs show when a status has these fields. checkCauses has prepared their way into it.
func checkWhatARunHasLeft(b *browser) {
	more, _ := json.Marshal(wire.Job{
		Kind: "image", Stopped: "the first objects have all failed. Its last error: " + hostile,
		JobProgress: wire.JobProgress{LeftOut: "200 .xml, 10 symbolic links", Unmatched: "no object matches *.jepg"},
	})
	b.eval("window.moreStatus = (({ kind, stopped, left_out, unmatched }) => ({ kind, stopped, left_out, unmatched }))(" + string(more) + ")")
	b.click("Refresh")

	b.waitForText(".job .reason", "The first objects have all failed. Its last error: "+hostile)
	for _, text := range []string{"image files", "200 .xml, 10 symbolic links", "No object matches *.jepg"} {
		b.waitForText(".job dd", text)
	}
	b.checkLayout("model-stopped", 1280, 720)
}

func checkDownload(b *browser) {
	b.eval(`(HTMLAnchorElement.prototype.click = function () { window.saved = this.download; },
		window.realURL = URL.createObjectURL, URL.createObjectURL = (blob) => (blob.type.startsWith('text/csv') && (window.csv = blob), realURL(blob)), true)`)
	b.click("Download CSV")
	b.waitUntil("the file is saved", "window.saved === 'detr.csv'")
	b.eval("delete HTMLAnchorElement.prototype.click")

	const boxes = 13 + 3 + 1
	text, _ := b.eval("csv.text()").(string)
	if got := strings.Count(text, "\r\n"); got != 1+boxes || !strings.Contains(text, "\nB.avif,") {
		b.t.Errorf("got %d lines, want a header and one for each of %d boxes:\n%s", got, boxes, text)
	}
}

// The sidecars have no results either, but the job has left them out.
func checkDownloadLacksOnlyFailures(b *browser, address string) {
	b.eval("location.hash = " + quoted(address))
	b.waitForText(".job dd", "14 done, 0 left, 1 failed")

	b.eval(`(HTMLAnchorElement.prototype.click = () => {}, new MutationObserver(([{ target }]) => {
		if (target.textContent.includes('is ready')) window.ready = target.textContent;
	}).observe(document.querySelector('#said'), { childList: true }), true)`)
	b.click("Download CSV")
	b.waitUntil("the file is ready", "window.ready")

	if got, want := b.eval("window.ready"), "photos.csv is ready. It lacks 1 object without a result."; got != want {
		b.t.Errorf("got %q, want %q", got, want)
	}
}

// A detector often finds a cup and its table with nearly the same corner.
func checkCaptionsAreApart(b *browser) {
	b.waitUntil("a card has its picture", "visible('.card img').some((img) => img.naturalWidth)")

	got := b.eval(`import('./page/boxes.js').then(({ drawBoxes }) => {
		const img = visible('.card img').find((img) => img.naturalWidth);
		drawBoxes(img, { boxes: ['dining table', 'cup', 'spoon'].map((label, i) => ({ label, score: 0.9, box: [9 * i, 60, 200, 150] })) });

		const lines = [...img.parentNode.querySelectorAll('svg.boxes text')].map((text) => Number(text.getAttribute('y')));
		return lines.length === 3 && lines[1] - lines[0] >= 14 && lines[2] - lines[1] >= 14 ? 'apart' : lines.join();
	})`)
	if got != "apart" {
		b.t.Errorf("got captions at the heights %v, want each on a line of its own", got)
	}
}

func checkDirectoryHasNoPrefix(b *browser, dir string) {
	const hasNoPrefix = `!/(^|[\s/])d\s*\//.test(document.body.innerText)`
	b.openCard("IMG_00.jpg")
	b.waitForText(".large dd a", dir+"/")
	b.waitUntil("the object has no prefix", hasNoPrefix)

	b.click(dir + "/")
	b.waitForText(".path a", "holiday")
	b.waitUntil("the folder has no prefix", cardsAreLoaded+" && visible('.links').length && "+hasNoPrefix)
	b.screenshot("directory")

	b.fill("start", "IMG_1")
	b.press("Enter")
	b.click("IMG_11.jpg")
	b.waitUntil("the address has the filter and the object", "location.hash.endsWith('/?start=IMG_1&open=IMG_11.jpg')")
	b.visit(b.eval("location.href").(string))
	b.waitForText(".preview h2", "IMG_11.jpg")
	b.waitUntil("the filter is back", "visible('.entry').length === 2")
}
