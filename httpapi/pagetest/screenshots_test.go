//go:build screenshots

package pagetest

import (
	"os"
	"testing"
)

// TestScreenshotsOfTheManual saves the pictures of docs/operations/web-ui.md. `make screenshots` runs it at the
// end of the tutorial, with the address of the tutorial's agent in FRAMEDB_TEST_PAGE.
func TestScreenshotsOfTheManual(t *testing.T) {
	const threeCars = "['red', 'green', 'blue'].every((label) => visible('svg text').some((x) => said(x) === label && x.getBoundingClientRect().left > 40))"
	url := os.Getenv("FRAMEDB_TEST_PAGE")
	b := open(t, 1200, 640, "--hide-scrollbars")
	setHeight := func(height int) {
		b.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": 1200, "height": height, "deviceScaleFactor": 1, "mobile": false}, nil)
	}

	b.visit(url + "#/sources/cars.gate")
	b.waitUntil("the chart has a minute of rates", "performance.now() > 60000")
	b.waitUntil("a car has left", "!"+threeCars)
	b.waitUntil("three cars have their labels", threeCars)
	b.screenshot("source")

	setHeight(440)
	b.goTo("Sources")
	b.waitUntil("the tile has a picture and boxes", "pictures('main') >= 1 && visible('main svg rect').length >= 3")
	b.screenshot("sources")

	b.goTo("Groups")
	b.waitUntil("the stage is listed", "document.body.innerText.includes('cars')")
	b.screenshot("groups")

	setHeight(640)
	b.visit(url + "#/sources/gate")
	b.waitUntil("results are marked", "visible('.track .marks').length")
	b.eval("Object.assign(document.querySelector('[name=span]'), { selectedIndex: 0 }).dispatchEvent(new Event('change'))")
	b.waitUntil("ten minutes are shown", "visible('.track .marks')[0].getBoundingClientRect().width > 50")
	setHeight(880)
	b.screenshot("timeline")
}

// TestScreenshotOfTheDetector saves the picture of docs/jobs/quickstart.md. client/python/tests/real_models.py runs it after that page's
// program. FRAMEDB_TEST_PAGE is the address that `framedb open` prints, and FRAMEDB_TEST_JOB is BUCKET/NAME.
func TestScreenshotOfTheDetector(t *testing.T) {
	url := os.Getenv("FRAMEDB_TEST_PAGE")
	b := open(t, 1140, 400, "--hide-scrollbars")

	b.visit(url)
	b.waitForText("h1", "Your jobs")
	b.eval("location.hash = '#/jobs/" + os.Getenv("FRAMEDB_TEST_JOB") + "'")
	b.waitUntil("each photo has a picture", "pictures('main') >= 4 && visible('main svg rect').length >= 4")
	b.eval("scrollTo(0, scrollY + visible('h2').find((x) => said(x).startsWith('Results')).getBoundingClientRect().top - 76)")
	b.screenshot("detector")
}
