package pagetest

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

const (
	wideWidth, wideHeight     = 1440, 900
	narrowWidth, narrowHeight = 390, 844
)

// hostile is a name that would run a script if it were taken for markup.
const hostile = "<img src=x onerror=alert(1)>"

// A user opens each view and steps back through a camera's frames. The page is behind a path
// prefix, and each of its reads fails twice before it succeeds.
func TestPageViewsOpen(t *testing.T) {
	t.Parallel()
	n := start(t, agenttest.AnonymousAdmin) // for the proxy
	n.cameras("gate-north", "dock-west")
	n.waitingFor("gate-north")
	n.send("gate-north", 4)
	n.send("dock-west", 1)
	n.streamFrames("dock-west")
	n.mustRequest("PUT", "v1/framedbs/cameras/objects/events/"+url.PathEscape(hostile+".txt"), "text/plain", "It reads "+hostile)
	n.mustRequest("PUT", "v1/framedbs/cameras/objects/now.jpg", "image/jpeg", picture(3))
	b := open(t, wideWidth, wideHeight)
	b.visit(n.behindFaultyProxy())
	b.waitUntil("the overview shows pictures of both cameras", "pictures('.now') === 2")

	b.goTo("Sources")
	b.waitUntil("both cameras have a picture", "pictures('.tile') === 2")
	b.waitForText(".tile .fps small", "fps")
	b.press("/")
	b.write("gate")
	b.waitUntil("one is left", "visible('.tile').length === 1")
	b.screenshot("sources")

	b.goTo("gate-north")
	b.waitUntil("its picture is shown", "pictures('.screen')")
	b.waitUntil("its frames are below it", "pictures('.strip') >= 4")
	b.waitForText(".groups b", "slow")
	b.waitUntil("the frame has a number", "visible('.about b').length")
	newest := int(b.eval("Number(visible('.about b')[0].textContent.slice('Frame '.length))").(float64))
	b.press("ArrowLeft")
	b.waitForText(".about b", fmt.Sprint("Frame ", newest-1))
	b.press("End")
	b.waitForText(".about b", fmt.Sprint("Frame ", newest))
	b.screenshot("source")

	b.goTo("Objects")
	b.waitUntil("the picture is previewed", "pictures('.preview')")
	b.click("events/")
	b.click(hostile + ".txt")
	b.waitForText(".preview pre", "It reads "+hostile)
	b.waitForText(".preview dd", hostile)
	b.screenshot("objects")

	b.goTo("Clusters")
	b.waitForText("td .members", "1 of 1")
	b.screenshot("clusters")
	b.click("Overview")
	b.waitUntil("the rates are drawn", "visible('.plot').length === 6")
	b.screenshot("overview")
}

// waitingFor leaves a group without a consumer, so that frames stay in memory.
func (n *node) waitingFor(source string) {
	n.t.Helper()
	c, err := client.New(client.Config{Addrs: []string{strings.TrimSuffix(strings.TrimPrefix(n.url(), "http://"), "/")}})
	if err != nil {
		n.t.Fatal(err)
	}
	defer c.Close()
	if !eventually(func() bool {
		consumer, failure := c.Consume(n.t.Context(), client.Consume{Sources: []string{source}, Group: "slow", KeepLast: 100})
		if err = failure; err == nil {
			consumer.Close()
		}
		return err == nil
	}) {
		n.t.Fatal(err)
	}
}

// Every change asks first, shows its command, and takes effect. This runs on a phone's screen,
// under a host name that the agent knows from page_host.
func TestPageActionsConfirmAndApply(t *testing.T) {
	t.Parallel()
	n := start(t, "FRAMEDB_PAGE_HOST=frames.test", agenttest.AnonymousAdmin)
	b := open(t, narrowWidth, narrowHeight, "--host-resolver-rules=MAP frames.test "+n.host)
	b.visit(strings.Replace(n.url(), n.host, "frames.test", 1))
	b.waitForText(".empty h2", "Create a cluster, then send it a camera")
	b.waitForText(".empty code", "framedb bucket link corpus/photos/ photos")
	b.screenshot("empty")
	b.goTo("Clusters")
	b.click("Create a cluster")
	b.fill("name", "cameras")
	b.fill("replicas", "1")
	b.fill("memory", "64MiB")
	b.screenshot("create")
	b.confirm("Create the cluster", "framedb cluster create cameras --node-tag node-1 --replicas 1 --max-memory 64MiB")
	b.waitForText("td .state", "ready")

	b.goTo("Sources")
	b.click("Map a source")
	b.fill("name", "door")
	b.confirm("Map the source", "framedb source map door --node-tag node-1 --groups")
	b.goTo("door")
	b.waitForText(".screen .why", "No frame in memory")
	b.click("Unmap")
	b.confirm("Unmap the source", "framedb source unmap door --node-tag node-1")
	b.waitForText(".empty h2", "No camera is mapped")

	b.goTo("Clusters")
	b.click("Scale cameras")
	b.fill("replicas", "2")
	b.confirm("Scale the cluster", "framedb cluster scale cameras --replicas 2 --quorum 2")
	b.waitForText("td .members", "2 of 2")
	b.click("Change the memory of cameras")
	b.confirm("Change the limit", "framedb cluster update cameras --max-memory 96MiB")
	b.waitUntil("Redis has the new limit", "visible('td .memory')[0].textContent.endsWith(' of 96 MiB')")
	b.click("Remove cameras")
	b.fill("retype", "camera")
	if b.eval("find('Remove the cluster').disabled") != true {
		t.Error("a cluster can be removed before its name is typed")
	}
	b.write("s")
	b.confirm("Remove the cluster", "framedb cluster remove cameras")
	b.waitForText(".empty h2", "There is no cluster")

	b.click("Overview")
	b.click("Drain edge-1")
	b.confirm("Drain the node", "framedb node drain edge-1")
	b.waitForText("td .state", "drained")

	// The only node cannot be off and serve the page, so the page is told that it is.
	b.eval("(window.realFetch = fetch, true)")
	b.eval(`(window.fetch = async (url, options) => {
		const response = await realFetch(url, options);
		return String(url).endsWith('v1/status') ? new Response((await response.text()).replace('"alive":true', '"alive":false,"ephemeral":true,"cordoned":true'), response) : response;
	}, true)`)
	b.waitForText("td .state", "off")
	b.waitForText("td .reason", "ephemeral, cordoned")
	b.eval("(window.fetch = realFetch, true)")
	b.waitForText("td .state", "drained")

	b.click("End the drain of edge-1")
	b.confirm("End the drain", "framedb node drain edge-1 --undo")
	b.waitForText("td .state", "alive, leader")
}

