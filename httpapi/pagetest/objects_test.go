package pagetest

import (
	"fmt"
	"testing"
)

// fillFolder stores more objects than the first page of a listing has. The first is an image, which the list would preview.
func (n *node) fillFolder(id string) {
	n.t.Helper()
	n.mustRequest("PUT", "v1/framedbs/"+id+"/objects/0.jpg", "image/jpeg", picture(0))
	for i := range 1100 {
		n.mustRequest("PUT", fmt.Sprintf("v1/framedbs/%s/objects/%04d.txt", id, i), "text/plain", fmt.Sprint("text ", i))
	}
}

func TestObjectListShowsTheNamedObjectOrNone(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.mustRequest("POST", "v1/buckets?wait=3m", "application/json", `{"name":"corpus"}`)
	n.fillFolder("corpus")

	b := open(t, wideWidth, wideHeight)
	wantNone := func(name string) {
		t.Helper()
		b.waitForText(".preview p", name+" is not there any more.")
		if b.eval("Boolean(find('Delete'))") == true {
			t.Fatalf("got a button Delete in place of %s, want none", name)
		}
	}
	remove := func(name string) {
		t.Helper()
		b.waitForText(".preview h2", name)
		b.click("Delete")
		b.confirm("Delete the object", "framedb object rm corpus/"+name)
		wantNone(name)
	}

	b.visit(n.url() + "#/objects/corpus?open=1050.txt")
	b.waitUntil("an object is shown", "visible('.preview h2').length")
	if got := b.eval("said(visible('.preview h2')[0])"); got != "1050.txt" {
		t.Fatalf("got %s, want 1050.txt", got)
	}

	b.click("Show more")
	b.click("1060.txt")
	remove("1060.txt")
	b.screenshot("objects-deleted")

	b.visit(n.url() + "#/objects/corpus?open=typo.txt")
	wantNone("typo.txt")

	// The list previews its first image unasked.
	n.mustRequest("PUT", "v1/framedbs/corpus/objects/00.jpg", "image/jpeg", picture(1))
	b.visit(n.url() + "#/objects/corpus")
	remove("0.jpg")
}
