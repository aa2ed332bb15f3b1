package links_test

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func TestLinkedFiles(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"are listed between the stored objects": listingsMerge,
		"are read as they are now":              readsAskTheOrigin,
		"keep the stamp that results name":      stampIsFixed,
		"are cut off when they change":          downloadIsCutOff,
		"cannot be put or deleted":              writesAreForbidden,
		"need a free folder":                    foldersAreRefused,
		"never lie in a watched directory":      watchedDirectoriesAreRefused,
	})
}

func (fx *fixture) put(key objects.Key) error {
	_, err := fx.store.Put(fx.t.Context(), key, strings.NewReader("stored"), objects.PutOptions{})
	return err
}

func listingsMerge(fx *fixture) {
	all := []string{"a", "photos", "photos-old/a", "photos0", "q/a", "z"}
	for _, key := range all {
		must(fx.t, fx.put(objects.Key(key)))
	}

	fx.write("1", "d/2", "d/3")
	fx.link()
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "q/more/", Origin: fx.origin.Join("d")}))
	fx.scan("q/")
	all = slices.Sorted(slices.Values(append(all, "photos/1", "photos/d/2", "photos/d/3", "q/more/2", "q/more/3")))

	for _, prefix := range []string{"", "p", "photos", "photos/", "photos/d", "photos0", "q/", "q/more/3"} {
		for _, after := range []string{"", "photos", "photos/1", "photos/d/3", "q/a"} {
			want := slices.DeleteFunc(slices.Clone(all), func(key string) bool { return !strings.HasPrefix(key, prefix) || key <= after })
			for _, limit := range []int{1, 2, 1000} {
				if got := fx.list(objects.ListOptions{Prefix: prefix, After: after, Limit: limit}); !slices.Equal(got, want) {
					fx.t.Errorf("prefix %q after %q, %d at once: got %q, want %q", prefix, after, limit, got, want)
				}
			}
		}
	}

	want := []string{"a", "photos", "photos-old/", "photos/", "photos0", "q/", "z"}
	if got := fx.list(objects.ListOptions{Delimiter: "/", Limit: 2}); !slices.Equal(got, want) {
		fx.t.Errorf("got %q, want %q", got, want)
	}
}

func readsAskTheOrigin(fx *fixture) {
	large := string(testkit.Noise("large", 700_000))
	fx.write("changed", "gone")
	fx.link()

	fx.origin.WriteAll(map[string]string{"changed": "again", "empty": "", "large.jpg": large})
	fx.origin.Remove("gone")
	fx.wantFiles("changed", "gone")
	fx.wantText("changed", "again")
	fx.wantText("empty", "")
	fx.wantText("large.jpg", large)
	fx.wantReadError("gone", wire.ErrNotFound)

	remote, err := fx.client.Objects(fx.t.Context(), "corpus")
	must(fx.t, err)
	r, err := remote.Get(fx.t.Context(), "photos/large.jpg", objects.GetOptions{Range: &objects.Range{Offset: 300_000, Length: 300_001}})
	must(fx.t, err)
	defer r.Close()

	got, err := io.ReadAll(r)
	if info := r.Info(); string(got) != large[300_000:600_001] || err != nil || !info.Linked || info.ContentType != "image/jpeg" {
		fx.t.Errorf("got %d bytes of %+v and %v, want the range of a linked JPEG", len(got), info, err)
	}
}

func stampIsFixed(fx *fixture) {
	fx.write("a")
	fx.link()
	stampAt := func(modified time.Time) objects.Sum {
		fx.origin.Change(func() error { return os.Chtimes(fx.origin.Join("a"), modified, modified) })
		info, err := fx.store.Stat(fx.t.Context(), "photos/a")
		must(fx.t, err)
		return info.Sum
	}

	want := objects.SumOf([]byte("photos/a\x00" + "\x00\x00\x00\x00\x00\x00\x00\x01" + "\x00\x00\x00\x00\x00\x0f\x42\x42"))
	if got := stampAt(time.Unix(1, 2999)); got != want {
		fx.t.Errorf("got the stamp %v, want %v", got, want)
	}
	if got := stampAt(time.Unix(1, 3000)); got == want {
		fx.t.Error("got the same stamp a microsecond later")
	}
}

