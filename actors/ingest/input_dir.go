package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/actors/ingest/watch"
	"github.com/framedb/framedb/client/wire"
)

// Subdirectories of a watched directory.
const (
	doneDir = "done" // ingested files, with AfterMove
	badDir  = "bad"  // files with unusable content
)

const (
	maxFiles = 64 // per fetch
	// leftPause is the retry interval for a file that cannot be read, moved or deleted.
	leftPause = 5 * time.Second
	// cutPause is how long a file with a truncated picture must stay unchanged before it is
	// refused. An interrupted upload may resume.
	cutPause = 10 * time.Second
	// skippedPause is the interval at which skipped files are counted.
	skippedPause = time.Second
)

// dirFetcher ingests files that contain pictures or a stream of frames, and then deletes
// or moves them. If a file's name without its extension is a frame key (P__n), the picture
// gets that key. Other frames get an ID derived from the file's name, time and length, so
// a file that is read again after a crash is not stored twice.
type dirFetcher struct {
	*Fetcher
	log *slog.Logger
	dir *watch.Dir
	now func() time.Time
	// left holds the files that remain although some or all of their frames are stored.
	left    map[string]leftFile
	gone    int       // files that the current fetch moved or deleted
	counted time.Time // when the skipped files were last counted

	retained map[string]*retainedFile // by current path; nil before the first fetch
	checked  time.Time                // when they were last checked
}

// leftFile is the progress of a file that remains in the directory.
type leftFile struct {
	watch.File
	taken bool  // all its frames are stored
	bad   error // why it must move to badDir
	// part is the stored prefix of a file that has grown since.
	part part
}

func newDirFetcher(f *Fetcher, log *slog.Logger) *dirFetcher {
	d := &dirFetcher{Fetcher: f, log: log, left: map[string]leftFile{}, now: f.now}
	if d.now == nil {
		d.now = time.Now
	}
	d.dir = watch.Open(watch.Config{
		Path: f.Input.Path, Pattern: f.Input.Glob, Subfolders: f.Input.Subfolders, Except: []string{d.doneDir(), d.badDir()}, Now: d.now, NoLeases: f.noLeases,
	})
	return d
}

func (d *dirFetcher) wait(ctx context.Context) { d.dir.Wait(ctx) }

func (d *dirFetcher) close() { d.dir.Close() }

func (d *dirFetcher) fetch(ctx context.Context) (int, error) {
	for _, dir := range []string{d.Input.Path, d.doneDir()} {
		if keeps := d.Service.cfg.Keeps; keeps != nil && keeps(dir) {
			return 0, fmt.Errorf("the agent keeps its own files in %s: give another directory", dir)
		}
	}
	if d.Input.After == AfterMove && watch.SameDir(d.Input.Path, d.doneDir()) {
		return 0, fmt.Errorf("%s is the watched directory itself: give another directory for stored files", d.doneDir())
	}
	files, err := d.dir.Next(maxFiles)
	if err != nil {
		return 0, err
	}
	defer d.count()
	d.gone = 0
	if d.retained == nil {
		d.adoptRetained()
	}
	defer d.checkRetained()
	for len(files) > 0 {
		n, err := d.ingestSome(ctx, files)
		if err != nil {
			for _, f := range files {
				d.dir.Later(f.Name, 0, "")
			}
			return d.gone, err
		}
		files = files[n:]
	}
	return d.gone, nil
}

// ingestSome ingests the first files of the slice and returns their number. It handles
// either one batch, or one file that is too large to read whole.
//
// It returns only errors that are not specific to one file.
func (d *dirFetcher) ingestSome(ctx context.Context, files []watch.File) (int, error) {
	var batch fileBatch
	for n, f := range files {
		switch left, known := d.left[f.Name]; {
		case known && left.taken && left.Same(&f):
			d.finish(left.File, left.bad, left.part)
		case f.Size > d.wholeFile():
			if n > 0 {
				return n, d.take(ctx, &batch)
			}
			return 1, d.ingestLarge(ctx, f)
		default:
			if err := d.read(ctx, f, &batch); err != nil {
				return n, err
			}
		}
		if batch.full() {
			return n + 1, d.take(ctx, &batch)
		}
	}
	return len(files), d.take(ctx, &batch)
}

