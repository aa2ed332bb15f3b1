package links_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestScan(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"shows names as people have them":          scanShowsNames,
		"applies its exclusions to reads":          scanAndReadsExcludeAlike,
		"follows random changes":                   scanFollowsRandomChanges,
		"merges more rows than fit a page":         scanMergesPages,
		"of a folder leaves the others":            scanOfAFolder,
		"never takes a missing mount for deleted":  scanSeesMissingMount,
		"accepts another disk with the same files": scanAcceptsAnotherDisk,
		"keeps the rows of what it cannot read":    scanKeepsUnreadable,
		"keeps a changed file that it cannot see":  scanKeepsWhatItLosesSightOf,
		"blames no file when the root goes away":   scanFailsWithItsRoot,
		"sees a missing mount after half a scan":   scanLeavesWitnessesEarly,
		"is forced only by an admin":               scanNeedsAdminToForce,
		"leaves out a file that is being written":  scanWaitsForWriters,
		"runs by itself only when it must":         upkeepScansAndForgets,
	})
}

func scanShowsNames(fx *fixture) {
	longest, tooLong := strings.Repeat("n", objects.MaxKey-len("photos/")), strings.Repeat("n", 250)
	shown := []string{"a b.jpg", "caf\u00e9.jpg", "cafe\u0301.jpg", "100%/x?.jpg", "it's/\\'.jpg", "d /e", longest}
	fx.write(shown...)
	fx.write(".hidden", ".git/config", "caf\xe9.jpg", "dir\xff/a", "line\nbreak", "space ", tooLong)

	fx.origin.Symlink("relative.jpg", "100%/x?.jpg")
	fx.origin.Symlink("d /up", "../relative.jpg")
	fx.origin.Symlink("absolute.jpg", fx.origin.Join("a b.jpg"))
	for name, target := range map[string]string{"s-dir": "100%", "s-gone": "nothing", "s-hidden": ".git/config", "s-loop": "s-loop", "s-out": "/etc/passwd", "s-up": "../../x"} {
		fx.origin.Symlink(name, target)
	}
	fx.origin.Change(func() error { return syscall.Mkfifo(fx.origin.Join("pipe"), 0o644) })

	wantLeftOut(fx.t, fx.link(), map[wire.LeftOutReason][]string{
		wire.LeftOutHidden:      {".git", ".hidden"},
		wire.LeftOutInvalidName: {`caf\xe9.jpg`, `dir\xff/`, `line\nbreak`, tooLong[:100] + "…" + tooLong[:100], "space "},
		wire.LeftOutSpecial:     {"pipe"},
		wire.LeftOutSymlink:     {"s-dir", "s-gone", "s-hidden", "s-loop", "s-out", "s-up"},
	})
	fx.wantFiles(append(shown, "relative.jpg", "absolute.jpg", "d /up")...)

	for _, name := range shown {
		fx.wantText(name, name)
	}
	fx.wantText("d /up", "100%/x?.jpg")
	fx.wantText("absolute.jpg", "a b.jpg")
	for _, name := range []string{".hidden", ".git/config", "pipe", "s-dir", "s-dir/x?.jpg", "s-hidden", "s-loop", "s-out", "100%", "100%/", "100%//x?.jpg", "a b.jpg/x"} {
		fx.wantReadError(name, wire.ErrNotFound)
	}
}

func scanAndReadsExcludeAlike(fx *fixture) {
	excluded := []string{"a.tmp", "deep/b.tmp", "old/2019/c", "deep/cache/d"}
	fx.write(excluded...)
	fx.write("keep", "deep/old/2019/e", "old/2020/f")
	fx.origin.Symlink("sneak", "old/2019/c")
	wantCounts(fx.t, fx.link(), 8, 8, 0, 0)

	scan := fx.link("*.tmp", "old/2019", "cache/")
	wantCounts(fx.t, scan, 3, 0, 0, 5)
	wantLeftOut(fx.t, scan, map[wire.LeftOutReason][]string{
		wire.LeftOutExcluded: {"a.tmp", "deep/b.tmp", "deep/cache", "old/2019"}, wire.LeftOutSymlink: {"sneak"},
	})

	fx.wantFiles("keep", "deep/old/2019/e", "old/2020/f")
	for _, name := range append(excluded, "sneak") {
		fx.wantReadError(name, wire.ErrNotFound)
	}
	wantCounts(fx.t, fx.scan("photos/old/2019/"), 0, 0, 0, 0)
}

