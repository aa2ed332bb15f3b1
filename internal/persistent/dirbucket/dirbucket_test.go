package dirbucket

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func isFree(wire.FrameDBID) bool { return false }

func FuzzNameIsValidAndRecognized(f *testing.F) {
	for _, dir := range []string{"/", "/home/a/My Photos", "/фото", "/-", "/" + strings.Repeat("a", 29) + " b", "/a/x-redis-node-1"} {
		f.Add(dir)
	}

	f.Fuzz(func(t *testing.T, dir string) {
		name := Name("n1", dir, isFree)
		if err := name.Validate(); err != nil || !nameForm.MatchString(string(name)) {
			t.Errorf("%q got the name %q: %v", dir, name, err)
		}
	})
}

func TestNameDiffersByPathNodeAndAttempt(t *testing.T) {
	first := Name("n1", "/a/My Photos", isFree)
	if !strings.HasPrefix(string(first), "my-photos-") {
		t.Errorf("got %q, want the directory's name first", first)
	}

	for _, other := range []wire.FrameDBID{
		Name("n1", "/b/My Photos", isFree),
		Name("n2", "/a/My Photos", isFree),
		Name("n1", "/a/My Photos", func(name wire.FrameDBID) bool { return name == first }),
	} {
		if other == first {
			t.Errorf("got %q twice", first)
		}
	}
}

func TestFindTakesOnlyThisNodesDirectory(t *testing.T) {
	bucket := func(name wire.FrameDBID, folder string, node wire.NodeName, phase wire.Phase) *wire.PersistentInstance {
		p := &wire.PersistentInstance{ID: name, Links: []wire.Link{{LinkSpec: wire.LinkSpec{Folder: folder, Origin: "/a", Node: node}}}}
		p.Status.Phase = phase
		return p
	}

	all := []*wire.PersistentInstance{
		bucket("corpus", Folder, "n1", wire.PhaseReady),
		bucket("a-00000001", "docs/", "n1", wire.PhaseReady),
		bucket("a-00000002", Folder, "n2", wire.PhaseReady),
		bucket("a-00000003", Folder, "n1", wire.PhaseRemoving),
		bucket("old-00000004", Folder, "n1", wire.PhaseReady),
	}
	if got, _ := Find(all, "n1", "/a"); got.Bucket != "old-00000004" {
		t.Errorf("got the bucket %q, want old-00000004", got.Bucket)
	}
	if got, found := Find(all, "n1", "/a/b"); found {
		t.Errorf("a subdirectory got the bucket %q, want none", got.Bucket)
	}
}