// wholeFile returns the size of the largest file that is read in one piece.
func (d *dirFetcher) wholeFile() int64 { return min(wire.MaxFrame, d.Service.memory.share/2) }

// take ingests a batch, and then moves or deletes its files.
func (d *dirFetcher) take(ctx context.Context, b *fileBatch) error {
	defer b.grant.Release()
	refused := map[int]error{}
	// Each frame of a call costs memory besides its data, and a file may hold very many.
	for from := 0; from < len(b.frames); from += wire.MaxBatchFrames {
		some, err := d.ingestAll(ctx, b.frames[from:min(from+wire.MaxBatchFrames, len(b.frames))], b.grant.lend())
		if err != nil {
			return err
		}
		for i, why := range some {
			refused[from+i] = why
		}
	}
	for _, f := range b.files {
		for i := range f.frames {
			f.bad = cmp.Or(f.bad, refused[f.first+i])
		}
		d.finish(f.File, f.bad, f.part)
	}
	return nil
}

// finish moves or deletes a file whose frames are stored. If the file has changed or is
// open for writing again, it stays in place, and a later fetch reads the data after the
// stored part.
func (d *dirFetcher) finish(f watch.File, bad error, stored part) {
	left := d.left[f.Name]
	if f.Grace > 0 && left.part.n > 0 && left.part != stored {
		f.Grace = watch.QuietOpen // writing to this file has resumed before
	}
	left.part = stored
	d.left[f.Name] = left
	var err error
	switch {
	case d.dir.Changed(f, d.dir.Path(f.Name)):
		err = changedError{f.Name}
	case bad != nil:
		err = d.moveToBad(f, bad)
	case d.Input.After == AfterMove:
		err = d.move(f, d.doneDir())
	default:
		err = d.remove(f)
	}
	var changed changedError
	switch {
	case errors.As(err, &changed):
		delete(d.left, f.Name)
		d.left[changed.name] = leftFile{part: stored}
		d.dir.Later(f.Name, 0, "")
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		d.leave(f, leftFile{taken: true, bad: bad, part: stored}, err)
	default:
		d.forget(f.Name)
	}
}

func (d *dirFetcher) forget(name string) {
	delete(d.left, name)
	d.dir.Gone(name)
	d.gone++
}

// leave schedules a retry for a file, and logs its first failure.
func (d *dirFetcher) leave(f watch.File, left leftFile, why error) {
	if old, known := d.left[f.Name]; !known || old.taken != left.taken {
		d.log.Warn("cannot read, move or delete a file; retrying", "file", f.Name, "err", why)
	}
	left.File = f
	d.left[f.Name] = left
	d.dir.Later(f.Name, leftPause, "it cannot be read, moved or deleted")
}

// moveToBad moves a file with unusable content to the directory "bad".
func (d *dirFetcher) moveToBad(f watch.File, why error) error {
	if err := d.move(f, d.badDir()); err != nil {
		return err
	}
	d.log.Error("cannot ingest all of a file; moved it to "+badDir, "file", f.Name, "err", why)
	d.refused(fmt.Errorf("%s: %w", f.Name, why))
	return nil
}

func (d *dirFetcher) badDir() string { return filepath.Join(d.Input.Path, badDir) }

func (d *dirFetcher) doneDir() string {
	if d.Input.Done == "" {
		return filepath.Join(d.Input.Path, doneDir)
	}
	return d.Input.Done
}

// count updates the skipped files in the status.
func (d *dirFetcher) count() {
	if d.now().Sub(d.counted) < skippedPause {
		return
	}
	d.counted = d.now()
	skipped := d.dir.Skipped()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.status.Skipped = skipped
}
