package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/agent/cli/storage"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/raftstore/state"
)

// linkedFixture has the bucket corpus, whose folder in/ shows the files.
type linkedFixture struct {
	bucketFixture
	origin *linktest.Origin
	files  map[string]string
	store  *objects.Store
}

func TestCommandsTakeLinkedFiles(t *testing.T) {
	testkit.Slow(t)
	fx := linkedFixture{bucketFixture: newBucketFixture(t), origin: linktest.NewOrigin(t)}
	fx.files = map[string]string{
		"empty": "", "large.bin": string(randomBytes(1, 300<<10)), "a b/caf\u00e9.txt": "composed", "a b/cafe\u0301.txt": "decomposed",
		strings.Repeat("n", 230): "long",
	}
	for i := range 2 * storage.ShortestTar {
		fx.files[fmt.Sprintf("small/%02d", i)] = fmt.Sprint("small ", i)
	}
	fx.origin.WriteAll(fx.files)
	fx.origin.Symlink("alias.dat", "large.bin")
	fx.files["alias.dat"] = fx.files["large.bin"]

	fx.Bucket("corpus", mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0"))
	fx.Link("corpus", "in/", fx.origin.Path)
	var err error
	if fx.store, err = fx.Client().Objects(t.Context(), "corpus"); err != nil {
		t.Fatal(err)
	}

	for _, step := range []struct {
		name string
		run  func(linkedFixture)
	}{
		{"describe", testLinkedFilesAreNamed}, {"change", testLinkedFilesAreReadOnly}, {"copy", testLinkedFilesAreCopied},
		{"resume", testLinkedDownloadResumes}, {"folder", testLinkedFolderIsDownloaded}, {"job", testJobGetsOriginals},
		{"apply", testLinksAreApplied}, {"node", testNodeOfALinkStays}, {"order", testLinkNamesTheOrderOfArguments},
		{"results", testResultsAddNoLinkedInput},
	} {
		t.Run(step.name, func(t *testing.T) {
			fx.T = t
			step.run(fx)
		})
	}
}

func (fx linkedFixture) wantFiles(dir string) {
	fx.Helper()
	for name, want := range fx.files {
		if got := string(read(fx.T, filepath.Join(dir, name))); got != want {
			fx.Errorf("%s: got %.20q, want %.20q", name, got, want)
		}
	}
}

func testLinkedFilesAreNamed(fx linkedFixture) {
	fx.run("object stat corpus/in/large.bin", 0, `stamp +[0-9a-f]{32}`, "it is a linked file")
	fx.run("object ls corpus/in/", 0, `in/empty .* linked\n`)
	fx.run("bucket check corpus", 0, "0 objects intact", "not checked: in/ is a link")
}

func testLinkNamesTheOrderOfArguments(fx linkedFixture) {
	for _, directory := range []string{fx.origin.Path, ".", "../cli"} {
		fx.run("bucket link "+directory+" corpus/swapped/", command.ExitUsage, "give BUCKET/FOLDER/ first")
	}
	fx.run("bucket link corpus "+fx.origin.Path, command.ExitUsage, "cannot take the whole bucket")
}

func testLinkedFilesAreReadOnly(fx linkedFixture) {
	file := clitest.Write(fx.T, filepath.Join(fx.TempDir(), "file"), []byte("stored"))
	fx.run("object put corpus/a-stored "+file, 0)

	fx.run("object put corpus/in/new "+file, command.ExitFailed, "is in the link")
	fx.run("object cp corpus/a-stored corpus/in/new", command.ExitFailed, "is in the link")
	fx.run("object rm corpus/in/empty", command.ExitFailed, "is in the link")
	fx.run("object rm -r corpus/", command.ExitFailed, "nothing was deleted.*framedb bucket unlink")
	fx.run("object stat corpus/a-stored", 0, "checksum")
}

func testLinkedFilesAreCopied(fx linkedFixture) {
	fx.run("object cp corpus/in/ corpus/to/", 0)

	for name, want := range fx.files {
		got, info, err := fx.store.ReadAll(fx.Context(), objects.Key("to/"+name), 1<<20)
		if err != nil || string(got) != want || info.Linked || info.Sum != objects.SumOf(got) {
			fx.Errorf("%s: got %+v and %v, want an ordinary object with the file's bytes", name, info, err)
		}
	}
}

func testLinkedDownloadResumes(fx linkedFixture) {
	info, err := fx.store.Stat(fx.Context(), "in/large.bin")
	if err != nil {
		fx.Fatal(err)
	}

	// The part's own bytes show that they were not read again.
	file := filepath.Join(fx.TempDir(), "file")
	clitest.Write(fx.T, storage.PartOf(file, info.Sum), []byte("begun"))
	if out := fx.run("object get -o json corpus/in/large.bin "+file, 0); strings.Contains(out, "checksum") {
		fx.Errorf("got %s, want no stamp in the place of a checksum", out)
	}
	if got, want := string(read(fx.T, file)), "begun"+fx.files["large.bin"][5:]; got != want {
		fx.Errorf("got %d bytes that begin with %.10q, want the part and the rest of the file", len(got), got)
	}
}

func testLinkedFolderIsDownloaded(fx linkedFixture) {
	wantSkipped := func(dir string, want int) {
		fx.Helper()
		if got := strings.Count(fx.run("object get -o json corpus/in/ "+dir, 0), `"skipped"`); got != want {
			fx.Errorf("got %d skipped files, want %d", got, want)
		}
		fx.wantFiles(dir)
	}

	dir := fx.TempDir()
	wantSkipped(dir, 0)
	wantSkipped(dir, len(fx.files))

	// No scan has seen these changes, which keep the sizes.
	fx.files["small/03"] = "other 3"
	fx.origin.Write("small/03", fx.files["small/03"])
	clitest.Write(fx.T, filepath.Join(dir, "small/04"), []byte("wrong 4"))
	wantSkipped(dir, len(fx.files)-2)

	// A download into the origin finds nothing to write.
	wantSkipped(fx.origin.Path, len(fx.files))
}

func testJobGetsOriginals(fx linkedFixture) {
	fx.run("job run corpus/in/ paths -- readlink -fn {}", 0)
	fx.run("job run corpus/in/ names -- echo -n {}", 0)

	for name := range fx.files {
		resolved, _ := filepath.EvalSymlinks(fx.origin.Join(name))

		path, _, err := fx.store.ReadAll(fx.Context(), objects.Key("results/paths/in/"+name), 1<<10)
		if err != nil || string(path) != resolved {
			fx.Errorf("%s: got the file %q and %v, want %q", name, path, err, resolved)
		}

		path, _, _ = fx.store.ReadAll(fx.Context(), objects.Key("results/names/in/"+name), 1<<10)
		if name != "alias.dat" && string(path) != resolved {
			fx.Errorf("%s: got the path %q, want %q", name, path, resolved)
		}
		if _, err := os.Lstat(string(path)); name == "alias.dat" && (filepath.Base(string(path)) != name || err == nil) {
			fx.Errorf("got the path %q, want a temporary link with the key's name", path)
		}
	}
}

func testResultsAddNoLinkedInput(fx linkedFixture) {
	origin := fx.TempDir()
	if err := os.Mkdir(filepath.Join(origin, "small"), 0o700); err != nil {
		fx.Fatal(err)
	}
	clitest.Write(fx.T, filepath.Join(origin, "small", "a.txt"), []byte("one"))
	fx.Link("corpus", "own/", origin)
	fx.run("job run corpus/own/small/ sizes --exclude *.jsonl -- wc -c", 0)

	for name, want := range map[string]int{"small/out.csv": command.ExitConflict, "small/out.jsonl": 0, "out.csv": 0} {
		out, err := os.Create(filepath.Join(origin, name))
		if err != nil {
			fx.Fatal(err)
		}
		defer out.Close()

		var said strings.Builder
		root := newRoot(&command.App{Program: "framedb", Terminal: func(any) bool { return false }}, "v1")
		root.SetArgs([]string{"--addr", "unix://" + fx.Socket, "job", "results", "corpus", "sizes"})
		root.SetOut(out)
		root.SetErr(&said)

		got := Execute(fx.Context(), root)
		if got != want || (got != 0 && !strings.Contains(said.String(), "--exclude out.csv")) {
			fx.Errorf("%s: got the exit code %d and %q, want %d", name, got, &said, want)
		}
	}
}

func testLinksAreApplied(fx linkedFixture) {
	file := filepath.Join(fx.TempDir(), "framedb.yaml")
	apply := func(text, flags string, code int, patterns ...string) {
		fx.Helper()
		fx.run("apply --wait 0 -f "+clitest.Write(fx.T, file, []byte(text))+flags, code, patterns...)
	}

	exported := fx.run("export", 0, "links:", "origin: "+fx.origin.Path)
	exported = exported[strings.Index(exported, "buckets:"):] // after the notes
	apply(exported, " --prune", 0, "0 changes made, 2 unchanged")

	moved := strings.Replace(exported, "folder: in/", "folder: in/again", 1)
	apply(moved, "", 2, `overlaps the link "corpus/in/"`)
	apply(strings.Replace(moved, fx.origin.Path, fx.origin.Join("none"), 1), " --prune", 2, "nothing was changed", "origin")
	apply(moved, " --prune --dry-run", 0, "remove link corpus/in/\ncreate link corpus/in/again/\n2 changes planned")
	apply(moved, " --prune", 0, "2 changes made")
	apply(moved, " --prune", 0, "0 changes made")
	fx.run("object get corpus/in/again/small/00 -", 0, "^small 0$")
}

func testNodeOfALinkStays(fx linkedFixture) {
	fx.Propose(state.PutLink{Bucket: "corpus", Spec: wire.LinkSpec{Folder: "far/", Origin: "/data", Node: "n3"}})
	fx.run("node remove n3", command.ExitConflict, `has the directory of the link "corpus/far/"`)

	fx.run("bucket unlink corpus/far/", 0)
	fx.run("node remove n3", 0)
}
