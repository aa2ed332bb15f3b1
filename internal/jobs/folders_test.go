package jobs_test

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit/jobtest"
)

func TestJobOnARealFolder(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"takes a kind, and says what it has left out":    realFolderHasOtherKinds,
		"says what it has left out of a link's part":     realFolderIsPartOfALink,
		"warns of a pattern without a match":             realFolderLacksAMatch,
		"fails only for a bad name that it would take":   realFolderHasBadNames,
		"gives a refused file one attempt":               realFolderHasAnnotations,
		"keeps why its worker was stopped":               realFolderBreaksWorker,
		"samples the listing if its scan takes too long": realFolderIsSampledWithoutScan,
		"scans for a sample":                             realFolderIsSampled,
		"ends with an error when it is unlinked":         realFolderIsUnlinked,
		"ends with an error when it is linked anew":      realFolderIsLinkedAnew,
	})
}

func selecting(s wire.JobSelection) jobwire.Hello {
	return jobwire.Hello{Folder: "docs/", JobSelection: s}
}

func (fx *fixture) wantLeftOut(last *jobwire.Message, want string) {
	fx.t.Helper()
	fx.awaitNoWorkers("corpus/upper")

	if status := fx.status("corpus/upper"); last.Progress.LeftOut != want || status.LeftOut != want {
		fx.t.Errorf("got %q at the end and %q in the status, want %q", last.Progress.LeftOut, status.LeftOut, want)
	}
}

func realFolderHasOtherKinds(fx *fixture) {
	origin := fx.linkDocs("IMG_1.HEIC", "IMG_1.AAE", "IMG_1.MOV", "b.jpg", "b.xml", "c.XML", "README", "old/d.jpg",
		".DS_Store", "@eaDir/b.jpg/SYNOPHOTO_THUMB_M.jpg", "Icon\r")
	origin.Symlink("annexed.jpg", ".git/annex/objects/1")

	images := selecting(wire.JobSelection{Kind: wire.KindImage, Exclude: []string{"old", "@eaDir", ".*"}})
	last := fx.connect("corpus/upper", images).finish(2, 0, "docs/IMG_1.HEIC", "docs/b.jpg")
	fx.wantLeftOut(last, "2 .xml, 1 .aae, 1 .mov, 1 other file, 1 symbolic link, 1 excluded, 1 hidden file or folder, 2 system files or folders")
	if last.Progress.Unmatched != "" {
		fx.t.Errorf("got %q, want no warning for what the link has left out first", last.Progress.Unmatched)
	}

	// An older agent would count the other kinds as left, so it must not read this definition.
	definitionPath := objectPath("corpus/" + jobwire.DefinitionKey("upper"))
	if stored := fx.call(http.MethodGet, definitionPath, ""); !bytes.Contains(stored, []byte("framedb-job-3")) {
		fx.t.Errorf("got %s, want the format framedb-job-3", stored)
	}

	fx.connect("corpus/upper", docs).run()
	items, err := jobtest.ReadResults(bytes.NewReader(fx.call(http.MethodGet, "/v1/jobs/corpus/upper/results?kind=video", "")))
	if err != nil || len(items) != 1 || string(items[0].Data) != "IMG_1.MOV" {
		fx.t.Errorf("got %d results and %v for the kind video, want that of IMG_1.MOV", len(items), err)
	}

	fx.connect("corpus/other", selecting(wire.JobSelection{Kind: "photo"})).refused("kind", "give image, video, audio or table")
	fx.connect("corpus/other", selecting(wire.JobSelection{Kind: wire.KindAudio})).refused("folder", "Left out: 2 .jpg, 2 .xml")
}

func realFolderIsPartOfALink(fx *fixture) {
	origin := fx.linkDocs("2026/a", "2025/.hidden")
	origin.Symlink("2026/b", "missing")

	last := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/2026/"}).finish(1, 0, "docs/2026/a")
	fx.wantLeftOut(last, "1 symbolic link")
}

func realFolderLacksAMatch(fx *fixture) {
	fx.linkDocs("a.txt", "talk [2026].txt", "sub/b.txt")
	selection := wire.JobSelection{Include: []string{"*.txt", "*.md"}, Exclude: []string{"talk [2026].txt", "docs/sub/b.txt"}}

	last := fx.connect("corpus/upper", selecting(selection)).finish(3, 0, "docs/a.txt", "docs/sub/b.txt", "docs/talk [2026].txt")
	want := `the pattern "*.md" of include matches nothing
the pattern "talk [2026].txt" of exclude matches nothing: write "talk [[]2026].txt"
the pattern "docs/sub/b.txt" of exclude matches nothing: write "sub/b.txt"`
	if last.Progress.Unmatched != want {
		fx.t.Errorf("got %q, want %q", last.Progress.Unmatched, want)
	}

	corrected := wire.JobSelection{Exclude: []string{"talk [[]2026].txt", "sub/b.txt"}}
	if last := fx.connect("corpus/upper", selecting(corrected)).finish(1, 0); last.Progress.Unmatched != "" {
		fx.t.Errorf("got %q for the suggested patterns, want no warning", last.Progress.Unmatched)
	}
	fx.connect("corpus/other", selecting(including("corpus/docs/a.txt"))).refused("folder", `write "a.txt"`)
}

