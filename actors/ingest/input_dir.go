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
	// fileRetryInterval is the retry interval for a file that cannot be read, moved or deleted.
	fileRetryInterval = 5 * time.Second
	// truncatedFileDelay is how long a file with a truncated picture must stay unchanged before it is
	// refused. An interrupted upload may resume.
	truncatedFileDelay = 10 * time.Second
	// skippedPause is the interval at which skipped files are counted.
	skippedPause = time.Second
)

// dirFetcher ingests files that contain pictures or a stream of frames, and then deletes
// or moves them. If a file's name without its extension is a frame key (P__n), the picture
// gets that key. Other frames get an ID derived from the file's name, time and length, so
// a file that is read again after a crash is not stored twice. With Input.Target, it stores
// each file as an object instead; see storeWhole.
type dirFetcher struct {
	*Fetcher
	log *slog.Logger
	dir *watch.Dir
	now func() time.Time
	// leftovers holds the files that remain although some or all of their frames are stored.
	leftovers map[string]leftoverFile
	failures  map[string]fileFailure
	removed   int       // files that the current fetch moved or deleted
	counted   time.Time // when the skipped files were last counted
	full      fullTarget

	retained map[string]*retainedFile // by current path; nil before the first fetch
	checked  time.Time                // when they were last checked
}

// leftoverFile is the progress of a file that remains in the directory.
type leftoverFile struct {
	watch.File
	stored  bool  // all its frames are stored
	invalid error // why it must move to badDir
	// prefix is the stored prefix of a file that has grown since.
	prefix filePrefix
}

func newDirFetcher(f *Fetcher, log *slog.Logger) *dirFetcher {
	d := &dirFetcher{Fetcher: f, log: log, leftovers: map[string]leftoverFile{}, failures: map[string]fileFailure{}, now: f.clock()}
	d.dir = watch.Open(watch.Config{
		Path: f.Input.Path, Pattern: f.Input.Glob, Subfolders: f.Input.Subfolders, Except: []string{d.doneDir(), d.badDir()},
		AwaitQuiet: f.Input.Target != "", Now: d.now, NoLeases: f.noLeases,
	})
	return d
}

func (d *dirFetcher) wait(ctx context.Context) { d.dir.Wait(ctx) }

func (d *dirFetcher) close() { d.dir.Close() }

