package manifest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// withLinks adds a link to the bucket one, another to the whole set, and a third to one of its members.
func withLinks() *Deployment {
	d := withBuckets()
	d.storage = d.storage[1:]

	link := func(folder string, node wire.NodeName, ofSet bool) wire.Link {
		spec := wire.LinkSpec{Folder: folder, Origin: "/data", Node: node, Exclude: []string{"*.tmp"}}
		return wire.Link{LinkSpec: spec, OfSet: ofSet, GrantedBy: "n", CreateIndex: 7, ModifyIndex: 8}
	}

	d.storage[0].Links = []wire.Link{link("a/", "n", false)}
	d.storage[1].Links = []wire.Link{link("all/", "dead", true)}
	d.storage[2].Links = []wire.Link{link("all/", "n", true), link("own/", "n", false)}
	return d
}

func TestLinksSurviveExportAndApply(t *testing.T) {
	partial := withLinks()
	partial.storage[1].Links = nil

	for want, d := range map[string]*Deployment{
		"create link one/a/ create link set/all/ create link set-n/own/]":   withLinks(),
		"create link one/a/ create link set-n/all/ create link set-n/own/]": partial,
	} {
		m, _ := d.Export()
		yaml, err := m.YAML()
		text := string(yaml)
		if err != nil || strings.Contains(text, "granted_by") || strings.Contains(text, "index") || strings.Contains(text, "of_set") {
			t.Errorf("got %v and\n%s\nwant only the specs", err, text)
		}

		if plan, err := planOf(t, text, d, true); err != nil || len(plan.Changes) != 0 {
			t.Errorf("in the same deployment: got %v and %v, want no change", plan, err)
		}

		d.storage = nil
		if plan, err := planOf(t, text, d, true); err != nil || !strings.HasSuffix(fmt.Sprint(plan.Changes), want) {
			t.Errorf("in an empty deployment: got %v and %v, want %s", plan, err, want)
		}
	}
}

func TestLinkChangesArePlanned(t *testing.T) {
	const buckets = "buckets: [{name: one, node_tag: t, size: 5Gi}, {name: set, node_tag: t, each_node: true}]\n"

	for _, c := range []struct {
		entries string
		prune   bool
		want    string
	}{
		{"{bucket: one, folder: a, origin: /data/, exclude: ['*.tmp']}", false, "[]"},
		{"{bucket: one, folder: a/, origin: /new, exclude: []}", false, "[update link one/a/: exclude, origin]"},
		{"{bucket: one, folder: a/, origin: 'lake:raw'}", false, "[update link one/a/: exclude, node, origin]"},
		{"{bucket: set, folder: all/, origin: /new, exclude: ['*.tmp']}", false, "[update link set/all/: origin]"},
		{"{bucket: set, folder: own/, origin: /data, exclude: ['*.tmp']}", false, "[update link set/own/: members, bucket]"},
		{"{bucket: one, folder: a/b/, origin: /data}", true,
			"[remove link one/a/ remove link set-dead/all/ remove link set-n/all/ remove link set-n/own/ create link one/a/b/]"},

		{"{bucket: one, folder: a/b/, origin: /data}", false, `line 2: link "one/a/b/": folder: it overlaps the link "one/a/"`},
		{"{bucket: set, folder: b/, origin: /b}, {bucket: set-n, folder: b/, origin: /b}", false, "it overlaps"},
		{"{bucket: one, folder: b, origin: /b}, {bucket: one, folder: b/, origin: /c}", false, "lists it twice"},
		{"{bucket: two, folder: b/, origin: /b}", false, "list it under buckets"},
		{"{bucket: one, folder: a/../, origin: /b}", false, "give a folder such as"},
		{"{bucket: one, folder: b/, origin: photos}", false, "give an absolute path"},
		{"{bucket: one, folder: b/, origin: /b, node: dead}", false, "is unknown or down"},
		{"{bucket: set, folder: b/, origin: /b, shared: true}", false, "link it in a single bucket"},
	} {
		plan, err := planOf(t, buckets+"links: ["+c.entries+"]", withLinks(), c.prune)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(plan.Changes)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.entries, got, c.want)
		}
	}
}

func TestLinkedFilesCountAsNoLoss(t *testing.T) {
	var c content
	c.add(objects.Info{Key: "a/1", Size: 5, Linked: true}, nil)

	if c.objects != 0 || c.bytes != 0 {
		t.Errorf("got %+v, want nothing", c)
	}
}

func TestSharedLinkStaysWithTheNodeThatHasTakenItOver(t *testing.T) {
	d := withLinks()
	d.storage[0].Links[0].Shared = true

	const file = "links: [{bucket: one, folder: a/, origin: /data, node: dead, shared: true, exclude: ['*.tmp']}]"
	if plan, err := planOf(t, file, d, false); err != nil || len(plan.Changes) != 0 {
		t.Errorf("got %v and %v, want no change", plan, err)
	}
}
