package pagetest

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// `framedb open` prints such an address.
func TestPageTakesTokenFromAddress(t *testing.T) {
	t.Parallel()
	const token = "a-token-that-may-do-all"
	file := filepath.Join(proctest.TempDir(t), "tokens")
	if err := os.WriteFile(file, []byte("page admin "+token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	n := start(t, "FRAMEDB_API_TOKENS_FILE="+file)
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#token=" + token)
	b.waitUntil("the page has signed in", "document.querySelector('#who').textContent.includes('page, admin')")
	if at := b.eval("location.href").(string); strings.Contains(at, token) {
		t.Errorf("the token stays in %s", at)
	}

	// A copied address has no token. The form takes the printed one, and keeps the view.
	b.goTo("Jobs")
	b.click("Your token page has the role admin. Use another one")
	b.fill("token", n.url()+"#token="+token)
	b.click("Continue")
	b.waitForText("h1", "Jobs")
}

// The page prompts for an API token if one is required. Actions that the token's role
// forbids cannot be clicked.
func TestPagePromptsForTokenAndHonorsRole(t *testing.T) {
	t.Parallel()
	const reads, rules = "a-token-that-only-reads", "a-token-that-may-do-all"
	file := filepath.Join(proctest.TempDir(t), "tokens")
	if err := os.WriteFile(file, []byte("eve reader "+reads+"\nann admin "+rules+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := start(t, "FRAMEDB_API_TOKENS_FILE="+file)
	n.token = rules
	n.cameras("gate")
	n.send("gate", 1)
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/clusters")
	b.waitForText("h1", "This FrameDB asks for a token")
	b.screenshot("token")
	b.fill("token", "“pasted-with-quotes”")
	b.click("Continue")
	b.waitForText("#trouble", "A token has only ASCII characters and no spaces. Paste it without its name and role.")
	b.fill("token", "a-token-that-nobody-has")
	b.click("Continue")
	b.waitUntil("the agent refuses the token", "visible('#trouble').length && !visible('.token input')[0].value")
	b.fill("token", reads)
	b.click("Continue")
	b.waitForText(".hint", "Changing a cluster needs a token with the role admin.")
	b.waitUntil("the cluster is shown", "find('Scale cameras')")
	if b.eval("find('Scale cameras').disabled && find('Create a cluster').disabled") != true {
		t.Error("a reader can click what it may not do")
	}
	b.goTo("Sources")
	b.waitUntil("pictures need the token, too", "pictures('.tile')")
	if at := b.eval("location.href + document.cookie").(string); strings.Contains(at, reads) {
		t.Errorf("the token stands in %s", at)
	}
	b.click("Your token eve has the role reader. Use another one")
	b.waitForText("h1", "This FrameDB asks for a token")
}

// When the agent is unreachable, the page reports it, keeps its data and reconnects
// automatically.
func TestPageReconnectsToAgent(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.cameras("gate")
	n.send("gate", 1)
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url())
	b.waitUntil("the camera is shown", "pictures('.now')")
	b.waitForText("tbody th", "cameras")
	n.Kill()
	b.waitForText("#lost b", "edge-1 does not answer.")
	b.waitForText("tbody th", "cameras")
	b.screenshot("gone")
	n.Restart()
	b.waitUntil("it is back", "document.querySelector('#lost').innerText === ''")
}

// With a thousand sources, the page requests only the visible ones. If a source's frames
// cannot be displayed, it shows the reason.
func TestPageLoadsOnlyVisibleSources(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.cameras()
	n.mapMany(1000)
	frame := "v1/frames/cam-0500/" + url.PathEscape("cam-0500?0?0__1") + "/1920x1080"
	n.mustRequest("PUT", frame, "application/octet-stream", "\x00\x00\x00\x01 this is H.264")
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/sources")
	b.waitForText(".switch span", "All 1,000")
	b.waitUntil("some are asked for", sourcesPerRequest+".length > 1")
	if peak := b.eval("Math.max(..." + sourcesPerRequest + ")").(float64); peak > 50 {
		t.Errorf("%v sources are asked for at once", peak)
	}

	const requests = "performance.getEntriesByType('resource').map((e) => e.name)"
	b.waitUntil("the groups of the first tile are asked for", requests+".some((url) => url.includes('v1/backlog/sources?'))")
	if got := b.eval(requests + ".filter((url) => /v1.groups|backlog.*cam-0900/.test(url)).join()"); got != "" {
		t.Errorf("got the requests %v, want none for groups that are not shown", got)
	}
	b.press("/")
	b.write("0500")
	b.waitForText(".tile .why", "The frame cannot be shown as a picture: its data is not JPEG, PNG, WebP, GIF, PNM, BMP or raw pixels")
	b.screenshot("many")
}

// sourcesPerRequest evaluates to the number of sources in each filtered request.
const sourcesPerRequest = `performance.getEntriesByType('resource').map((r) => r.name.split('source=').length - 1).filter((n) => n > 0)`

// mapMany maps sources cam-0000 and so on, several at a time.
func (n *node) mapMany(count int) {
	n.t.Helper()
	const at = 8
	var mapping sync.WaitGroup
	failures := make([]error, at)
	for first := range at {
		mapping.Go(func() {
			for i := first; i < count && failures[first] == nil; i += at {
				failures[first] = n.try("POST", fmt.Sprintf("v1/sources/cam-%04d/mappings", i), "application/json", `{"node_tag":"node-1"}`)
			}
		})
	}
	mapping.Wait()
	if err := errors.Join(failures...); err != nil {
		n.t.Fatal(err)
	}
}

// The browser reports violations of the policy. Without that the other tests would prove little.
func TestBrowserReportsPolicyViolations(t *testing.T) {
	t.Parallel()
	n := start(t)
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/constructor") // an unknown view is the overview
	b.waitForText(".empty h2", "Create a cluster, then send it a camera")
	if problems := b.takeProblems(); len(problems) > 0 {
		t.Error(problems)
	}
	b.expectsProblems = true // reports may arrive at any later time
	if _, err := b.tryEval(`document.body.innerHTML = '<b>markup</b>'`); err == nil {
		t.Error("a script can turn text into markup")
	}
	b.eval(`document.body.append(Object.assign(document.createElement('img'), { src: 'data:image/png,x' }))`)
	if !eventually(func() bool {
		return slices.ContainsFunc(b.takeProblems(), func(p string) bool { return strings.Contains(p, "Content Security Policy") })
	}) {
		t.Error("the browser did not report the violation")
	}
}