func (d *dirFetcher) fetch(ctx context.Context) (int, error) {
	for _, dir := range []string{d.Input.Path, d.doneDir()} {
		if isReserved := d.Service.cfg.Keeps; isReserved != nil && isReserved(dir) {
			return 0, fmt.Errorf("the agent keeps its own files in %s, or a link shows them: give another directory", dir)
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
	defer d.reportFull()
	d.removed = 0
	if d.retained == nil {
		d.adoptRetained()
	}
	defer d.checkRetained()
	for len(files) > 0 {
		n, err := d.ingestBatch(ctx, files)
		if err != nil {
			for _, f := range files {
				d.dir.Later(f.Name, 0, "")
			}
			return d.removed, err
		}
		files = files[n:]
	}
	return d.removed, nil
}

// ingestBatch ingests the first files of the slice and returns their number. It handles
// either one batch, or one file that is too large to read whole.
//
// It returns only errors that are not specific to one file.
func (d *dirFetcher) ingestBatch(ctx context.Context, files []watch.File) (int, error) {
	var batch fileBatch
	for n, f := range files {
		switch left, known := d.leftovers[f.Name]; {
		case known && left.stored && left.Same(&f):
			d.finish(left.File, left.invalid, left.prefix)
		case d.Input.Target != "":
			return n + 1, d.storeWhole(ctx, f)
		case f.Size > d.wholeFile():
			if n > 0 {
				return n, d.takeFile(ctx, &batch)
			}
			return 1, d.ingestLarge(ctx, f)
		default:
			if err := d.read(ctx, f, &batch); err != nil {
				return n, err
			}
		}
		if batch.full() {
			return n + 1, d.takeFile(ctx, &batch)
		}
	}
	return len(files), d.takeFile(ctx, &batch)
}

// wholeFile returns the size of the largest file that is read in one piece.
func (d *dirFetcher) wholeFile() int64 { return min(wire.MaxFrame, d.Service.memory.share/2) }

// takeFile ingests a batch, and then moves or deletes its files.
func (d *dirFetcher) takeFile(ctx context.Context, b *fileBatch) error {
	defer b.grant.Release()
	refused := map[int]error{}
	// Each frame of a call costs memory besides its data, and a file may hold very many.
	for from := 0; from < len(b.frames); from += wire.MaxBatchFrames {
		results, err := d.ingestAll(ctx, b.frames[from:min(from+wire.MaxBatchFrames, len(b.frames))], b.grant.lend())
		if err != nil {
			return err
		}
		for i, cause := range results {
			refused[from+i] = cause
		}
	}
	for _, f := range b.files {
		for i := range f.frames {
			f.invalid = cmp.Or(f.invalid, refused[f.first+i])
		}
		d.finish(f.File, f.invalid, f.prefix)
	}
	return nil
}

// finish moves or deletes a file whose frames are stored. If the file has changed or is
// open for writing again, it stays in place, and a later fetch reads the data after the
// stored part.
func (d *dirFetcher) finish(f watch.File, bad error, stored filePrefix) {
	left := d.leftovers[f.Name]
	if f.Grace > 0 && left.prefix.n > 0 && left.prefix != stored {
		f.Grace = watch.QuietOpen // writing to this file has resumed before
	}
	left.prefix = stored
	d.leftovers[f.Name] = left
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
		delete(d.leftovers, f.Name)
		d.leftovers[changed.name] = leftoverFile{prefix: stored}
		d.dir.Later(f.Name, 0, "")
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		d.scheduleRetry(f, leftoverFile{stored: true, invalid: bad, prefix: stored}, err)
	default:
		d.forget(f.Name)
	}
}

func (d *dirFetcher) forget(name string) {
	delete(d.leftovers, name)
	delete(d.failures, name)
	d.dir.Gone(name)
	d.removed++
}

// scheduleRetry schedules a retry for a file, and logs its first failure.
func (d *dirFetcher) scheduleRetry(f watch.File, left leftoverFile, cause error) {
	if old, known := d.leftovers[f.Name]; !known || old.stored != left.stored {
		d.log.Warn("cannot read, move or delete a file; retrying", "file", f.Name, "err", cause)
	}
	d.noteFailure(f.Name, cause)
	left.File = f
	d.leftovers[f.Name] = left
	d.dir.Later(f.Name, fileRetryInterval, "it cannot be read, moved or deleted")
}

// moveToBad moves a file with unusable content to the directory "bad".
func (d *dirFetcher) moveToBad(f watch.File, cause error) error {
	if err := d.move(f, d.badDir()); err != nil {
		return err
	}
	d.log.Error("cannot ingest all of a file; moved it to "+badDir, "file", f.Name, "err", cause)
	d.refused(fmt.Errorf("%s: %w", f.Name, cause))
	return nil
}

func (d *dirFetcher) badDir() string { return filepath.Join(d.Input.Path, badDir) }

func (d *dirFetcher) doneDir() string {
	if d.Input.Done == "" {
		return filepath.Join(d.Input.Path, doneDir)
	}
	return d.Input.Done
}

// count updates the skipped and the stuck files in the status.
func (d *dirFetcher) count() {
	if d.now().Sub(d.counted) < skippedPause {
		return
	}
	d.counted = d.now()
	skipped := d.dir.Skipped()
	stuck := d.stuckFile(skipped)

	d.mu.Lock()
	defer d.mu.Unlock()
	d.status.Skipped, d.stuck = skipped, stuck
}
