package links_test

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestLinkRoot(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"does not follow a new symbolic link":        rootRefusesNewSymlinks,
		"is fixed before the first scan":             rootIsFixedWhenLinked,
		"follows a symbolic link that it had":        rootFollowsItsSymlink,
		"is not a neighbor that got its name":        rootRefusesRenamedNeighbor,
		"is not a directory of another owner":        rootRefusesAnotherOwner,
		"survives a remount":                         rootSurvivesRemount,
		"of an older version is fixed at first look": rootOfOlderLinkIsFixed,
		"is checked on a node that shares it":        rootIsCheckedWhereShared,
	})
}

// writeTeams creates two directories that have a name in common, so that none looks like a missing mount.
func (fx *fixture) writeTeams() {
	fx.write("nas/ours/docs/readme", "nas/theirs/docs/readme", "nas/theirs/docs/pay")
}

func (fx *fixture) linkTo(name string) {
	fx.t.Helper()
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "photos/", Origin: fx.origin.Join(name)}))
	fx.scan("")
}

// divert puts a symbolic link in the place of a directory.
func (fx *fixture) divert(name, target string) (undo func()) {
	fx.origin.Rename(name, name+".away")
	fx.origin.Symlink(name, fx.origin.Join(target))

	return func() {
		fx.origin.Remove(name)
		fx.origin.Rename(name+".away", name)
	}
}

func (fx *fixture) scanWith(req wire.ScanLinks) wire.LinkStatus {
	fx.t.Helper()
	statuses, err := fx.Buckets.Links().Scan(fx.t.Context(), "corpus", req, nil)
	must(fx.t, err)
	return statuses[0]
}

// wantRefusal checks that neither a read nor a scan shows the neighbor's file.
func (fx *fixture) wantRefusal(words string) {
	fx.t.Helper()
	_, err := fx.read("pay")
	wantError(fx.t, err, wire.ErrUnavailable, words)
	wantError(fx.t, err, wire.ErrUnavailable, "framedb bucket scan corpus/photos/ --force")

	if status := fx.scanWith(wire.ScanLinks{}); status.State != wire.LinkUnavailable {
		fx.t.Errorf("got the state %q after a scan, want an unavailable link", status.State)
	}
}

// otherAgent returns a service that shares only Raft and the bucket's database with the fixture's.
func (fx *fixture) otherAgent(node wire.NodeName) *links.Service {
	origins, err := links.NewOrigins(links.OriginsConfig{Directories: []string{fx.origin.Path}})
	must(fx.t, err)
	return links.New(links.Config{Node: node, View: fx.config.Store.View, Raft: fx.config.Store, Origins: origins, Catalogs: fx.Buckets.Catalog})
}

// editMemory changes what the bucket's database keeps of the link.
func (fx *fixture) editMemory(edit func(memory map[string]any)) {
	ctx, id := fx.t.Context(), bodies.LinkID(fx.status().CreateIndex)

	must(fx.t, fx.Buckets.Catalog(ctx, "corpus", func(catalog bodies.Catalog) error {
		states, err := catalog.Links().States(ctx)
		must(fx.t, err)

		var memory map[string]any
		must(fx.t, json.Unmarshal(states[id], &memory))
		edit(memory)
		text, err := json.Marshal(memory)
		must(fx.t, err)
		return catalog.Links().SaveState(ctx, id, text)
	}))
}

func rootRefusesNewSymlinks(fx *fixture) {
	fx.writeTeams()
	fx.origin.Symlink("mount", "nas") // a symbolic link above the root frees nothing below it
	fx.linkTo("mount/ours/docs")

	for name, target := range map[string]string{"nas/ours/docs": "nas/theirs/docs", "nas/ours": "nas/theirs"} {
		fx.wantText("readme", "nas/ours/docs/readme")
		undo := fx.divert(name, target)
		fx.wantRefusal(name + `" has become a symbolic link`)
		fx.wantFiles("readme")

		undo()
		wantCounts(fx.t, fx.scan(""), 1, 0, 0, 0)
	}

	fx.divert("nas/ours", "nas/theirs")
	fx.scanWith(wire.ScanLinks{Force: true})
	fx.wantText("pay", "nas/theirs/docs/pay")
}

func rootIsFixedWhenLinked(fx *fixture) {
	fx.writeTeams()
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "photos/", Origin: fx.origin.Join("nas/ours/docs")}))

	fx.divert("nas/ours/docs", "nas/theirs/docs")
	fx.wantRefusal("has become a symbolic link")
	fx.wantFiles()

	fx.scanWith(wire.ScanLinks{Force: true})
	fx.wantFiles("pay", "readme")
}

