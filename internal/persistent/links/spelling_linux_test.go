package links_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
)

func TestLinkedNames(t *testing.T) {
	testkit.Slow(t)
	runCases(t, map[string]func(*fixture){
		"have one spelling on exFAT":              namesHaveOneSpelling,
		"are all readable where bytes count":      namesThatDifferInCase,
		"do not lead elsewhere during an opening": namesResistAnExchange,
	})
}

// mountExFAT returns a file system that ignores case, with files whose text is their name.
func mountExFAT(t *testing.T, names ...string) string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("mounting exFAT needs root")
	}
	run := func(args ...string) {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%q, which needs exfatprogs and exfat-fuse: %v: %s", args, err, out)
		}
	}

	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	must(t, os.WriteFile(image, make([]byte, 4<<20), 0o600))
	run("mkfs.exfat", image)
	run("mount", "-t", "exfat-fuse", "-o", "loop", image, dir)
	t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })

	for _, name := range names {
		path, past := filepath.Join(dir, name), time.Now().Add(-time.Hour)
		must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must(t, os.WriteFile(path, []byte(name), 0o644))
		must(t, os.Chtimes(path, past, past)) // no scan waits for it
	}
	return dir
}

func namesHaveOneSpelling(fx *fixture) {
	shown := []string{"2026/Plan.txt", "Ärzte/Öl.txt", "Secret/a", "ж/1"}
	dir := mountExFAT(fx.t, append(shown, "private/pay.txt", "2026/old/a", "2026/b.key", "я/1")...)
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "photos/", Origin: dir, Exclude: []string{"private", "2026/old", "*.key", "я", "secret"}}))
	fx.scan("")

	for _, name := range shown {
		fx.wantText(name, name)
	}
	for _, name := range []string{"PRIVATE/pay.txt", "Private/pay.txt", "2026/OLD/a", "2026/b.KEY", "Я/1", "2026/plan.txt", "ärzte/Öl.txt"} {
		_, err := os.Stat(filepath.Join(dir, name))
		must(fx.t, err)
		fx.wantReadError(name, wire.ErrNotFound)
	}

	// A job scans the folder that its user names.
	wantCounts(fx.t, fx.scan("photos/PRIVATE/"), 0, 0, 0, 0)
	fx.wantFiles(shown...)

	// What was read of a directory hides no new name, and keeps no former one.
	must(fx.t, os.Rename(filepath.Join(dir, "Secret"), filepath.Join(dir, "moved")))
	fx.wantText("moved/a", "Secret/a")
	must(fx.t, os.Rename(filepath.Join(dir, "moved"), filepath.Join(dir, "secret")))
	fx.wantReadError("Secret/a", wire.ErrNotFound)
}

func TestOriginsKnowSecretsInAnotherCase(t *testing.T) {
	t.Parallel()
	dir := mountExFAT(t, "keys/token", "photos/a")
	origins, err := links.NewOrigins(links.OriginsConfig{Directories: []string{dir}, Reserved: []string{dir + "/keys/token"}})
	must(t, err)
	service := links.New(links.Config{Node: "n1", View: storetest.New().View, Origins: origins})

	must(t, service.Check(t.Context(), wire.LinkSpec{Folder: "a/", Origin: dir + "/PHOTOS"}, false))
	wantError(t, service.Check(t.Context(), wire.LinkSpec{Folder: "a/", Origin: dir + "/KEYS"}, false), wire.ErrInvalidArgument, "cannot be linked")
}

func namesThatDifferInCase(fx *fixture) {
	names := []string{"d/a", "D/a", "d/A", "\u00e9", "e\u0301", "dot.", "dot", "PRIVAT~1", "12:00"}
	fx.write(names...)
	fx.link()

	for _, name := range names {
		fx.wantText(name, name)
	}
}

// namesResistAnExchange swaps a directory and a file with symbolic links to excluded ones, while they are read.
func namesResistAnExchange(fx *fixture) {
	fx.origin.WriteAll(map[string]string{"open/a": "public", "b": "public", "private/a": "secret", "b.key": "secret"})
	fx.origin.Symlink(".open", "private")
	fx.origin.Symlink(".b", "b.key")
	fx.origin.Change(func() error {
		past := time.Now().Add(-time.Hour)
		for _, name := range []string{"open/a", "b", "private/a", "b.key"} {
			must(fx.t, os.Chtimes(fx.origin.Join(name), past, past))
		}
		return nil
	})
	fx.link("private", "*.key")

	var files []objects.Info
	for _, key := range []objects.Key{"photos/open/a", "photos/b"} {
		info, err := fx.store.Stat(fx.t.Context(), key)
		must(fx.t, err)
		files = append(files, info)
	}

	fx.origin.Change(func() error {
		ctx, stop := context.WithCancel(fx.t.Context())
		var swapper sync.WaitGroup
		defer swapper.Wait()
		defer stop()
		swapper.Go(func() {
			for ctx.Err() == nil {
				for _, name := range []string{"open", "b"} {
					unix.Renameat2(unix.AT_FDCWD, fx.origin.Join(name), unix.AT_FDCWD, fx.origin.Join("."+name), unix.RENAME_EXCHANGE)
				}
			}
		})

		for range 3000 {
			for key, text := range fx.Buckets.Links().ReadMounted(ctx, "corpus", files) {
				if string(text) != "public" {
					return fmt.Errorf("got %q for %s, want the public text or nothing", text, key)
				}
			}
		}
		return nil
	})
}