// The names differ in the bytes around the slash, where the order of keys is not that of names.
func scanFollowsRandomChanges(fx *fixture) {
	random := rand.New(rand.NewPCG(1, 2))
	parts := []string{"a", "a-", "a-b", "a.b", "a0", "a b", "b"}
	texts := map[string]string{}
	fx.link()

	for round := range 12 {
		before := maps.Clone(texts)
		for range 10 {
			name := ""
			for range 1 + random.IntN(3) {
				name = path.Join(name, parts[random.IntN(len(parts))])
			}

			// A file takes the place of a directory, or the reverse.
			for other := range texts {
				if strings.HasPrefix(name+"/", other+"/") || strings.HasPrefix(other, name+"/") {
					fx.origin.Remove(min(other, name))
					delete(texts, other)
				}
			}
			if random.IntN(4) > 0 {
				texts[name] = fmt.Sprint(round)
				fx.origin.Remove(name)
				fx.origin.Write(name, texts[name])
			}
		}

		var added, changed int64
		for name, text := range texts {
			if former, existed := before[name]; !existed {
				added++
			} else if former != text {
				changed++
			}
		}
		files := int64(len(texts))
		wantCounts(fx.t, fx.scan("photos/"), files, added, changed, int64(len(before))+added-files)
		fx.wantFiles(slices.Collect(maps.Keys(texts))...)
	}
}

func scanMergesPages(fx *fixture) {
	var names []string
	for i := range 4500 {
		names = append(names, fmt.Sprintf("%d/%s%d", i/2100, strings.Repeat("long", 10), i))
	}
	fx.write(names...)
	wantCounts(fx.t, fx.link(), 4500, 4500, 0, 0)

	fx.origin.Rename("0", "3")
	wantCounts(fx.t, fx.scan("photos/"), 4500, 2100, 0, 2100)
	wantCounts(fx.t, fx.scan("photos/"), 4500, 0, 0, 0)
	if got := len(fx.list(objects.ListOptions{})); got != 4500 {
		fx.t.Errorf("got %d keys, want 4500", got)
	}
}

func scanOfAFolder(fx *fixture) {
	fx.write("a/1", "a/2", "b/1", "b/2")
	fx.link()

	fx.origin.Remove("a/1")
	fx.origin.Remove("b")
	fx.write("a/3", "a/4", "c/1")
	wantCounts(fx.t, fx.scan("photos/a"), 3, 2, 0, 1)
	fx.wantFiles("a/2", "a/3", "a/4", "b/1", "b/2")

	wantCounts(fx.t, fx.scan("photos/b/"), 0, 0, 0, 2)
	if got := fx.status().Scan; got.Files != 3 || got.Bytes != 9 {
		fx.t.Errorf("got %+v for the link, want 3 files with 9 bytes", got)
	}
}

func scanSeesMissingMount(fx *fixture) {
	fx.write("a", "b/c")
	fx.link()
	tryScan := func(scan wire.ScanLinks) error {
		statuses, err := fx.Buckets.Links().Scan(fx.t.Context(), "corpus", scan, nil)
		must(fx.t, err)
		if statuses[0].State == wire.LinkUnavailable {
			return wire.Errorf(wire.CodeUnavailable, "%s", statuses[0].Reason)
		}
		return nil
	}

	fx.origin.Unmount()
	fx.write("stray") // a program has written into the mount point
	for _, folder := range []string{"", "photos/b/"} {
		wantError(fx.t, tryScan(wire.ScanLinks{Folder: folder}), wire.ErrUnavailable, "framedb bucket scan corpus/photos/ --force")
	}
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "photos/", Origin: fx.origin.Path})) // as apply does
	wantError(fx.t, tryScan(wire.ScanLinks{IfNew: true}), wire.ErrUnavailable, "mount")

	fx.wantFiles("a", "b/c")
	fx.wantReadError("a", wire.ErrUnavailable)
	fx.wantReadError("unknown", wire.ErrUnavailable)
	if findings := fx.Buckets.Links().Findings(); len(findings) != 1 || fx.status().State != wire.LinkUnavailable {
		fx.t.Errorf("got %+v and the findings %+v, want an unavailable link", fx.status(), findings)
	} else if want := "framedb bucket link corpus/photos/ ORIGIN"; !strings.Contains(findings[0].Command, want) {
		fx.t.Errorf("got the command %q, want %q in it", findings[0].Command, want)
	}

	fx.origin.Remove("stray")
	fx.origin.Mount()
	wantCounts(fx.t, fx.scan(""), 2, 0, 0, 0)
	if findings := fx.Buckets.Links().Findings(); len(findings) != 0 || fx.status().State != wire.LinkReady {
		fx.t.Errorf("got %+v and the findings %+v, want a ready link", fx.status(), findings)
	}

	fx.origin.Unmount()
	must(fx.t, tryScan(wire.ScanLinks{Force: true}))
	fx.wantFiles()
	fx.wantReadError("a", wire.ErrNotFound)
}