func rootFollowsItsSymlink(fx *fixture) {
	fx.writeTeams()
	fx.write("v\xff/readme", "v3/new")
	retarget := func(target string) {
		fx.origin.Remove("current")
		fx.origin.Symlink("current", target)
	}
	retarget("nas/ours/../ours/docs")
	fx.linkTo("current")

	// Who may rename the target has no say over the symbolic link.
	undo := fx.divert("nas/ours/docs", "nas/theirs/docs")
	fx.wantRefusal("has become a symbolic link")
	undo()

	fx.origin.Symlink("latest\xff", "v\xff")
	retarget("latest\xff")
	for range 2 {
		fx.scan("")
		fx.wantText("readme", "v\xff/readme")
	}

	retarget("v3")
	fx.wantText("new", "v3/new")

	retarget("/")
	fx.wantReadError("new", wire.ErrUnavailable)
}

func (fx *fixture) swapTeams() {
	fx.origin.Rename("nas/ours", "nas/away")
	fx.origin.Rename("nas/theirs", "nas/ours")
}

func rootRefusesRenamedNeighbor(fx *fixture) {
	fx.write("nas/ours/docs/readme", "nas/theirs/docs/pay")
	fx.linkTo("nas/ours/docs")
	fx.wantText("readme", "nas/ours/docs/readme")

	fx.swapTeams()
	fx.wantRefusal("has none of its files")
}

func rootRefusesAnotherOwner(fx *fixture) {
	if os.Geteuid() != 0 {
		fx.t.Skip("giving a directory away needs root")
	}
	fx.writeTeams()
	must(fx.t, os.Chown(fx.origin.Join("nas/theirs/docs"), 4002, 4002))
	fx.linkTo("nas/ours/docs")

	must(fx.t, os.Chown(fx.origin.Join("nas/ours/docs"), 4001, 4001))
	fx.wantText("readme", "nas/ours/docs/readme")

	fx.swapTeams()
	fx.wantRefusal("another owner")
}

func rootSurvivesRemount(fx *fixture) {
	fx.writeTeams()
	fx.linkTo("nas/ours/docs")

	fx.editMemory(func(memory map[string]any) {
		memory["root"] = "another device"
		if grant, has := memory["grant"].(map[string]any); has {
			grant["inode"] = 1
		}
	})
	fx.wantText("readme", "nas/ours/docs/readme")
	wantCounts(fx.t, fx.scan(""), 1, 0, 0, 0)
}

func rootOfOlderLinkIsFixed(fx *fixture) {
	fx.writeTeams()
	fx.origin.Symlink("mount", "nas")
	fx.linkTo("mount/ours/docs")
	fx.editMemory(func(memory map[string]any) { delete(memory, "grant") })
	fx.wantText("readme", "nas/ours/docs/readme")

	upgraded := fx.otherAgent("n1")
	ctx, stop := context.WithCancel(fx.t.Context())
	var upkeep sync.WaitGroup
	upkeep.Go(func() { upgraded.Run(ctx) })
	defer upkeep.Wait()
	defer stop()

	testkit.Eventually(fx.t, testkit.Holds(func() (hasGrant bool) {
		upgraded.Nudge()
		must(fx.t, fx.Buckets.Catalog(ctx, "corpus", func(catalog bodies.Catalog) error {
			states, err := catalog.Links().States(ctx)
			for _, state := range states {
				hasGrant = bytes.Contains(state, []byte(`"grant"`))
			}
			return err
		}))
		return hasGrant
	}))
	stop()
	upkeep.Wait()

	fx.divert("nas/ours/docs", "nas/theirs/docs")
	fx.wantRefusal("has become a symbolic link")
}

func rootIsCheckedWhereShared(fx *fixture) {
	fx.origin.WriteAll(map[string]string{"ours/a": "ours!!", "theirs/a": "theirs"})
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "photos/", Origin: fx.origin.Join("ours"), Shared: true}))

	// Both files have the same stamp.
	fx.origin.Change(func() error {
		info, err := os.Stat(fx.origin.Join("theirs/a"))
		must(fx.t, err)
		return os.Chtimes(fx.origin.Join("ours/a"), info.ModTime(), info.ModTime())
	})
	fx.scan("")
	info, err := fx.store.Stat(fx.t.Context(), "photos/a")
	must(fx.t, err)

	other := fx.otherAgent("n2")
	readMounted := func() string {
		return string(other.ReadMounted(fx.t.Context(), "corpus", []objects.Info{info})[info.Key])
	}

	undo := fx.divert("ours", "theirs")
	if got := readMounted(); got != "" {
		fx.t.Errorf("got %q through a new symbolic link, want nothing", got)
	}
	undo()

	// This node alone reaches the same directory through a symbolic link.
	fx.divert("ours", "ours.away")
	if got := readMounted(); got != "ours!!" {
		fx.t.Errorf("got %q, want the linked file", got)
	}
}