func realFolderHasBadNames(fx *fixture) {
	names := []string{"a.jpg", "old\x01/b.jpg"}
	for i := range 15 { // more than a scan has examples
		names = append(names, fmt.Sprintf("caf\xe9%d.txt", i))
	}
	origin := fx.linkDocs(names...)

	images := wire.JobSelection{Kind: wire.KindImage}
	fx.connect("corpus/upper", selecting(images)).refused("folder", `leaves out old\x01/ (`)

	images.Exclude = []string{"old?"}
	fx.wantLeftOut(fx.connect("corpus/upper", selecting(images)).finish(1, 0), "16 names that make no key")

	origin.Write("z\xe9.jpg", "z")
	fx.connect("corpus/upper", selecting(images)).refused("folder", `leaves out z\xe9.jpg (`)
}

func realFolderHasAnnotations(fx *fixture) {
	const annotations = schedule.MaxStreak + schedule.MaxDistant + 1
	names := []string{"JPEGImages/0.jpg"}
	for i := range annotations {
		names = append(names, fmt.Sprintf("Annotations/%d.xml", i))
	}
	fx.linkDocs(names...)

	w := fx.connect("corpus/upper", docs)
	for range annotations {
		w.Send(jobwire.Message{Op: jobwire.OpFail, ID: w.take().ID, Message: "not an image", BadInput: true})
	}
	w.finish(1, annotations, "docs/JPEGImages/0.jpg")
}

func realFolderBreaksWorker(fx *fixture) {
	texts := map[string]string{}
	for i := range 40 {
		texts[fmt.Sprint(i)] = "bad"
	}
	origin := fx.linkDocs()
	origin.WriteAll(texts)
	fx.call(http.MethodPost, "/v1/buckets/corpus/scan", "{}")

	last, keys := fx.connect("corpus/upper", docs).run()
	if started := len(slices.Compact(slices.Sorted(slices.Values(keys)))); started != 25 || !strings.Contains(last.Message, "first 20 objects") {
		fx.t.Errorf("got %q after %d objects, want a stop after 25", last.Message, started)
	}

	listed := decode[wire.Jobs](fx, http.MethodGet, "/v1/jobs", "").Jobs
	if want := last.Message + ". Its last error: it is bad"; len(listed) != 1 || listed[0].Stopped != want {
		fx.t.Errorf("got %+v, want a job that has stopped with %q", listed, want)
	}

	w := fx.connect("corpus/upper", docs)
	w.take()
	w.Send(jobwire.Message{Op: jobwire.OpBye})
	w.await(jobwire.OpEnd)
	fx.awaitNoWorkers("corpus/upper")
	if got := fx.status("corpus/upper"); got.Stopped != "" || got.Left == 0 {
		fx.t.Errorf("got %+v after a run that was interrupted, want objects left and no cause", got)
	}
}

func realFolderIsSampled(fx *fixture) {
	origin := fx.linkDocs("a", "b")
	fx.call(http.MethodPost, "/v1/buckets/corpus/scan", "{}")
	origin.Write("a", "edited")
	origin.Remove("b")

	items, err := jobtest.ReadResults(bytes.NewReader(fx.call(http.MethodGet, "/v1/jobs/corpus/upper/sample?folder=docs/&n=5", "")))
	if err != nil || len(items) != 1 || items[0].Item.Size != int64(len("edited")) {
		fx.t.Errorf("got %d items and %v, want only the edited file", len(items), err)
	}
}

func realFolderIsSampledWithoutScan(fx *fixture) {
	origin := fx.linkDocs("a")
	fx.scan()
	origin.Write("b", "b")

	cfg := fx.serviceConfig(func(string) {})
	cfg.Links, cfg.SampleScanTimeout = fx.Buckets.Links(), -1 // it is over from the start

	var keys []string
	err := fx.newService(cfg).Sample(fx.t.Context(), jobs.ID{Bucket: "corpus", Name: "upper"}, jobs.Scope{}, &docs, 5, func(m *jobwire.Message) error {
		if m.Op == jobwire.OpItem {
			keys = append(keys, m.Item.Key)
		}
		return nil
	})
	if err != nil || !slices.Equal(keys, []string{"docs/a"}) {
		fx.t.Errorf("got %v and %v, want only the file that was listed", keys, err)
	}
}

func realFolderIsUnlinked(fx *fixture) {
	for _, follow := range []bool{false, true} {
		fx.linkDocs("a", "b")
		w := fx.connect(fmt.Sprint("corpus/", follow), jobwire.Hello{Folder: "docs/", Follow: follow})
		m := w.take()

		fx.call(http.MethodDelete, "/v1/buckets/corpus/links?folder=docs/", "")
		w.Answer(m.ID, "A")
		w.refused("folder", `the link "corpus/docs/" was removed`)
	}
}

// The new link has no listing yet, so the run would find nothing left.
func realFolderIsLinkedAnew(fx *fixture) {
	origin := fx.linkDocs("a", "b")
	w := fx.connect("corpus/upper", docs)
	m := w.take()

	fx.call(http.MethodDelete, "/v1/buckets/corpus/links?folder=docs/", "")
	fx.link(origin.Path, "")
	w.Answer(m.ID, "A")
	w.refused("folder", `the link "corpus/docs/" was removed`)
}