func scanAcceptsAnotherDisk(fx *fixture) {
	fx.write("a", "b")
	fx.link()
	before, err := fx.store.Stat(fx.t.Context(), "photos/a")
	must(fx.t, err)

	fx.origin.Unmount()
	fx.origin.Change(func() error {
		must(fx.t, os.WriteFile(fx.origin.Join("a"), []byte("a"), 0o644))
		return os.Chtimes(fx.origin.Join("a"), before.Modified, before.Modified)
	})
	wantCounts(fx.t, fx.scan(""), 1, 0, 0, 1)

	// Its own files can all be deleted.
	fx.origin.Remove("a")
	fx.wantReadError("a", wire.ErrNotFound)
	wantCounts(fx.t, fx.scan(""), 0, 0, 0, 1)
}

func scanKeepsUnreadable(fx *fixture) {
	fx.write("a", "closed/1", "closed/deep/2", "closed.txt", "listed/3", "z")
	fx.link()

	chmod := func(closed, listed os.FileMode) {
		fx.origin.Change(func() error {
			must(fx.t, os.Chmod(fx.origin.Join("closed"), closed))
			return os.Chmod(fx.origin.Join("listed"), listed)
		})
	}
	chmod(0, 0o444)
	defer chmod(0o755, 0o755)
	fx.origin.Remove("closed.txt")
	fx.origin.Change(func() error { return os.Mkdir(fx.origin.Join("lost+found"), 0) }) // is not reported

	scan, err := fx.scanAsNobody(func(int64, int64) {})
	must(fx.t, err)

	wantCounts(fx.t, scan, 5, 0, 0, 1)
	wantLeftOut(fx.t, scan, map[wire.LeftOutReason][]string{wire.LeftOutUnreadable: {"closed/", "listed/"}})
	fx.wantFiles("a", "closed/1", "closed/deep/2", "listed/3", "z")
}

func (fx *fixture) scanAsNobody(progress links.Progress) (scan wire.LinkScan, err error) {
	var done sync.WaitGroup
	done.Go(func() {
		const nobody = 65534

		// The thread must not end with the goroutine: that would kill a server which it has started.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		syscall.RawSyscall(syscall.SYS_SETFSUID, nobody, 0, 0) // no mode binds root
		defer syscall.RawSyscall(syscall.SYS_SETFSUID, uintptr(os.Geteuid()), 0, 0)

		scan, err = fx.Buckets.Links().ScanOnThisThread(fx.t.Context(), "corpus", "photos/", progress)
	})
	done.Wait()
	return scan, err
}

// scanWhileClosing makes a directory unreadable while a scan waits for the young file d/a.
func (fx *fixture) scanWhileClosing(dir string) (scan wire.LinkScan, err error) {
	fx.write("d/a")
	fx.link()

	// It runs on a thread of the test's own user.
	chmod := func(mode os.FileMode) {
		var done sync.WaitGroup
		done.Go(func() { fx.origin.Change(func() error { return os.Chmod(fx.origin.Join(dir), mode) }) })
		done.Wait()
	}

	// The scan reports its progress before it waits. On a busy machine, the file may be old by then.
	testkit.Eventually(fx.t, func() error {
		defer chmod(0o755)
		fx.origin.Change(func() error { return os.Chtimes(fx.origin.Join("d/a"), time.Time{}, time.Now()) })

		scan, err = fx.scanAsNobody(func(int64, int64) { chmod(0) })
		return testkit.Holds(func() bool { return len(scan.LeftOut) > 0 })()
	})
	return scan, err
}

func scanKeepsWhatItLosesSightOf(fx *fixture) {
	scan, err := fx.scanWhileClosing("d")
	must(fx.t, err)

	wantCounts(fx.t, scan, 1, 0, 0, 0)
	wantLeftOut(fx.t, scan, map[wire.LeftOutReason][]string{wire.LeftOutUnreadable: {"d/a"}})
	fx.wantFiles("d/a")
}

func scanFailsWithItsRoot(fx *fixture) {
	_, err := fx.scanWhileClosing("")
	wantError(fx.t, err, wire.ErrUnavailable, fx.origin.Path)
	fx.wantFiles("d/a")
}

