package links_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestLinkOnARealFolder(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"leaves out what systems put there":           realFolderHasSystemFiles,
		"stays as it was if it is older":              realFolderOfOlderLink,
		"follows git-annex":                           realFolderOfGitAnnex,
		"follows a snapshot of Hugging Face":          realFolderOfHuggingFace,
		"follows directories, and ends loops":         realFolderHasLoops,
		"follows nothing to an excluded file":         realFolderKeepsExcludes,
		"follows only into an allowed directory":      realFolderChecksFollowed,
		"keeps what it may not read behind a symlink": realFolderHasClosedTarget,
		"does not follow into a replaced directory":   realFolderHasReplacedTarget,
	})
}

// symlinks creates each name, with its directories, as a symbolic link to its target.
func (fx *fixture) symlinks(targets map[string]string) {
	fx.origin.Change(func() error {
		for name, target := range targets {
			if err := os.MkdirAll(filepath.Dir(fx.origin.Join(name)), 0o755); err != nil {
				return err
			}
			if err := os.Symlink(target, fx.origin.Join(name)); err != nil {
				return err
			}
		}
		return nil
	})
}

// linkFollowing links a directory of the fixture's origin as photos/, and scans it.
func (fx *fixture) linkFollowing(root, followed string, exclude ...string) wire.LinkScan {
	fx.t.Helper()
	spec := wire.LinkSpec{Folder: "photos/", Origin: fx.origin.Join(root), FollowSymlinks: []string{fx.origin.Join(followed)}, Exclude: exclude}
	must(fx.t, fx.tryLink(spec))
	return fx.scan("")
}

func realFolderHasSystemFiles(fx *fixture) {
	fx.write("a.jpg", "@eaDir/a.jpg/SYNOPHOTO_THUMB_M.jpg", "#recycle/b.jpg", "#snapshot/GMT-2026/a.jpg", "$Recycle.Bin/S-1/$R1.jpg",
		"System Volume Information/WPSettings.dat", "__MACOSX/x", "trip/Thumbs.db", "trip/desktop.ini", "trip/Icon\r", "trip/Icon")

	wantLeftOut(fx.t, fx.link(), map[wire.LeftOutReason][]string{wire.LeftOutSystem: {
		"#recycle", "#snapshot", "$Recycle.Bin", "@eaDir", "System Volume Information", "__MACOSX", `trip/Icon\r`, "trip/Thumbs.db", "trip/desktop.ini",
	}})
	fx.wantFiles("a.jpg", "trip/Icon")
	fx.wantReadError("#recycle/b.jpg", wire.ErrNotFound)

	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "photos/", Origin: fx.origin.Path, NoDefaultExcludes: true}))
	wantCounts(fx.t, fx.scan(""), 10, 8, 0, 0)
	wantCounts(fx.t, fx.link(), 2, 0, 0, 8)
}

func realFolderOfOlderLink(fx *fixture) {
	fx.write("a.jpg", "Thumbs.db", "b.tmp")
	fx.Propose(state.PutLink{Bucket: "corpus", Spec: wire.LinkSpec{Folder: "photos/", Origin: fx.origin.Path, Node: "n1"}})

	fx.link("*.tmp")
	fx.wantFiles("Thumbs.db", "a.jpg")
}

func realFolderOfGitAnnex(fx *fixture) {
	const object = ".git/annex/objects/Xk/9q/SHA256E-s1--ab.jpg/SHA256E-s1--ab.jpg"
	fx.write("repo/README", "repo/"+object, "private")
	fx.symlinks(map[string]string{
		"repo/2026/cat.jpg": "../" + object,
		"repo/dropped.jpg":  ".git/annex/objects/gone",
		"repo/outside.jpg":  "../private",
	})

	fx.linkTo("repo")
	fx.wantFiles("README")

	wantLeftOut(fx.t, fx.linkFollowing("repo", "repo/.git/annex"), map[wire.LeftOutReason][]string{
		wire.LeftOutHidden: {".git"}, wire.LeftOutSymlink: {"dropped.jpg", "outside.jpg"},
	})
	fx.wantFiles("2026/cat.jpg", "README")
	fx.wantText("2026/cat.jpg", "repo/"+object)
	fx.wantReadError("outside.jpg", wire.ErrNotFound)
	fx.wantReadError(object, wire.ErrNotFound)
}

