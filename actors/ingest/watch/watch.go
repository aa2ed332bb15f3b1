// Package watch reports which files of a directory are complete. A file is complete when
// no process has it open for writing. On local Linux file systems, inotify and leases show
// that; elsewhere the file must stay unchanged for a while.
//
// A Dir lists the directory at the start and then follows events, so its cost grows with
// the number of changes, not with the number of files.
package watch

import (
	"cmp"
	"container/heap"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/internal/lib/netfs"
)

// Timing.
const (
	// Pause is the timeout of Wait, and the polling interval for an open file.
	Pause = 500 * time.Millisecond
	// Quiet is how long a file must stay unchanged if its writers cannot be detected, or may return.
	Quiet = 10 * time.Second
	// QuietOpen replaces Quiet for a file that was written and not closed, according
	// to the events. It is finite because the close event can be lost.
	QuietOpen = time.Hour
	// relist is how often the directory is listed even if events are available.
	relist = time.Minute
)

// Config says what to watch.
type Config struct {
	Path string // absolute
	// Pattern is a case-insensitive shell pattern for file names. Empty matches all.
	Pattern string
	// Subfolders includes the directories below Path.
	Subfolders bool
	// Except are directories below Path that are left out.
	Except []string
	// AwaitQuiet makes a closed file wait until it has not changed for Quiet. Writers come back to
	// fill it, append to it, rename it or set its time.
	AwaitQuiet bool
	// Now is the clock; nil is time.Now.
	Now func() time.Time

	// NoLeases disables file leases, as if another user owned every file and the process
	// lacked CAP_LEASE. It is for tests.
	NoLeases bool

	remote bool // set by tests
}

// File is a file that is complete.
type File struct {
	Name string // relative to Config.Path
	Size int64
	At   time.Time // of the last change
	// Since is when this size and time were first observed.
	Since time.Time
	// Grace is how long a writer may still write to the file after it is moved. It is
	// zero if leases work for the file, because Changed then detects every writer.
	Grace time.Duration
}

// Same reports whether f and o have the same size and modification time.
func (f *File) Same(o *File) bool { return f.Size == o.Size && f.At.Equal(o.At) }

// Dir watches one directory. It is not safe for concurrent use.
type Dir struct {
	cfg          Config
	events       events // nil if change events are unavailable
	remote       bool   // writers cannot be detected
	listed       time.Time
	listDuration time.Duration // duration of the last listing
	files        map[string]*file
	waiting      map[string]*file // the files that are not ready yet
	ready        queue
	skipped      map[string]string // the reason for skipping, by file name
}

type file struct {
	File
	due       time.Time // when to look again
	last      event     // the last write or close
	reason    string    // why it is not ready; empty means beingWritten
	seen      time.Time // when it was last listed
	found     time.Time // when it was first listed
	unwatched bool      // a listing found it, so its earlier events are unknown
}

// Open returns a Dir, which the caller must close.
func Open(cfg Config) *Dir {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Dir{cfg: cfg, files: map[string]*file{}, waiting: map[string]*file{}, skipped: map[string]string{}}
}

// Close stops watching.
func (d *Dir) Close() {
	if d.events != nil {
		d.events.close()
		d.events = nil
	}
}

