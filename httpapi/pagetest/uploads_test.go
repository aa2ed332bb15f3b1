package pagetest

import (
	"fmt"
	"testing"
)

// watchUploads records the upload of each file, and holds it back while window.held is an array.
func (b *browser) watchUploads() {
	b.t.Helper()
	b.eval(`((send) => {
		window.sent = [];
		XMLHttpRequest.prototype.send = function (file) {
			this.addEventListener('load', () => sent.push(file.name + ' ' + this.status));
			if (window.held) held.push(() => send.call(this, file)); else send.call(this, file);
		};
	})(XMLHttpRequest.prototype.send)`)
}

// dropZeros drops a file of that size on the list of objects.
func (b *browser) dropZeros(name string, size int) {
	b.t.Helper()
	b.waitUntil("files can be dropped", "visible('.drop').length")
	b.eval(fmt.Sprintf(`((dataTransfer) => {
		dataTransfer.items.add(new File([new Uint8Array(%d)], %s));
		visible('.drop')[0].dispatchEvent(new DragEvent('drop', { dataTransfer }));
	})(new DataTransfer())`, size, quoted(name)))
}

const asksBeforeLeaving = "!dispatchEvent(new Event('beforeunload', { cancelable: true }))"

func TestUploadsStayVisibleOnEachView(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.mustRequest("POST", "v1/buckets?wait=3m", "application/json", `{"name":"corpus","size":"1Mi"}`)
	n.mustRequest("PUT", "v1/framedbs/corpus/objects/in/old.txt", "text/plain", "old")

	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/objects/corpus/in/")
	b.watchUploads()
	b.eval("window.held = []")
	b.dropZeros(hostile, 2<<20)
	b.drop("old.txt", "new")
	b.drop("good.txt", "good")

	b.goTo("Nodes")
	if b.eval(asksBeforeLeaving) != true {
		t.Fatal("got no question before leaving during an upload, want one")
	}
	b.waitForText("#uploads h2", "3 files to upload")

	b.eval("((all) => { window.held = null; all.forEach((send) => send()); })(held)")
	b.waitForText("#uploads h2", "2 files are not stored")
	b.goTo("Instances")
	b.waitForText("#uploads a", "corpus/in/"+hostile)
	b.checkLayout("uploads-narrow", narrowWidth, narrowHeight)
	b.checkLayout("uploads", wideWidth, wideHeight)
	if b.eval(asksBeforeLeaving) != true {
		t.Error("got no question before leaving with failed uploads, want one")
	}

	// The folder is another view than the one that began the upload.
	b.click("corpus/in/old.txt")
	b.click("old.txt")
	b.waitForText(".preview pre", "old")
	b.click("Replace old.txt")
	b.waitForText(".preview pre", "new")

	b.click("Skip " + hostile)
	b.waitUntil("nothing is left", "!visible('#uploads').length && !("+asksBeforeLeaving+")")
}

func TestUploadThatCannotFitIsSentOnce(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.mustRequest("POST", "v1/buckets?wait=3m", "application/json", `{"name":"corpus","size":"1Mi"}`)
	n.mustRequest("POST", "v1/clusters?wait=3m", "application/json", `{"name":"cache","node_tag":"node-1","replicas":1,"quorum":1,"max_memory":16777216}`)

	for id, refusal := range map[string]string{"corpus": "507", "cache": "429"} {
		b := open(t, wideWidth, wideHeight)
		b.visit(n.url() + "#/objects/" + id)
		b.watchUploads()
		b.dropZeros("large", 24<<20)
		b.waitUntil("the upload has failed", "find('Skip large')")

		if got := b.eval("sent.filter((line) => line === 'large " + refusal + "').length"); got != 1.0 {
			t.Errorf("%s: got the answers %v, want %s once", id, b.eval("sent.join()"), refusal)
		}
	}
}

func TestUploadGoesIntoTheNewBucket(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.mustRequest("POST", "v1/buckets?wait=3m", "application/json", `{"name":"former"}`)

	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/objects")
	b.waitForText(".path a", "former")
	if got := b.eval("location.hash"); got != "#/objects/former" {
		t.Errorf("got the address %s, want one that leads to this bucket even after another is created", got)
	}

	b.click("Create a bucket")
	b.fill("name", "new")
	b.confirm("Create the bucket", "framedb bucket create new --node-tag node-1")
	b.waitForText(".path a", "new")
	b.drop("a.txt", "hello")
	b.click("a.txt")
	n.mustRequest("GET", "v1/framedbs/new/objects/a.txt", "", "")
}