func realFolderOfHuggingFace(fx *fixture) {
	fx.write(".cache/set/blobs/1f0c", ".cache/set/snapshots/main/README", ".cache/token")
	fx.symlinks(map[string]string{
		".cache/set/snapshots/main/train/a.jpg": "../../../blobs/1f0c",
		".cache/set/snapshots/main/NOTES":       "README",
		".cache/set/snapshots/main/twice":       "../../blobs/onward",
		".cache/set/blobs/onward":               "../../token",
	})

	fx.linkFollowing(".cache/set/snapshots/main", ".cache/set/blobs")
	fx.wantFiles("NOTES", "README", "train/a.jpg")
	fx.wantText("train/a.jpg", ".cache/set/blobs/1f0c")
	fx.wantReadError("twice", wire.ErrNotFound)
}

func realFolderHasLoops(fx *fixture) {
	fx.write("data/set/cats.txt", "data/set/shared", "data/cats/1", "data/dogs/2", "data/shared")
	fx.symlinks(map[string]string{
		"data/set/cats":   "../cats",
		"data/set/up":     "..",
		"data/set/self":   ".",
		"data/set/circle": "circle",
		"data/cats/dogs":  "../dogs",
		"data/cats/alias": "../shared",
		"data/dogs/cats":  "../cats",
	})

	wantLeftOut(fx.t, fx.linkFollowing("data/set", "data"), map[wire.LeftOutReason][]string{
		wire.LeftOutSymlink: {"cats/dogs/cats", "circle", "self", "up"},
	})
	fx.wantFiles("cats.txt", "cats/1", "cats/alias", "cats/dogs/2", "shared")
	fx.wantText("cats/alias", "data/shared") // not the neighbor of the name under which it is shown
	fx.wantText("cats/dogs/2", "data/dogs/2")
	fx.wantReadError("cats/dogs/cats/1", wire.ErrNotFound)
	wantCounts(fx.t, fx.scan("photos/cats/dogs/"), 1, 0, 0, 0)
}

func realFolderKeepsExcludes(fx *fixture) {
	fx.write("a", "private/pay", "team/secret/pay")
	fx.symlinks(map[string]string{"file": "private/pay", "folder": "private", "above": "team"})

	fx.linkFollowing("", "", "private", "team/secret")
	fx.wantFiles("a")
	for _, name := range []string{"file", "folder/pay", "above/secret/pay"} {
		fx.wantReadError(name, wire.ErrNotFound)
	}
}

func realFolderChecksFollowed(fx *fixture) {
	fx.write("a")
	fx.symlinks(map[string]string{"usr": "/usr"})

	for dir, words := range map[string]string{
		"/usr":                    "is not below an origin",
		fx.origin.Join("usr"):     "leads to /usr",
		fx.origin.Join("missing"): "does not exist",
		fx.origin.Join("a"):       "is not a directory",
		"cache":                   "give an absolute path",
	} {
		err := fx.tryLink(wire.LinkSpec{Folder: "photos/", Origin: fx.origin.Path, FollowSymlinks: []string{dir}})
		wantError(fx.t, err, wire.ErrInvalidArgument, words)
		wantError(fx.t, err, wire.ErrInvalidArgument, "follow_symlinks: ")
	}
}

func realFolderHasReplacedTarget(fx *fixture) {
	fx.write("ours/a", "cache/pay", "theirs/pay")
	fx.symlinks(map[string]string{"ours/pay": "../cache/pay"})
	fx.linkFollowing("ours", "cache")
	fx.wantText("pay", "cache/pay")

	undo := fx.divert("cache", "theirs")
	fx.wantRefusal("has become a symbolic link")

	undo()
	fx.wantText("pay", "cache/pay")
}

func realFolderHasClosedTarget(fx *fixture) {
	fx.write("set/a", "set/own/1", "cache/closed/2", "cache/closed/deep/3", "private/4")
	fx.symlinks(map[string]string{
		"set/alias":   "own/1",
		"set/file":    "../cache/closed/2",
		"set/folder":  "../cache/closed/deep",
		"set/outside": "../private/4",
	})
	fx.linkFollowing("set", "cache")

	chmod := func(mode os.FileMode) {
		for _, dir := range []string{"set/own", "cache/closed", "private"} {
			fx.origin.Change(func() error { return os.Chmod(fx.origin.Join(dir), mode) })
		}
	}
	chmod(0)
	defer chmod(0o755)

	scan, err := fx.scanAsNobody(func(int64, int64) {})
	must(fx.t, err)

	wantLeftOut(fx.t, scan, map[wire.LeftOutReason][]string{
		wire.LeftOutUnreadable: {"alias", "file", "folder", "own/"}, wire.LeftOutSymlink: {"outside"},
	})
	fx.wantFiles("a", "alias", "file", "folder/3", "own/1")
}