// Wait waits for a change, for Pause or for the end of ctx.
func (d *Dir) Wait(ctx context.Context) {
	timer := time.NewTimer(Pause)
	defer timer.Stop()
	var changed <-chan struct{}
	if d.events != nil {
		changed = d.events.changed()
	}
	select {
	case <-changed:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// Next returns up to n complete files, the oldest first. The caller must pass each
// one to Gone or Later.
//
// Errors: the directory cannot be read.
func (d *Dir) Next(n int) ([]File, error) {
	if err := d.update(); err != nil {
		return nil, err
	}
	now := d.cfg.Now()
	for name, f := range d.waiting {
		if !now.Before(f.due) {
			d.checkComplete(name, f, now)
		}
	}
	if len(d.waiting) == 0 {
		d.waiting = map[string]*file{} // iterating over a formerly large map is slow
	}
	var next []File
	for len(next) < n && len(d.ready) > 0 {
		f := heap.Pop(&d.ready).(*file)
		if d.files[f.Name] == f { // otherwise the queue entry is stale
			next = append(next, f.File)
		}
	}
	return next, nil
}

// Later schedules another check of a file. Until then, Skipped reports the reason.
func (d *Dir) Later(name string, after time.Duration, reason string) {
	if f := d.files[name]; f != nil {
		f.due, f.reason = d.cfg.Now().Add(after), reason
		d.waiting[name] = f
	}
}

// Gone forgets a file that was moved or deleted.
func (d *Dir) Gone(name string) {
	delete(d.files, name)
	delete(d.waiting, name)
	delete(d.skipped, name)
}

// Path returns the absolute path of a file.
func (d *Dir) Path(name string) string { return filepath.Join(d.cfg.Path, name) }

// Changed reports whether the file, which is now at path, differs from f or is open
// for writing.
func (d *Dir) Changed(f File, path string) bool {
	if d.writer(path) == writerOpen {
		return true
	}
	info, err := os.Lstat(path)
	return err == nil && !f.Same(&File{Size: info.Size(), At: info.ModTime()})
}

// Guard makes LateWrites report name if the file at path is written, even after it is
// deleted. If deleting is false, newer guards eventually displace this one, because the
// number of such guards is limited. Guard does nothing where events are unavailable.
func (d *Dir) Guard(path, name string, deleting bool) (cancel func()) {
	if d.events == nil {
		return func() {}
	}
	return d.events.guard(path, name, deleting)
}

// LateWrites returns the guarded files that were written since the last call.
func (d *Dir) LateWrites() []string {
	if d.events == nil {
		return nil
	}
	return d.events.lateWrites()
}

// SameDir reports whether two paths lead to the same existing directory.
func SameDir(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

// update applies the pending events, and lists the directory if that is due.
func (d *Dir) update() error {
	if d.events != nil {
		names, lost := d.events.take()
		for name, last := range names {
			d.applyEvent(name, last)
		}
		if lost {
			for _, f := range d.waiting {
				f.last = eventOther
			}
		}
		if !lost && d.cfg.Now().Sub(d.listed) < max(relist, 100*d.listDuration) {
			return nil
		}
	} else if len(d.ready) > 0 || d.cfg.Now().Sub(d.listed) < max(Pause, 20*d.listDuration) {
		return nil
	}
	return d.list()
}

// list scans all files. It subscribes to events first, so that no change is missed.
func (d *Dir) list() error {
	start, seen := time.Now(), d.cfg.Now()
	if _, err := os.Stat(d.cfg.Path); err != nil {
		d.Close()
		return err
	}
	if d.remote = d.cfg.remote || netfs.IsRemote(d.cfg.Path); d.events == nil && !d.remote {
		d.events = openEvents()
	}
	d.skipped = map[string]string{}
	err := d.walk("", seen)
	if err != nil {
		d.Close()
		return err
	}
	for name, f := range d.files {
		if f.unwatched = f.last == eventOther; f.seen.Before(seen) {
			d.Gone(name)
		}
	}
	d.listed, d.listDuration = seen, time.Since(start)
	return nil
}

// walk scans one directory, given relative to Config.Path.
func (d *Dir) walk(dir string, now time.Time) error {
	if d.events != nil && !d.events.add(d.Path(dir), dir) {
		d.Close() // out of watches: fall back to polling
	}
	entries, err := os.ReadDir(d.Path(dir))
	if err != nil {
		return err
	}
	for _, e := range entries {
		d.entry(filepath.Join(dir, e.Name()), e, now, eventOther)
	}
	return nil
}

// applyEvent applies the event of one name.
func (d *Dir) applyEvent(name string, last event) {
	info, err := os.Lstat(d.Path(name))
	if err != nil {
		d.Gone(name)
		return
	}
	d.entry(name, fs.FileInfoToDirEntry(info), d.cfg.Now(), last)
}

func (d *Dir) entry(name string, e fs.DirEntry, now time.Time, last event) {
	if e.IsDir() {
		d.folder(name, now)
		return
	}
	if reason := d.cfg.skips(e); reason != "" {
		d.skipped[name] = reason
		return
	}
	f := d.files[name]
	if f == nil {
		f = &file{File: File{Name: name}, found: now}
		d.files[name], d.waiting[name] = f, f
	}
	if f.seen = now; last != eventOther {
		f.last, f.due = last, time.Time{}
		d.files[name] = new(*f) // invalidates its entry in ready
		f = d.files[name]
		d.waiting[name] = f
	}
}

// folder scans a subdirectory or skips it. An unreadable directory is reported as skipped
// and does not affect the others.
func (d *Dir) folder(name string, now time.Time) {
	for _, except := range d.cfg.Except {
		if SameDir(except, d.Path(name)) {
			return
		}
	}
	switch {
	case strings.HasPrefix(filepath.Base(name), "."):
	case !d.cfg.Subfolders:
		d.skipped[name] = "it is a folder, and subfolders are not included"
	case ingest.IsPartial(filepath.Base(name)):
		d.skipped[name] = "it is a folder with the name of a partial upload"
	default:
		if err := d.walk(name, now); err != nil {
			d.skipped[name] = UnreadableFolder
		}
	}
}

// checkComplete finds out whether a file is complete.
func (d *Dir) checkComplete(name string, f *file, now time.Time) {
	info, err := os.Lstat(d.Path(name))
	if err != nil {
		d.Gone(name)
		return
	}
	at := File{Name: name, Size: info.Size(), At: info.ModTime(), Since: f.Since}
	if f.Since.IsZero() || !at.Same(&f.File) {
		at.Since = now
	}
	f.File = at
	wait := time.Duration(0)
	switch d.writer(d.Path(name)) {
	case writerOpen:
		wait = Pause
	case writerUnknown:
		f.Grace = Quiet
		if f.last == eventOther && f.unwatched && d.events != nil {
			f.Grace = max(Quiet, min(QuietOpen, QuietOpen-now.Sub(at.At)))
		}
		if f.last == eventWritten && endsWithWrite(info) {
			wait = QuietOpen - now.Sub(at.Since)
		} else if f.last != eventClosed {
			wait = Quiet - now.Sub(at.Since)
		}
	}
	if d.cfg.AwaitQuiet && wait <= 0 {
		wait = Quiet - now.Sub(at.Since)
	}
	if wait > 0 {
		f.due = now.Add(min(wait, Quiet))
		return
	}
	delete(d.waiting, name)
	// The queue keeps its own copy, so that a later change invalidates the entry.
	ready := *f
	ready.reason = ""
	d.files[name] = &ready
	heap.Push(&d.ready, &ready)
}

func (d *Dir) writer(path string) writer {
	if d.remote || d.cfg.NoLeases {
		return writerUnknown
	}
	return writerOf(path)
}

// writer says whether somebody has a file open for writing.
type writer int

const (
	writerUnknown writer = iota
	writerNone
	writerOpen
)

// event is the kind of the last change to a file.
type event int

const (
	eventOther   event = iota
	eventWritten       // it was modified and not closed since
	eventClosed        // a writer closed it or moved it here
)

// events reports which files changed.
type events interface {
	// add watches a directory under the given name. It returns false at the
	// system's limit of watches.
	add(path, name string) bool
	// take returns the last event of each changed name, and whether events were lost.
	take() (names map[string]event, lost bool)
	guard(path, name string, deleting bool) (cancel func())
	lateWrites() []string
	changed() <-chan struct{}
	close()
}

// queue is a heap of files, the oldest first.
type queue []*file

func (q queue) Len() int { return len(q) }
func (q queue) Less(i, j int) bool {
	return cmp.Or(q[i].At.Compare(q[j].At), ingest.CompareNames(q[i].Name, q[j].Name)) < 0
}
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(f any)   { *q = append(*q, f.(*file)) }
func (q *queue) Pop() any {
	last := len(*q) - 1
	f := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return f
}