func scanLeavesWitnessesEarly(fx *fixture) {
	var names []string
	for i := range 2001 {
		names = append(names, fmt.Sprint(i))
	}
	fx.write(names...)
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "photos/", Origin: fx.origin.Path}))

	// The first scan ends after its first write.
	ctx, cancel := context.WithCancel(fx.t.Context())
	defer cancel()
	writes := 0
	_, err := fx.Buckets.Links().ScanOnThisThread(ctx, "corpus", "photos/", func(int64, int64) {
		writes++
		if writes == 2 {
			cancel()
		}
	})
	wantError(fx.t, err, context.Canceled, "")

	fx.origin.Unmount()
	fx.wantReadError("0", wire.ErrUnavailable)
}

func scanNeedsAdminToForce(fx *fixture) {
	fx.write("a")
	fx.link()

	const writer = "wwwwwwwwwwwwwwww"
	file := filepath.Join(fx.t.TempDir(), "tokens")
	must(fx.t, os.WriteFile(file, []byte("ada admin aaaaaaaaaaaaaaaa\nbob writer "+writer+"\n"), 0o600))

	tokens, err := web.OpenTokens(web.Policy{File: file}, fx.config.Logger)
	must(fx.t, err)

	cfg := fx.config
	cfg.Tokens, cfg.Registerer = tokens, prometheus.NewRegistry()
	server, err := httpapi.New(cfg)
	must(fx.t, err)
	defer server.Shutdown(context.Background())

	for body, want := range map[string]int{`{}`: http.StatusOK, `{"force": true}`: http.StatusForbidden} {
		req := httptest.NewRequest(http.MethodPost, "/v1/buckets/corpus/scan", strings.NewReader(body))
		req.Header.Set("Authorization", "Bearer "+writer)
		req.Header.Set("Content-Type", "application/json")

		res := httptest.NewRecorder()
		server.Handler().ServeHTTP(res, req)
		if res.Code != want {
			fx.t.Errorf("%s: got %d %s for a writer, want %d", body, res.Code, res.Body, want)
		}
	}
}

func scanWaitsForWriters(fx *fixture) {
	fx.write("growing", "old")
	fx.link()

	// The scan reports its progress before it waits. The times lie a little ahead, so that they are
	// still young when a busy machine comes to the scan.
	touch := func(name, text string) {
		fx.origin.Change(func() error {
			must(fx.t, os.WriteFile(fx.origin.Join(name), []byte(text), 0o644))
			return os.Chtimes(fx.origin.Join(name), time.Time{}, time.Now().Add(time.Second))
		})
	}

	var scan wire.LinkScan
	testkit.Eventually(fx.t, func() error {
		text := time.Now().String()
		touch("finished", text)
		touch("growing", text)

		statuses, err := fx.Buckets.Links().Scan(fx.t.Context(), "corpus", wire.ScanLinks{}, func(int64, int64) {
			text += "more"
			touch("growing", text)
		})
		must(fx.t, err)

		scan = *statuses[0].Scan
		return testkit.Holds(func() bool { return len(scan.LeftOut) > 0 })()
	})

	wantLeftOut(fx.t, scan, map[wire.LeftOutReason][]string{wire.LeftOutBeingWritten: {"growing"}})
	fx.wantFiles("finished", "old")
}

func upkeepScansAndForgets(fx *fixture) {
	links := fx.Buckets.Links()
	ctx, stop := context.WithCancel(fx.t.Context())
	var upkeep sync.WaitGroup
	upkeep.Go(func() { links.Run(ctx) })
	defer upkeep.Wait()
	defer stop()

	await := func(holds func() bool) {
		fx.t.Helper()
		testkit.Eventually(fx.t, func() error {
			links.Nudge()
			return testkit.Holds(holds)()
		})
	}
	awaitState := func(want wire.LinkState) { await(func() bool { return fx.status().State == want }) }

	fx.write("a")
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "photos/", Origin: fx.origin.Path}))
	awaitState(wire.LinkReady)

	fx.write("b")
	fx.origin.Unmount()
	awaitState(wire.LinkUnavailable)
	fx.wantFiles("a")

	fx.origin.Mount()
	awaitState(wire.LinkReady)
	fx.wantFiles("a", "b")

	id := bodies.LinkID(fx.status().CreateIndex)
	_, err := fx.client.RemoveLink(ctx, "corpus", "photos")
	must(fx.t, err)
	fx.wantFiles()

	await(func() (isEmpty bool) {
		must(fx.t, fx.Buckets.Catalog(ctx, "corpus", func(catalog bodies.Catalog) error {
			rows, err := catalog.Links().Files(ctx, id, "", "", 1)
			isEmpty = len(rows) == 0
			return err
		}))
		return isEmpty
	})
}