func downloadIsCutOff(fx *fixture) {
	const size = 600_000
	fx.link()

	for name, change := range map[string]func(){
		"overwritten": func() { fx.origin.Write("overwritten", strings.Repeat("b", size)) },
		"shortened":   func() { fx.origin.Write("shortened", "b") },
	} {
		fx.origin.Write(name, strings.Repeat("a", size))
		r, err := fx.store.Get(fx.t.Context(), objects.Key("photos/"+name), objects.GetOptions{})
		must(fx.t, err)
		defer r.Close()
		_, err = r.Read(make([]byte, 1))
		must(fx.t, err)

		change()
		rest, err := io.ReadAll(r)
		wantError(fx.t, err, wire.ErrConflict, "has changed")
		if len(rest) >= size-1 || strings.Contains(string(rest), "b") {
			fx.t.Errorf("%s: got %d more bytes, want only some of the first version", name, len(rest))
		}
	}
}

func writesAreForbidden(fx *fixture) {
	fx.write("a")
	fx.link()

	for _, key := range []objects.Key{"photos/a", "photos/new", "photos/"} {
		wantError(fx.t, fx.put(key), wire.ErrForbidden, "only reads")
		wantError(fx.t, fx.store.Delete(fx.t.Context(), key, objects.Condition{}), wire.ErrForbidden, "only reads")
	}
	_, err := fx.store.Sweep(fx.t.Context(), objects.SweepAges{})
	must(fx.t, err)
	fx.wantFiles("a")

	_, err = fx.client.RemoveLink(fx.t.Context(), "corpus", "photos/")
	must(fx.t, err)
	must(fx.t, fx.put("photos/new"))
	fx.wantFiles("new")
}

func foldersAreRefused(fx *fixture) {
	must(fx.t, fx.put("full/a"))
	must(fx.t, fx.put("results/job.json"))
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "a/b/", Origin: fx.origin.Path}))

	for folder, words := range map[string]string{
		"": "folder", "/": "whole bucket", "full": "has objects", "a/": "overlaps", "a/b/c/": "overlaps", "results/": "has objects",
		"x//y/": "empty", "x/../": "'..'", "x\ny/": "printable", strings.Repeat("x", 200): "200 bytes",
	} {
		err := fx.tryLink(wire.LinkSpec{Folder: folder, Origin: fx.origin.Path})
		if err == nil || wire.AsError(err).Field != "folder" || !strings.Contains(err.Error(), words) {
			fx.t.Errorf("%q: got %v, want an error of the folder with %q", folder, err, words)
		}
	}

	_, err := fx.client.CreateLink(fx.t.Context(), "new", wire.LinkSpec{Folder: "a/", Origin: fx.origin.Join("typo")}, 0)
	wantError(fx.t, err, wire.ErrInvalidArgument, "does not exist")

	if all := fx.config.Store.View().PersistentInstances(); len(all) != 1 || len(all[0].Links) != 1 {
		fx.t.Errorf("got %+v, want one bucket with one link", all)
	}

	// Nothing uses these folders.
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "recordings/", Origin: fx.origin.Path}))
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "results/trial/", Origin: fx.origin.Path}))
}

func watchedDirectoriesAreRefused(fx *fixture) {
	fx.write("inbox/a", "linked/b")
	fx.origin.Symlink("alias", "inbox")
	fx.origin.Symlink("other-alias", "linked")
	watch := func(source wire.SourceID, dir wire.IngestDirectory) error {
		dir.Node = "n1"
		_, err := fx.config.Store.Propose(fx.t.Context(), "", state.PutIngestion{Source: source, Spec: wire.IngestionSpec{Directory: &dir}})
		return err
	}
	must(fx.t, watch("cam", wire.IngestDirectory{Path: fx.origin.Join("inbox")}))

	for _, name := range []string{"", "inbox", "alias"} {
		if err := fx.tryLink(wire.LinkSpec{Folder: "photos/", Origin: fx.origin.Join(name)}); err == nil || !strings.Contains(err.Error(), "cam watches") {
			fx.t.Errorf("%q: got %v, want a refusal that names the source", name, err)
		}
	}

	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "photos/", Origin: fx.origin.Join("linked")}))
	for _, dir := range []wire.IngestDirectory{{Path: fx.origin.Join("linked/sub")}, {Path: fx.origin.Path}, {Path: "/elsewhere", Done: fx.origin.Join("linked")}} {
		wantError(fx.t, watch("other", dir), wire.ErrConflict, "corpus/photos/")
	}

	for name, want := range map[string]bool{"other-alias/sub": true, "inbox": false} {
		if got := fx.Buckets.Links().Shows(fx.t.Context(), fx.origin.Join(name)); got != want {
			fx.t.Errorf("got %v for whether a link shows %q, want %v", got, name, want)
		}
	}
}