// The view is opened before there is a cluster. A file is dropped, replaced, downloaded and deleted.
func TestPageUploadsDownloadsAndDeletesObjects(t *testing.T) {
	t.Parallel()
	name := hostile + strings.Repeat("W", 100) + " & 100%?#.txt"
	n := start(t)
	dir := proctest.TempDir(t)
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/objects")
	b.waitForText(".empty h2", "There is nowhere to keep objects")
	n.cameras()
	b.waitForText(".drop h2", "Nothing is here yet")
	b.drop(name, "hello")
	b.click(name)
	b.waitForText(".preview pre", "hello")
	b.waitUntil("the long name does not widen the page", "document.documentElement.scrollWidth <= innerWidth")

	if err := os.WriteFile(filepath.Join(dir, name), []byte("hello again"), 0o600); err != nil {
		t.Fatal(err)
	}
	b.upload(filepath.Join(dir, name))
	b.click("Replace " + name)
	b.waitForText(".preview pre", "hello again")

	downloads := filepath.Join(dir, "downloads")
	b.call("Page.setDownloadBehavior", map[string]any{"behavior": "allow", "downloadPath": downloads}, nil)
	b.click("Download")
	var files []string
	if !eventually(func() bool {
		files, _ = filepath.Glob(filepath.Join(downloads, "*.txt"))
		return slices.ContainsFunc(files, func(file string) bool { text, _ := os.ReadFile(file); return string(text) == "hello again" })
	}) {
		t.Errorf("the object is not among the downloads %q", files)
	}

	b.click("Delete")
	b.confirm("Delete the object", "framedb object rm 'cameras/"+name+"'")
	b.waitForText(".drop h2", "Nothing is here yet")
}

// The overview shows how much of its size a persistent instance uses.
func TestPageShowsStorageUse(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.mustRequest("POST", "v1/storage?wait=3m", "application/json", `{"framedb_id":"archive","node_tag":"node-1","storage_size":"10Gi"}`)
	n.mustRequest("PUT", "v1/framedbs/archive/objects/now.jpg", "image/jpeg", picture(0))
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url())
	b.waitUntil("the usage is shown", `/^[1-9][\d,]* [KM]iB of 10\.0 GiB$/.test(visible('td .memory')[0].textContent)`)
	b.click("archive")
	b.waitUntil("its picture is previewed", "pictures('.preview')")
}

func TestPageCreatesABucket(t *testing.T) {
	t.Parallel()
	n := start(t)
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/objects")
	b.click("Create a bucket")
	b.fill("name", "corpus")
	b.fill("size", "2GiB")
	b.confirm("Create the bucket", "framedb bucket create corpus --node-tag node-1 --size 2GiB")

	b.visit(n.url())
	b.waitUntil("its size is shown", `/^0 \S+ of 2\.0 GiB$/.test(visible('td .memory')[0].textContent)`)
}

// drop drops a text file on the list of objects.
func (b *browser) drop(name, text string) {
	b.t.Helper()
	b.eval(`((dataTransfer) => {
		dataTransfer.items.add(new File([` + quoted(text) + `], ` + quoted(name) + `, { type: 'text/plain' }));
		visible('.drop')[0].dispatchEvent(new DragEvent('drop', { dataTransfer }));
	})(new DataTransfer())`)
}

// upload chooses a file in the file picker.
func (b *browser) upload(file string) {
	b.t.Helper()
	var picker struct{ Result struct{ ObjectID string } }
	b.call("Runtime.evaluate", map[string]any{"expression": "document.querySelector('input[type=file]')"}, &picker)
	b.call("DOM.setFileInputFiles", map[string]any{"files": []string{file}, "objectId": picker.Result.ObjectID}, nil)
}
