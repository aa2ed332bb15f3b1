package ingest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/ingest/watch"
	"github.com/framedb/framedb/client/frames"
)

// dirFixture is a watched directory whose fetcher the test runs step by step.
type dirFixture struct {
	*fixture
	*dirFetcher
	clock
	path string
}

func newDirFixture(t *testing.T, in Input, change func(*Config)) *dirFixture {
	w := &dirFixture{fixture: newFixture(t, change), clock: clock{time.Now()}, path: t.TempDir()}
	in.Kind, in.Path = InputDirectory, w.path
	w.dirFetcher = (&Fetcher{Service: w.service, Source: source, Input: in, now: w.clock.now}).open(w.service.log).(*dirFetcher)
	t.Cleanup(w.dirFetcher.close)
	return w
}

func (w *dirFixture) write(name string, data []byte, flag int) {
	w.t.Helper()
	syscall.ForkLock.RLock() // see proctest.WriteFile
	defer syscall.ForkLock.RUnlock()
	f, err := os.OpenFile(filepath.Join(w.path, name), os.O_CREATE|os.O_WRONLY|flag, 0o600)
	if err == nil {
		_, err = f.Write(data)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// fetchAndExpect fetches once and checks the total number of stored frames.
func (w *dirFixture) fetchAndExpect(want int) {
	w.t.Helper()
	if _, err := w.fetch(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	if n := len(w.rdb().Keys(w.t.Context(), "ref__*").Val()); n != want {
		w.t.Errorf("%d frames are stored, want %d; files %q", n, want, w.names(""))
	}
}

func (w *dirFixture) names(dir string) []string {
	entries, _ := os.ReadDir(filepath.Join(w.path, dir))
	var all []string
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return all
}

// A file is ingested only after its recorder closes it, and then completely.
func TestDirInputWaitsForRecorderToClose(t *testing.T) {
	t.Parallel()
	w := newDirFixture(t, Input{}, nil)
	f, err := os.Create(filepath.Join(w.path, "cam.mjpeg"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for range 8 {
		if _, err := f.Write(picture()); err != nil {
			t.Fatal(err)
		}
		w.fetchAndExpect(0)
		w.add(time.Minute)
	}
	f.Close()
	w.eventually("the file is taken", func() error {
		if _, err := w.fetch(t.Context()); err != nil || len(w.names("")) > 0 {
			return fmt.Errorf("%q are there, %v", w.names(""), err)
		}
		return nil
	})
	w.fetchAndExpect(8)
}

// An upload may close its file and resume later.
func TestDirInputAllowsResumedUpload(t *testing.T) {
	t.Parallel()
	w := newDirFixture(t, Input{After: AfterMove}, nil)
	img := picture()
	w.write("a.png", img[:30], 0)
	w.write("cut.png", img[:30], 0)
	w.write("empty.png", nil, 0)
	w.fetchAndExpect(0)
	w.add(truncatedFileDelay - 1)
	w.write("a.png", img[30:], os.O_APPEND)
	w.eventually("the rest is taken", func() error {
		if _, err := w.fetch(t.Context()); err != nil || len(w.names("done")) == 0 {
			return fmt.Errorf("it is not, %v", err)
		}
		return nil
	})
	w.add(1)
	w.fetchAndExpect(1)
	if bad, done := w.names("bad"), w.names("done"); !slices.Equal(bad, []string{"cut.png", "empty.png"}) || !slices.Equal(done, []string{"a.png"}) {
		t.Errorf("bad are %q, done %q", bad, done)
	}
	if st := w.Status(); st.Refused != 2 {
		t.Errorf("status %+v", st)
	}
}

// hookedDestination does something during the first write.
type hookedDestination struct {
	Destination
	do func()
}

func (m *hookedDestination) Store(ctx context.Context, batch frames.Lane, opts frames.PutOptions) ([]frames.Stored, error) {
	if do := m.do; do != nil {
		m.do = nil
		do()
	}
	return m.Destination.Store(ctx, batch, opts)
}

// Frames appended during ingestion are stored next, and earlier ones are not stored twice.
func TestDirInputStoresAppendedFramesOnce(t *testing.T) {
	t.Parallel()
	for name, memory := range map[string]int64{"whole": 0, "in pieces": 1 << 10} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newDirFixture(t, Input{}, func(c *Config) { c.MemoryBytes = memory })
			target := w.target("rack-1")
			target.Destination = &hookedDestination{w.memory, func() { w.write("cam.png", bytes.Repeat(picture(), 7), os.O_APPEND) }}
			w.routes.set(source, Settings{}, target)
			w.write("cam.png", bytes.Repeat(picture(), 20), 0)
			w.eventually("all frames are taken", func() error {
				w.add(truncatedFileDelay)
				if _, err := w.fetch(t.Context()); err != nil || len(w.names("")) > 0 {
					return fmt.Errorf("they are not, %v", err)
				}
				return nil
			})
			w.fetchAndExpect(27)
		})
	}
}

// Moving preserves subfolders and never replaces a file of the same name.
func TestDirInputKeepsOriginals(t *testing.T) {
	t.Parallel()
	w := newDirFixture(t, Input{After: AfterMove, Subfolders: true}, nil)
	for n := range 3 {
		w.write("shot.png", append(picture(), make([]byte, n)...), 0)
		if err := os.MkdirAll(filepath.Join(w.path, "monday"), 0o755); err != nil {
			t.Fatal(err)
		}
		w.write("monday/shot.png", append(picture(), make([]byte, n)...), 0)
		w.fetchUntil("both files are moved", func() bool { return len(w.names("")) == 2 && len(w.names("monday")) == 0 })
		w.fetchAndExpect(2 * (n + 1))
	}
	if top, day := w.names("done"), w.names("done/monday"); len(top) != 4 || len(day) != 3 || !slices.Contains(day, "shot.png") {
		t.Errorf("kept are %q and %q", top, day)
	}
}

func TestDirInputReportsSkippedFiles(t *testing.T) {
	t.Parallel()
	w := newDirFixture(t, Input{Glob: "*.png"}, nil)
	w.write("a.png.part", nil, 0)
	w.write("a.txt", nil, 0)
	w.fetchAndExpect(0)
	if got := fmt.Sprint(w.Status().Skipped); strings.Count(got, "1 a.") != 2 {
		t.Error(got)
	}
}

// fetchUntil fetches, with the clock running, until the condition holds.
func (w *dirFixture) fetchUntil(desc string, condition func() bool) {
	w.t.Helper()
	w.eventually(desc, func() error {
		w.add(time.Second)
		if _, err := w.fetch(w.t.Context()); err != nil || !condition() {
			return fmt.Errorf("files %q, %v", w.names(""), err)
		}
		return nil
	})
}

// duringStore runs f while the first frames are stored.
func (w *dirFixture) duringStore(f func()) {
	target := w.target("rack-1")
	target.Destination = &hookedDestination{w.memory, f}
	w.routes.set(source, Settings{}, target)
}

// rsync --inplace and FTP clients set a file's time after they close it.
func TestDirInputToleratesChangedFileTime(t *testing.T) {
	t.Parallel()
	w := newDirFixture(t, Input{}, nil)
	w.duringStore(func() { os.Chtimes(filepath.Join(w.path, "a.png"), time.Time{}, time.Unix(1e9, 0)) })
	w.write("a.png", picture(), 0)
	w.fetchUntil("the file is deleted", func() bool { return len(w.names("")) == 0 })
	w.fetchAndExpect(1)
}

func TestDirInputKeepsReopenedFile(t *testing.T) {
	t.Parallel()
	w := newDirFixture(t, Input{}, nil)
	var recorder *os.File
	w.duringStore(func() { recorder, _ = os.OpenFile(filepath.Join(w.path, "a.png"), os.O_WRONLY|os.O_APPEND, 0) })
	w.write("a.png", picture(), 0)
	w.fetchUntil("the first frame is stored", func() bool { return recorder != nil })
	if _, err := recorder.Write(picture()); errors.Join(err, recorder.Close()) != nil {
		t.Fatal(err)
	}
	w.fetchUntil("the file is deleted", func() bool { return len(w.names("")) == 0 })
	w.fetchAndExpect(2)
}

func TestDirInputKeepsReplacedFile(t *testing.T) {
	t.Parallel()
	w := newDirFixture(t, Input{}, nil)
	w.write("a.png", picture(), 0)
	stored := watch.File{Name: "a.png", Size: 1}
	for _, err := range []error{w.remove(stored), w.move(stored, w.doneDir())} {
		if !errors.Is(err, changedError{"a.png"}) || !slices.Equal(w.names(""), []string{"a.png", "done"}) || len(w.names("done")) > 0 {
			t.Errorf("files %q, %v", w.names(""), err)
		}
	}
}

func TestDirInputReportsAFileThatStaysStuck(t *testing.T) {
	t.Parallel()
	w := newDirFixture(t, Input{After: AfterMove, Glob: "*.png"}, nil)
	w.write("done", nil, 0) // nothing can be moved there
	w.write("a.png", picture(), 0)

	troubleAfter := func(pause time.Duration) error {
		w.add(pause)
		w.fetchAndExpect(1)
		return w.Status().Trouble
	}
	if got := errors.Join(troubleAfter(0), troubleAfter(4*time.Minute)); got != nil {
		t.Errorf("got %v, want no trouble yet", got)
	}
	if got := troubleAfter(time.Minute); !strings.Contains(fmt.Sprint(got), `"a.png"`) {
		t.Errorf("got the trouble %v, want the file's name", got)
	}

	if err := os.Remove(filepath.Join(w.path, "done")); err != nil {
		t.Fatal(err)
	}
	if got := troubleAfter(fileRetryInterval); got != nil {
		t.Errorf("got %v, want no trouble once the file has moved", got)
	}
}
