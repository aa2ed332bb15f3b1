package watch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// folder is a watched directory, with a clock.
type folder struct {
	*Dir
	t    *testing.T
	time time.Time
}

func open(t *testing.T, cfg Config) *folder {
	f := &folder{t: t, time: time.Now()}
	if cfg.Path = t.TempDir(); !slices.Equal(cfg.Except, nil) {
		cfg.Except[0] = filepath.Join(cfg.Path, cfg.Except[0])
	}
	cfg.Now = func() time.Time { return f.time }
	f.Dir = Open(cfg)
	t.Cleanup(f.Close)
	return f
}

func (f *folder) write(name, text string) {
	f.t.Helper()
	path := f.Path(name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		f.t.Fatal(err)
	}
}

// create begins a file that somebody goes on to write.
func (f *folder) create(name string) *os.File {
	f.t.Helper()
	file, err := os.Create(f.Path(name))
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { file.Close() })
	return file
}

// next expects these files to be complete now.
func (f *folder) next(want ...string) {
	f.t.Helper()
	files, err := f.Next(100)
	var got []string
	for _, file := range files {
		got = append(got, file.Name)
	}
	if err != nil || !slices.Equal(got, want) {
		f.t.Errorf("complete are %q, want %q, %v", got, want, err)
	}
}

// expectEvent waits for an event of a file.
func (f *folder) expectEvent(want string) {
	f.t.Helper()
	for range 100 {
		files, err := f.Next(100)
		if err != nil {
			f.t.Fatal(err)
		}
		if len(files) > 0 {
			if len(files) > 1 || files[0].Name != want {
				f.t.Fatalf("complete are %v, want %q", files, want)
			}
			return
		}
		f.Wait(f.t.Context())
	}
	f.t.Fatalf("%q is not complete", want)
}

func (f *folder) skips() string {
	var all []string
	for _, s := range f.Skipped() {
		all = append(all, fmt.Sprintf("%d %s: %s", s.Files, s.First, s.Reason))
	}
	return strings.Join(all, "\n")
}

// An open file is incomplete however long its writer pauses. Its close event is noticed
// without the clock advancing.
func TestOpenFileIsIncomplete(t *testing.T) {
	t.Parallel()
	f := open(t, Config{})
	before := f.create("before")
	f.next()
	during := f.create("during")
	f.next()
	f.time = f.time.Add(time.Hour)
	f.next()
	if got := f.skips(); !strings.HasPrefix(got, "2 before: somebody is writing it") {
		t.Error(got)
	}
	before.Close()
	f.expectEvent("before")
	during.Close()
	f.expectEvent("during")
	f.write("half.part", "x")
	f.next()
	if err := os.Rename(f.Path("half.part"), f.Path("whole")); err != nil {
		t.Fatal(err)
	}
	f.expectEvent("whole")
}

// On network file systems, a file must stay unchanged for Quiet.
func TestFileMustBeQuietWithoutEvents(t *testing.T) {
	t.Parallel()
	f := open(t, Config{remote: true})
	f.write("a", "half")
	f.next()
	f.time = f.time.Add(Quiet - 1)
	f.next()
	f.write("a", "half and half")
	f.time = f.time.Add(time.Second)
	f.next()
	f.time = f.time.Add(Quiet - 1)
	f.next()
	f.time = f.time.Add(1)
	f.next("a")
}

func TestWatcherSelectsFiles(t *testing.T) {
	t.Parallel()
	f := open(t, Config{Pattern: "*.JPG", Subfolders: true, Except: []string{"done"}})
	at := time.Now().Add(-time.Hour)
	for _, name := range []string{
		"shot-10.jpg", "shot-2.jpg", "Shot-1.JPG", "2026-12-24/a.jpg", "2026-12-24/b.jpg.crdownload", "done/old.jpg", ".hidden.jpg", ".git/x.jpg",
		"~$x.jpg", "a.jpg.part", "b.filepart", "c.tmp", "notes.txt", "more.txt",
	} {
		f.write(name, "x")
		if err := os.Chtimes(f.Path(name), at, at); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("/dev/zero", f.Path("link.jpg")); err != nil {
		t.Fatal(err)
	}
	f.next("2026-12-24/a.jpg", "Shot-1.JPG", "shot-2.jpg", "shot-10.jpg")
	want := `2 more.txt: it does not match *.JPG
5 2026-12-24/b.jpg.crdownload: it has the name of a file that is being written
1 link.jpg: it is not a regular file
1 .hidden.jpg: its name begins with a dot`
	if got := f.skips(); got != want {
		t.Errorf("skipped are\n%s\nwant\n%s", got, want)
	}
	f.write("2026-12-25/c.jpg", "x") // a new folder, and a file in it
	f.expectEvent("2026-12-25/c.jpg")
	flat := open(t, Config{})
	flat.write("day/a.jpg", "x")
	flat.next()
	if got := flat.skips(); got != "1 day: it is a folder, and subfolders are not included" {
		t.Error(got)
	}
}

func TestWatcherTracksWaitingFiles(t *testing.T) {
	t.Parallel()
	f := open(t, Config{})
	f.write("a", "x")
	f.write("b", "x")
	f.next("a", "b")
	f.next()
	f.Later("a", time.Minute, "its time has not come")
	if err := os.Remove(f.Path("b")); err != nil {
		t.Fatal(err)
	}
	f.Gone("b")
	f.next()
	if got := f.skips(); got != "1 a: its time has not come" {
		t.Error(got)
	}
	f.time = f.time.Add(time.Minute)
	f.next("a")
	if err := os.RemoveAll(f.cfg.Path); err != nil {
		t.Fatal(err)
	}
	f.time = f.time.Add(time.Hour)
	if _, err := f.Next(1); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the directory is gone: %v", err)
	}
	f.write("c", "x")
	f.next("c")
}

// BenchmarkFiles takes all files of a directory, 64 at a time. The cost of one
// does not depend on how many there are.
func BenchmarkFiles(b *testing.B) {
	for _, n := range []int{1_000, 10_000, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			dir := b.TempDir()
			for i := range n {
				if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("shot-%d.jpg", i)), nil, 0o600); err != nil {
					b.Fatal(err)
				}
			}
			for b.Loop() {
				d := Open(Config{Path: dir})
				for taken := 0; taken < n; {
					files, err := d.Next(64)
					if err != nil || len(files) == 0 {
						b.Fatal(taken, err)
					}
					for _, f := range files {
						d.Gone(f.Name)
					}
					taken += len(files)
				}
				d.Close()
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N)/float64(n), "µs/file")
		})
	}
}

// The agent gets no lease on another user's file, so only events show that it is open.
func TestOpenFileOfOtherUserIsIncomplete(t *testing.T) {
	t.Parallel()
	f := open(t, Config{NoLeases: true})
	f.next()
	recorder := f.create("recording")
	if _, err := recorder.WriteString("x"); err != nil {
		t.Fatal(err)
	}
	f.write("later", "x")
	f.expectEvent("later") // so the earlier events have arrived
	f.time = f.time.Add(10 * Quiet)
	f.next()
	recorder.Close()
	f.expectEvent("recording")
}

func TestPartialAndLinkedFoldersAreSkipped(t *testing.T) {
	t.Parallel()
	f := open(t, Config{Subfolders: true, Except: []string{"link"}})
	f.write("photo.download/a", "x")
	f.write("done/a", "x")
	if err := os.Symlink("done", f.Path("link")); err != nil {
		t.Fatal(err)
	}
	f.next()
}
